using System.Collections.Concurrent;
using EtcdNet.Core.Metrics;
using Prometheus;

namespace EtcdNet.Peer.Transport;

/// <summary>
/// The metrics of peer traffic, with the names, help strings and buckets of etcd 3.6. Labels are member IDs in
/// hexadecimal.
/// </summary>
public sealed class PeerMetrics(IMetricFactory factory)
{
    /// <summary>
    /// The maximum number of distinct sender labels. It is limited because any host that reaches the peer port can
    /// claim any sender ID.
    /// </summary>
    private const int SendersMax = 256;

    private static readonly HistogramConfiguration RoundTripBuckets = Buckets.Exponential(0.0001, 2, 16);
    private static readonly HistogramConfiguration SnapshotBuckets = Buckets.Exponential(0.1, 2, 10);

    private readonly ConcurrentDictionary<ulong, string> _senders = new();

    /// <summary>1 for each peer that has a connected stream.</summary>
    public Gauge ActivePeers { get; } = factory.CreateGauge("etcd_network_active_peers",
        "The current number of active peer connections.", ["Local", "Remote"]);

    /// <summary>The number of times that a peer became inactive.</summary>
    public Counter DisconnectedPeers { get; } = factory.CreateCounter("etcd_network_disconnected_peers_total",
        "The total number of disconnected peers.", ["Local", "Remote"]);

    /// <summary>1 for each known member, including this one, whether or not it is connected.</summary>
    public Gauge KnownPeers { get; } = factory.CreateGauge("etcd_network_known_peers",
        "The current number of known peers.", ["Local", "Remote"]);

    /// <summary>1 for the result of the latest new connection to each peer.</summary>
    public Gauge DialResults { get; } = factory.CreateGauge("etcdnet_network_peer_dial_info",
        "The result of the latest new connection to a peer: ok, dns, connect or tls.", ["To", "result"]);

    /// <summary>The bytes sent to each peer.</summary>
    public Counter SentBytes { get; } = factory.CreateCounter("etcd_network_peer_sent_bytes_total",
        "The total number of bytes sent to peers.", ["To"]);

    /// <summary>The bytes received from each peer.</summary>
    public Counter ReceivedBytes { get; } = factory.CreateCounter("etcd_network_peer_received_bytes_total",
        "The total number of bytes received from peers.", ["From"]);

    /// <summary>Messages that were dropped or failed.</summary>
    public Counter SendFailures { get; } = factory.CreateCounter("etcd_network_peer_sent_failures_total",
        "The total number of send failures from peers.", ["To"]);

    /// <summary>Streams that failed or carried invalid data.</summary>
    public Counter ReceiveFailures { get; } = factory.CreateCounter("etcd_network_peer_received_failures_total",
        "The total number of receive failures from peers.", ["From"]);

    /// <summary>The round-trip time of probes.</summary>
    public Histogram RoundTrip { get; } = factory.CreateHistogram("etcd_network_peer_round_trip_time_seconds",
        "Round-Trip-Time histogram between peers", ["To"], RoundTripBuckets);

    /// <summary>Snapshots that were sent successfully.</summary>
    public Counter SnapshotSends { get; } = factory.CreateCounter("etcd_network_snapshot_send_success",
        "Total number of successful snapshot sends", ["To"]);

    /// <summary>Snapshots that could not be sent.</summary>
    public Counter SnapshotSendFailures { get; } = factory.CreateCounter("etcd_network_snapshot_send_failures",
        "Total number of snapshot send failures", ["To"]);

    /// <summary>Snapshots that are being sent.</summary>
    public Gauge SnapshotSendsInFlight { get; } = factory.CreateGauge("etcd_network_snapshot_send_inflights_total",
        "Total number of inflight snapshot sends", ["To"]);

    /// <summary>The time taken to send a snapshot.</summary>
    public Histogram SnapshotSendDuration { get; } = factory.CreateHistogram("etcd_network_snapshot_send_total_duration_seconds",
        "Total latency distributions of v3 snapshot sends", ["To"], SnapshotBuckets);

    /// <summary>Snapshots that were saved.</summary>
    public Counter SnapshotReceives { get; } = factory.CreateCounter("etcd_network_snapshot_receive_success",
        "Total number of successful snapshot receives", ["From"]);

    /// <summary>Incoming snapshots that were not saved.</summary>
    public Counter SnapshotReceiveFailures { get; } = factory.CreateCounter("etcd_network_snapshot_receive_failures",
        "Total number of snapshot receive failures", ["From"]);

    /// <summary>Snapshots that are being received.</summary>
    public Gauge SnapshotReceivesInFlight { get; } = factory.CreateGauge("etcd_network_snapshot_receive_inflights_total",
        "Total number of inflight snapshot receives", ["From"]);

    /// <summary>The time taken to receive a snapshot.</summary>
    public Histogram SnapshotReceiveDuration { get; } = factory.CreateHistogram("etcd_network_snapshot_receive_total_duration_seconds",
        "Total latency distributions of v3 snapshot receives", ["From"], SnapshotBuckets);

    /// <summary>Returns the label for a sender: its ID, or <c>unknown</c> once there are too many labels.</summary>
    public string LabelOf(ulong sender)
    {
        if (_senders.TryGetValue(sender, out string? known))
            return known;
        return _senders.Count < SendersMax ? _senders.GetOrAdd(sender, PeerHeaders.Hex) : "unknown";
    }

    /// <summary>Removes all series of a former peer.</summary>
    public void Forget(ulong self, ulong peer)
    {
        (string local, string remote) = (PeerHeaders.Hex(self), PeerHeaders.Hex(peer));
        _senders.TryRemove(peer, out _);
        ActivePeers.RemoveLabelled(local, remote);
        DisconnectedPeers.RemoveLabelled(local, remote);
        KnownPeers.RemoveLabelled(local, remote);
        SnapshotSendsInFlight.RemoveLabelled(remote);
        SnapshotReceivesInFlight.RemoveLabelled(remote);
        foreach (Histogram histogram in (Histogram[])[RoundTrip, SnapshotSendDuration, SnapshotReceiveDuration])
            histogram.RemoveLabelled(remote);
        Counter[] counters =
        [
            SentBytes, ReceivedBytes, SendFailures, ReceiveFailures, SnapshotSends, SnapshotSendFailures,
            SnapshotReceives, SnapshotReceiveFailures,
        ];
        foreach (Counter counter in counters)
            counter.RemoveLabelled(remote);
    }
}
