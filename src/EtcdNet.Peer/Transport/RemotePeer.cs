using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Peer.Wire;
using EtcdNet.Raft;

namespace EtcdNet.Peer.Transport;

/// <summary>
/// All connections between this member and one peer. Entries have their own stream, so that heartbeats and votes never
/// wait behind them. A remote is a peer that is not in the member list and is known only from its requests. It has no
/// streams, so each message to it is a separate request (see <c>Pipeline</c>).
/// </summary>
internal sealed class RemotePeer : IAsyncDisposable
{
    /// <summary>
    /// How long shutdown waits for a cancelled snapshot transfer. Only a stalled disk takes this long, and it must not
    /// keep a failed member alive.
    /// </summary>
    private static readonly TimeSpan s_snapshotStopTimeout = TimeSpan.FromSeconds(30);

    private readonly Pipeline _pipeline;
    private readonly SnapshotSender _snapshots;
    private readonly IncomingStream _incomingMessages;
    private readonly IncomingStream _incomingAppends;
    private readonly OutgoingStream _messages;
    private readonly OutgoingStream _appends;
    private readonly Prober _prober;
    private readonly CancellationTokenSource _stop = new();
    private readonly CancellationToken _stopped;
    private Task _running = Task.CompletedTask;

    public RemotePeer(PeerLink link, PeerMetrics metrics, HttpClient unpooled, bool isRemote)
    {
        (Link, IsRemote, _stopped) = (link, isRemote, _stop.Token);
        _pipeline = new Pipeline(link);
        _snapshots = new SnapshotSender(link, metrics);
        _messages = new OutgoingStream(link, StreamKind.Message);
        _appends = new OutgoingStream(link, StreamKind.Append);
        _incomingMessages = new IncomingStream(link, StreamKind.Message, _messages);
        _incomingAppends = new IncomingStream(link, StreamKind.Append, _appends);
        _prober = new Prober(link, metrics, unpooled);
        Renewals = LeaseForwarder.ForRenewals(link);
        TimesToLive = LeaseForwarder.ForTimesToLive(link);
    }

    public PeerLink Link { get; }

    public LeaseForwarder Renewals { get; }

    public LeaseForwarder TimesToLive { get; }

    public ulong Id => Link.Id;

    /// <summary>Whether the peer is a remote, which is missing from the local member list.</summary>
    public bool IsRemote { get; }

    public long? ActiveSince => Link.ActiveSince;

    public bool HasStreams => _messages.IsConnected && _appends.IsConnected;

    public void Start()
    {
        var pipeline = Run(_pipeline.RunAsync);
        _running = IsRemote ? pipeline
            : Task.WhenAll(pipeline, Run(_incomingMessages.RunAsync), Run(_incomingAppends.RunAsync),
                Run(_prober.RunAsync), Run(_prober.DialAsync));
    }

    public void ReplaceUrls(IReadOnlyList<Uri> urls) => Link.Urls = new UrlPicker(urls);

    /// <summary>Sends a message on its stream or through the pipeline. Never blocks.</summary>
    public void Send(Message message)
    {
        if (message.Type == MessageType.App)
            Link.Options.Observer?.AppendSent(Id);
        var stream = message.Type == MessageType.App ? _appends : _messages;
        if (!stream.TrySend(message))
            _pipeline.Send(message);
    }

    public void SendSnapshot(Message message, IOutgoingSnapshot state) => _snapshots.Send(message, state, _stopped);

    /// <summary>Sends on a connection that the other member opened, until it ends.</summary>
    public Task ServeAsync(StreamKind kind, System.IO.Pipelines.PipeWriter output, string? version, CancellationToken aborted)
    {
        // The peer has dialled in, so it is up: reconnect without waiting for the retry delay.
        _incomingMessages.Nudge();
        _incomingAppends.Nudge();
        return (kind == StreamKind.Append ? _appends : _messages).ServeAsync(output, version, aborted);
    }

    /// <summary>Stops all connections and drops the queued messages.</summary>
    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        _messages.Stop();
        _appends.Stop();
        // Wait for a snapshot transfer to end, because it reads from the store, which is closed after the transport.
        Task sending = _snapshots.Sending;
        await sending.WaitAsync(s_snapshotStopTimeout, Link.Options.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!sending.IsCompleted)
            Link.Log.Warning("a snapshot is still being read {Patience} after it was cancelled; the disk may be stalled", s_snapshotStopTimeout);
        await _running.ConfigureAwait(false);
        Link.DialResult = null;
        _stop.Dispose();
    }

    private Task Run(Func<CancellationToken, Task> work) => Task.Run(() => RepeatAsync(work), CancellationToken.None);

    /// <summary>Restarts a loop that fails, because nothing else would notice that it has ended.</summary>
    private async Task RepeatAsync(Func<CancellationToken, Task> work)
    {
        while (!_stopped.IsCancellationRequested)
        {
            try
            {
                await work(_stopped).ConfigureAwait(false);
                return;
            }
            catch (Exception error)
            {
                Link.Note(log => log.Error(error, "a task for the peer failed and is restarted"));
            }
            await Task.Delay(Link.Options.DialRetryMax, Link.Options.Time, _stopped)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
