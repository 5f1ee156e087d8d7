using System.Net.Sockets;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Core.Metrics;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Cluster;
using Prometheus;
using Serilog;

namespace EtcdNet.Peer.Transport;

/// <summary>
/// Carries messages between members with etcd's rafthttp protocol. Each member dials two streams to every peer and
/// reads from them, and writes to the streams that its peers dialled. Thread-safe and non-blocking.
/// </summary>
public sealed class PeerTransport : IPeerTransport, IAsyncDisposable
{
    /// <summary>The size limit for buffered responses. It does not apply to streams.</summary>
    private const int ResponseBytesMax = 4 << 20;

    /// <summary>How many ended peers keep their metrics, which their last connections may still update.</summary>
    private const int EndedPeersMax = 16;

    private readonly IPeerReceiver _receiver;
    private readonly ILogger _log;
    private readonly HttpClient _http;
    private readonly HttpClient _streams;
    private readonly HttpClient _unpooled;
    private readonly Lock _gate = new();
    private readonly List<Task> _ending = [];
    private readonly Queue<ulong> _ended = new();
    private volatile Dictionary<ulong, RemotePeer> _peers = [];
    private bool _isDisposed;

    /// <summary>Creates a transport that has no peers until the first <see cref="MembersChanged"/>.</summary>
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
        _unpooled = NewClient(null, isPooled: false);
    }

    internal PeerTransportOptions Options { get; }

    internal PeerMetrics Metrics { get; }

    internal ILogger Log => _log;

    internal IPeerReceiver Receiver => _receiver;

    /// <summary>Opens a new connection for each request.</summary>
    internal HttpClient Unpooled => _unpooled;

    internal PendingRequests Pending { get; } = new();

    /// <summary>The IDs of the other members and of the remotes.</summary>
    internal IReadOnlyCollection<ulong> PeerIds => _peers.Keys;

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
        // As in etcd, a snapshot goes only to a URL in the member list, never to one from a request header.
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
        var wanted = members.Where(m => m.Id != Options.MemberId && !Options.FormerMembers.Contains(m.Id))
            .ToDictionary(m => m.Id, m => Parse(m.PeerUrls));
        foreach (var (id, _) in wanted.Where(w => w.Value.Count == 0).ToList())
        {
            // The unusable URL is in every member's Raft log, so throwing would stop all members. Skip the peer.
            _log.Error("peer {RemotePeerId:x} has no usable peer URL", id);
            wanted.Remove(id);
        }

        var self = PeerHeaders.Hex(Options.MemberId);
        Metrics.KnownPeers.WithLabels(self, self).Set(members.Any(m => m.Id == Options.MemberId) ? 1 : 0);
        Change(peers =>
        {
            foreach (var gone in peers.Values.Where(p => !wanted.ContainsKey(p.Id) && (!p.IsRemote || removed.Contains(p.Id))).ToList())
                End(peers, gone);
            foreach (var (id, urls) in wanted)
            {
                if (peers.TryGetValue(id, out var known) && !known.IsRemote)
                {
                    known.ReplaceUrls(urls);
                    continue;
                }

                if (known is not null)
                    End(peers, known);
                Begin(peers, id, urls, isRemote: false);
            }
        });
    }

    /// <summary>See <see cref="IPeerClient.ActiveSince"/>.</summary>
    public long? ActiveSince(ulong member) => _peers.TryGetValue(member, out var peer) ? peer.ActiveSince : null;

    /// <summary>
    /// Whether both streams to a member are connected, so that no message has to be sent as a separate request.
    /// </summary>
    public bool HasStreamsTo(ulong member) => _peers.TryGetValue(member, out var peer) && peer.HasStreams;

    /// <summary>Closes every connection and drops the queued messages.</summary>
    public async ValueTask DisposeAsync()
    {
        Change(peers =>
        {
            foreach (var peer in peers.Values.ToList())
                End(peers, peer);
            // Set the flag under the lock that stops the peers, or a peer added in between would never be stopped.
            _isDisposed = true;
        });
        Task[] ending;
        lock (_gate)
            ending = [.. _ending];

        await Task.WhenAll(ending).ConfigureAwait(false);
        _http.Dispose();
        _streams.Dispose();
        _unpooled.Dispose();
    }

    /// <summary>
    /// Returns the peer for an ID in the member list, or null for any other ID, including that of a remote (see
    /// <c>AddRemote</c>).
    /// </summary>
    internal RemotePeer? FindMember(ulong id) => _peers.TryGetValue(id, out var peer) && !peer.IsRemote ? peer : null;

    /// <summary>Returns the member or remote with an ID, or null.</summary>
    internal RemotePeer? FindPeer(ulong id) => _peers.GetValueOrDefault(id);

    /// <summary>
    /// Adds an unknown sender as a remote: a peer that is not in the member list and is reached at the URLs from its
    /// X-PeerURLs header. This member's configuration is probably out of date, and it must be able to respond to the
    /// sender in order to catch up.
    /// </summary>
    internal void AddRemote(ulong id, string? urls)
    {
        if (id == 0 || id == Options.MemberId || string.IsNullOrEmpty(urls) || _peers.ContainsKey(id))
            return;
        List<Uri> parsed = Parse(urls.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries));
        // An unverified sender must not make this member dial local unix sockets.
        if (parsed.RemoveAll(static url => PeerUri.SocketOf(url.Host) is not null) > 0 || parsed.Count == 0)
            return;
        Change(peers =>
        {
            // Checked under the lock, so that a removal that is applied later finds the remote and stops it.
            if (!peers.ContainsKey(id) && !_receiver.IsRemoved(id) && peers.Values.Count(p => p.IsRemote) < RemotesMax)
                Begin(peers, id, parsed, isRemote: true);
        });
    }

    /// <summary>
    /// The maximum number of remotes. Any host can claim to be a member, so a limit is needed, and no real cluster has
    /// more members than this.
    /// </summary>
    private const int RemotesMax = 16;

    private HttpClient NewClient(Func<Socket, Stream>? open, bool isPooled = true)
    {
        SocketsHttpHandler handler = BoundDialer.NewHandler(Options.LocalAddress, Options.Tls, open, Options.Connect);
        handler.AllowAutoRedirect = false;
        handler.UseCookies = false;
        handler.UseProxy = false;
        // Keep an idle connection for longer than the probe interval, so that probes reuse it, but for less than the 5
        // s after which the peer closes it, so that a message is not posted on a connection that is being closed.
        handler.PooledConnectionIdleTimeout = TimeSpan.FromSeconds(4.5);
        handler.PooledConnectionLifetime = isPooled ? Timeout.InfiniteTimeSpan : TimeSpan.Zero;
        return new HttpClient(handler) { Timeout = Timeout.InfiniteTimeSpan, MaxResponseContentBufferSize = ResponseBytesMax };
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
            // Start only after publishing the table: a dialled peer dials back and must not be rejected as unknown.
            foreach (RemotePeer peer in added)
                peer.Start();
            _ending.RemoveAll(t => t.IsCompleted);
            while (_ended.Count > EndedPeersMax)
            {
                // A remote also ends when it becomes a member.
                if (_ended.Dequeue() is var id && !peers.ContainsKey(id))
                    Metrics.Forget(Options.MemberId, id);
            }
        }
    }

    private void Begin(Dictionary<ulong, RemotePeer> peers, ulong id, IReadOnlyList<Uri> urls, bool isRemote)
    {
        var link = new PeerLink(id, urls, Options, _receiver, Metrics, _http, _streams, _log);
        var peer = new RemotePeer(link, Metrics, _unpooled, isRemote);
        peers[id] = peer;
        Metrics.KnownPeers.WithLabels(PeerHeaders.Hex(Options.MemberId), link.Name).Set(isRemote ? 0 : 1);
        string[] shown = [.. urls.Select(PeerUri.Text)];
        if (isRemote)
            _log.Information("added remote peer {RemotePeerId:x}, which is not a member yet, at {RemotePeerUrls}", id, shown);
        else
            _log.Information("added peer {RemotePeerId:x} at {RemotePeerUrls}", id, shown);
    }

    private void End(Dictionary<ulong, RemotePeer> peers, RemotePeer peer)
    {
        peers.Remove(peer.Id);
        Metrics.KnownPeers.WithLabels(PeerHeaders.Hex(Options.MemberId), PeerHeaders.Hex(peer.Id)).Set(0);
        _ended.Enqueue(peer.Id);
        _ending.Add(peer.DisposeAsync().AsTask());
        if (!peer.IsRemote)
            _log.Information("closed connections to peer {RemotePeerId:x}", peer.Id);
    }

    private static List<Uri> Parse(IEnumerable<string> urls) => [.. urls.Select(PeerUri.Parse).OfType<Uri>()];
}
