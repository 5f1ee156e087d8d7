using System.Buffers;
using System.Net;
using System.Net.Http.Headers;
using EtcdNet.Peer.Wire;
using EtcdNet.Raft;
using EtcdNet.Server.Metrics;
using EtcdNet.Server.Snapshots;

namespace EtcdNet.Peer.Transport;

/// <summary>
/// Sends snapshots to one member, one at a time. The state flows from the store to the network; nothing holds it as a whole. A broken
/// transfer is reported, and Raft asks for a new one.
/// </summary>
internal sealed class SnapshotSender(PeerLink link, PeerMetrics metrics)
{
    private readonly Lock _gate = new();
    private Task _sending = Task.CompletedTask;
    private volatile bool _isBusy;

    /// <summary>The last transfer. After the cancellation none begins, so that no state is read once this task has ended.</summary>
    public Task Sending
    {
        get
        {
            lock (_gate)
                return _sending;
        }
    }

    /// <summary>Starts sending and disposes the state in the end. A second one while the first is under way is reported as failed.</summary>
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
            using (state)
                await SendInItsFormAsync(message, state, cancellation).ConfigureAwait(false);
            ok = true;
            metrics.SnapshotSendDuration.WithLabels(link.Name).Observe(link.Options.Time.GetElapsedTime(started));
            link.Log.Information("sent a snapshot at index {Index}", message.Snapshot?.Metadata.Index);
        }
        catch (Exception e)
        {
            // Whatever the store or the network threw: this transfer failed, and the leader goes on.
            link.Log.Warning("failed to send a snapshot at index {Index}: {Reason}", message.Snapshot?.Metadata.Index, PeerLink.Root(e));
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

    /// <summary>A member that runs etcd needs the state as etcd stores it: from anything else it does not recover.</summary>
    private async Task SendInItsFormAsync(Message message, IOutgoingSnapshot state, CancellationToken cancellation)
    {
        var isEtcdNet = await PeerInquiry.AskVersionAsync<bool?>(
            link, static json => json.TryGetProperty("etcdnet", out _), cancellation).ConfigureAwait(false)
            ?? throw new IOException("the member does not tell what it runs");
        if (isEtcdNet)
        {
            await PostAsync(message, state.WriteTo, cancellation).ConfigureAwait(false);
            return;
        }

        EtcdSnapshot? etcd = null;
        await BlockingThread.RunAsync("snapshot-measure", () => etcd = state.ToEtcd(cancellation)).ConfigureAwait(false);
        using (etcd)
            await PostAsync(With(message, etcd!.V2Store), etcd.WriteTo, cancellation).ConfigureAwait(false);
    }

    private static Message With(Message message, ReadOnlyMemory<byte> data) => new()
    {
        Type = message.Type, To = message.To, From = message.From, Term = message.Term, Snapshot = message.Snapshot! with { Data = data },
    };

    private async Task PostAsync(Message message, Action<Stream> writeState, CancellationToken cancellation)
    {
        var url = link.Urls.Current;
        using var watch = new StreamWatch(link.Options, cancellation);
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

    /// <summary>The body: the message, then the state, written on a thread of its own because the store writes blockingly.</summary>
    private sealed class SnapshotContent : HttpContent
    {
        private readonly PeerLink _link;
        private readonly Message _message;
        private readonly Action<Stream> _writeState;
        private readonly StreamWatch _watch;

        public SnapshotContent(PeerLink link, Message message, Action<Stream> writeState, StreamWatch watch)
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
                // The receiver closes a connection that is silent before the message, and the store may be slow.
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
