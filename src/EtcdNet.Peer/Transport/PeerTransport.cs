using System.Net.Sockets;
using EtcdNet.Raft;
using EtcdNet.Server.Consensus;
using EtcdNet.Server.Metrics;
using EtcdNet.Server.Snapshots;
using EtcdNet.StateMachine.Cluster;
using Prometheus;
using Serilog;

namespace EtcdNet.Peer.Transport;

/// <summary>
/// Carries messages between members in etcd's way (rafthttp): each member dials two streams to every other one and reads from them,
/// and writes to the streams that the others dialled. Any thread; nothing blocks.
/// </summary>
public sealed class PeerTransport : IPeerTransport, IAsyncDisposable
{
    /// <summary>Of answers that are taken whole; streams are not.</summary>
    private const int AnswerBytesMax = 4 << 20;

    private readonly IPeerReceiver _receiver;
    private readonly ILogger _log;
    private readonly HttpClient _http;
    private readonly HttpClient _streams;
    private readonly Lock _gate = new();
    private readonly List<Task> _ending = [];
    private volatile Dictionary<ulong, RemotePeer> _peers = [];
    private bool _isDisposed;

    /// <summary>Nobody is known before the first <see cref="MembersChanged"/>.</summary>
    public PeerTransport(PeerTransportOptions options, IPeerReceiver receiver, CollectorRegistry metrics, ILogger log)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(receiver);
        ArgumentNullException.ThrowIfNull(metrics);
        ArgumentNullException.ThrowIfNull(log);
        (Options, _receiver, _log) = (options, receiver, log.ForContext<PeerTransport>());
        Metrics = new PeerMetrics(metrics.Factory());
        _http = NewClient(null);
        _streams = NewClient(options.OpenStream);
    }

    internal PeerTransportOptions Options { get; }

    internal PeerMetrics Metrics { get; }

    internal ILogger Log => _log;

    internal IPeerReceiver Receiver => _receiver;

    internal PendingRequests Pending { get; } = new();

    /// <inheritdoc/>
    public void Send(Message message)
    {
        ArgumentNullException.ThrowIfNull(message);
        if (_peers.TryGetValue(message.To, out var peer))
            peer.Send(message);
        else
            _receiver.ReportUnreachable(message.To);
    }

    /// <inheritdoc/>
    public void SendSnapshot(Message message, IOutgoingSnapshot state)
    {
        ArgumentNullException.ThrowIfNull(message);
        ArgumentNullException.ThrowIfNull(state);
        // As in etcd, a snapshot goes only to a registered URL, never to one that a caller has supplied.
        if (FindMember(message.To) is { } peer)
        {
            peer.SendSnapshot(message, state);
            return;
        }

        state.Dispose();
        _receiver.ReportSnapshot(message.To, false);
    }

    /// <inheritdoc/>
    public void MembersChanged(IReadOnlyList<Member> members, IReadOnlyList<ulong> removed)
    {
        ArgumentNullException.ThrowIfNull(members);
        var wanted = members.Where(m => m.Id != Options.MemberId).ToDictionary(m => m.Id, m => Parse(m.PeerUrls));
        foreach (var (id, _) in wanted.Where(w => w.Value.Count == 0).ToList())
        {
            // It is in the log, so every member has it; being without this peer is better than all of them failing.
            _log.Error("peer {RemotePeerId:x} has no usable peer URL", id);
            wanted.Remove(id);
        }

        var self = PeerHeaders.Hex(Options.MemberId);
        Metrics.KnownPeers.WithLabels(self, self).Set(members.Any(m => m.Id == Options.MemberId) ? 1 : 0);
        Change(peers =>
        {
            foreach (var gone in peers.Values.Where(p => !wanted.ContainsKey(p.Id) && (!p.IsStranger || removed.Contains(p.Id))).ToList())
                End(peers, gone);
            foreach (var (id, urls) in wanted)
            {
                if (peers.TryGetValue(id, out var known) && !known.IsStranger)
                {
                    known.ReplaceUrls(urls);
                    continue;
                }

                if (known is not null)
                    End(peers, known);
                Begin(peers, id, urls, isStranger: false);
            }
        });
    }

    /// <summary>See <see cref="IPeerClient.ActiveSince"/>.</summary>
    public DateTimeOffset? ActiveSince(ulong member) => _peers.TryGetValue(member, out var peer) ? peer.ActiveSince : null;

    /// <summary>True while that member reads both streams to it, so that nothing has to be posted.</summary>
    public bool HasStreamsTo(ulong member) => _peers.TryGetValue(member, out var peer) && peer.HasStreams;

    /// <summary>Closes every connection. What waits is dropped.</summary>
    public async ValueTask DisposeAsync()
    {
        Change(peers =>
        {
            foreach (var peer in peers.Values.ToList())
                End(peers, peer);
            // In the same step: nobody would end a peer that is added later.
            _isDisposed = true;
        });
        Task[] ending;
        lock (_gate)
            ending = [.. _ending];

        await Task.WhenAll(ending).ConfigureAwait(false);
        _http.Dispose();
        _streams.Dispose();
    }

    /// <summary>A member, but no stranger.</summary>
    internal RemotePeer? FindMember(ulong id) => _peers.TryGetValue(id, out var peer) && !peer.IsStranger ? peer : null;

    /// <summary>
    /// Somebody asks who is no member as far as is known here. Probably this member's configuration is old: with the way to the
    /// stranger it can at least answer and so catch up (surface section 5.2, X-PeerURLs).
    /// </summary>
    internal void AddStranger(ulong id, string? urls)
    {
        if (id == 0 || id == Options.MemberId || string.IsNullOrEmpty(urls) || _peers.ContainsKey(id))
            return;
        List<Uri> parsed = Parse(urls.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries));
        // The sockets of this machine are not for whoever asks.
        if (parsed.RemoveAll(static url => PeerUri.SocketOf(url.Host) is not null) > 0 || parsed.Count == 0)
            return;
        Change(peers =>
        {
            // Asked under the lock: a removal that is applied later finds the stranger and ends it.
            if (!peers.ContainsKey(id) && !_receiver.IsRemoved(id) && peers.Values.Count(p => p.IsStranger) < StrangersMax)
                Begin(peers, id, parsed, isStranger: true);
        });
    }

    /// <summary>Anybody can claim to be a stranger; a cluster that this member has not heard of for long has no more members than this.</summary>
    private const int StrangersMax = 16;

    private HttpClient NewClient(Func<Socket, Stream>? open)
    {
        SocketsHttpHandler handler = BoundDialer.NewHandler(Options.LocalAddress, Options.Tls, open, Options.Connect);
        handler.AllowAutoRedirect = false;
        handler.UseCookies = false;
        handler.UseProxy = false;
        // Longer than the probe interval, so that probes reuse a connection; shorter than the 5 s after which the peer
        // closes it, so that a message is not posted on a connection that is being closed.
        handler.PooledConnectionIdleTimeout = TimeSpan.FromSeconds(4.5);
        return new HttpClient(handler) { Timeout = Timeout.InfiniteTimeSpan, MaxResponseContentBufferSize = AnswerBytesMax };
    }

    private void Change(Action<Dictionary<ulong, RemotePeer>> change)
    {
        lock (_gate)
        {
            if (_isDisposed)
                return;
            var peers = new Dictionary<ulong, RemotePeer>(_peers);
            change(peers);
            RemotePeer[] added = [.. peers.Values.Except(_peers.Values)];
            _peers = peers;
            // Only now: a member that is dialled dials back, and must not be refused as unknown.
            foreach (RemotePeer peer in added)
                peer.Start();
            _ending.RemoveAll(t => t.IsCompleted);
        }
    }

    private void Begin(Dictionary<ulong, RemotePeer> peers, ulong id, IReadOnlyList<Uri> urls, bool isStranger)
    {
        var link = new PeerLink(id, urls, Options, _receiver, Metrics, _http, _streams, _log);
        var peer = new RemotePeer(link, Metrics, isStranger);
        peers[id] = peer;
        Metrics.KnownPeers.WithLabels(PeerHeaders.Hex(Options.MemberId), link.Name).Set(1);
        string[] shown = [.. urls.Select(PeerUri.Text)];
        if (isStranger)
            _log.Information("added remote peer {RemotePeerId:x}, which is no member yet, at {RemotePeerUrls}", id, shown);
        else
            _log.Information("added peer {RemotePeerId:x} at {RemotePeerUrls}", id, shown);
    }

    private void End(Dictionary<ulong, RemotePeer> peers, RemotePeer peer)
    {
        peers.Remove(peer.Id);
        Metrics.KnownPeers.WithLabels(PeerHeaders.Hex(Options.MemberId), PeerHeaders.Hex(peer.Id)).Set(0);
        _ending.Add(peer.DisposeAsync().AsTask());
        if (!peer.IsStranger)
            _log.Information("closed connections to peer {RemotePeerId:x}", peer.Id);
    }

    private static List<Uri> Parse(IEnumerable<string> urls) => [.. urls.Select(PeerUri.Parse).OfType<Uri>()];
}
