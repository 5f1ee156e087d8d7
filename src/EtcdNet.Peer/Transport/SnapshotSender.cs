using System.Buffers;
using System.Net;
using System.Net.Http.Headers;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Core.Metrics;
using EtcdNet.Peer.Wire;
using EtcdNet.Raft;

namespace EtcdNet.Peer.Transport;

/// <summary>
/// Sends snapshots to one peer, one at a time. The state is streamed from the store to the network and is never held in
/// memory as a whole. A failed transfer is reported, and Raft requests a new one.
/// </summary>
internal sealed class SnapshotSender(PeerLink link, PeerMetrics metrics)
{
    private readonly Lock _gate = new();
    private Task _sending = Task.CompletedTask;
    private volatile bool _isBusy;

    /// <summary>
    /// The task of the latest snapshot transfer. After cancellation no new transfer starts, so the store is no longer
    /// read once this task has ended.
    /// </summary>
    public Task Sending
    {
        get
        {
            lock (_gate)
                return _sending;
        }
    }

    /// <summary>
    /// Starts a transfer and disposes of the state afterwards. If one is already in progress, the new one is reported
    /// as failed.
    /// </summary>
    public void Send(Message message, IOutgoingSnapshot state, CancellationToken cancellation)
    {
        lock (_gate)
        {
            if (!_isBusy && !cancellation.IsCancellationRequested)
            {
                _isBusy = true;
                _sending = Task.Run(() => SendAsync(message, state, cancellation), CancellationToken.None);
                return;
            }
        }

        state.Dispose();
        link.SendFailures.Inc();
        link.Receiver.ReportSnapshot(link.Id, false);
    }

    private async Task SendAsync(Message message, IOutgoingSnapshot state, CancellationToken cancellation)
    {
        var started = link.Options.Time.GetTimestamp();
        metrics.SnapshotSendsInFlight.WithLabels(link.Name).Inc();
        var ok = false;
        try
        {
            using var either =
                CancellationTokenSource.CreateLinkedTokenSource(cancellation, link.Receiver.Diverged, state.Revoked);
            using (state)
                await SendInItsFormAsync(message, state, either.Token).ConfigureAwait(false);
            ok = true;
            metrics.SnapshotSendDuration.WithLabels(link.Name).Observe(link.Options.Time.GetElapsedTime(started));
            link.Log.Information("sent a snapshot at index {Index}", message.Snapshot?.Metadata.Index);
        }
        catch (Exception e)
        {
            // Any error of the store or the network fails only this transfer, not the leader.
            link.Log.Warning("failed to send a snapshot at index {Index}: {Reason}",
                message.Snapshot?.Metadata.Index, PeerLink.Root(e));
            if (e is PeerRefusedException { IsRemoved: true })
                link.Receiver.RemovedFromCluster();
        }

        metrics.SnapshotSendsInFlight.WithLabels(link.Name).Dec();
        (ok ? metrics.SnapshotSends : metrics.SnapshotSendFailures).WithLabels(link.Name).Inc();
        _isBusy = false;
        if (!ok)
            link.Receiver.ReportUnreachable(link.Id);
        link.Receiver.ReportSnapshot(link.Id, ok);
    }

    /// <summary>
    /// Sends the state in the receiver's format. An etcd member cannot recover from any format but its own.
    /// </summary>
    private async Task SendInItsFormAsync(Message message, IOutgoingSnapshot state, CancellationToken cancellation)
    {
        PeerVersion version = await PeerJsonRequest.AskVersionAsync(link, cancellation).ConfigureAwait(false)
            ?? throw new IOException("cannot determine whether the peer runs etcd or EtcdNet");
        if (version.Etcdnet is not null)
        {
            await PostAsync(message, state.WriteTo, cancellation).ConfigureAwait(false);
            return;
        }

        EtcdSnapshot? etcd = null;
        await BlockingThread.RunAsync("snapshot-measure", () => etcd = state.ToEtcd(cancellation))
            .ConfigureAwait(false);
        using (etcd)
            await PostAsync(With(message, etcd!.V2Store), etcd.WriteTo, cancellation).ConfigureAwait(false);
    }

    private static Message With(Message message, ReadOnlyMemory<byte> data) => new()
    {
        Type = message.Type, To = message.To, From = message.From, Term = message.Term,
        Snapshot = message.Snapshot! with { Data = data },
    };

    private async Task PostAsync(Message message, Action<Stream> writeState, CancellationToken cancellation)
    {
        var url = link.Urls.Current;
        using var watch = new IdleWatchdog(link.Options, cancellation);
        watch.Expect(link.Options.SendTimeout(url));
        using var request = link.Request(HttpMethod.Post, url, "/raft/snapshot");
        request.Headers.TransferEncodingChunked = true;
        request.Content = new SnapshotContent(link, message, writeState, watch);
        try
        {
            using var answer = await link.Http.SendAsync(request, watch.Token).ConfigureAwait(false);
            await PeerLink.CheckAsync(answer, HttpStatusCode.NoContent, watch.Token).ConfigureAwait(false);
        }
        catch (HttpRequestException)
        {
            link.Urls.Failed(url);
            throw;
        }
    }

    /// <summary>
    /// The request body: the message, then the state. It is written on a dedicated thread, because the store's writes
    /// block.
    /// </summary>
    private sealed class SnapshotContent : HttpContent
    {
        private readonly PeerLink _link;
        private readonly Message _message;
        private readonly Action<Stream> _writeState;
        private readonly IdleWatchdog _watch;

        public SnapshotContent(PeerLink link, Message message, Action<Stream> writeState, IdleWatchdog watch)
        {
            (_link, _message, _writeState, _watch) = (link, message, writeState, watch);
            Headers.ContentType = new MediaTypeHeaderValue("application/octet-stream");
        }

        protected override async Task SerializeToStreamAsync(Stream stream, TransportContext? context)
        {
            var head = new ArrayBufferWriter<byte>();
            SnapshotFrame.Write(head, _message, PeerHeaders.FormFor(_link.Version));
            await BlockingThread.RunAsync("snapshot-send", () =>
            {
                using var paced = new PacedStream(stream, _link.Options, _watch, _link.SentBytes);
                paced.Write(head.WrittenSpan);
                // Send the message now: the store may be slow, and the receiver times out while waiting for it.
                paced.Flush();
                _writeState(paced);
                paced.Flush();
            }).ConfigureAwait(false);
            _watch.Expect(_link.Options.SnapshotSaveTimeout);
        }

        protected override bool TryComputeLength(out long length)
        {
            length = 0;
            return false;
        }
    }
}
