using System.Net;
using System.Net.Http.Headers;
using System.Threading.Channels;
using EtcdNet.Core.Consensus;
using EtcdNet.Peer.Wire;
using EtcdNet.Raft;

namespace EtcdNet.Peer.Transport;

/// <summary>
/// Sends each message as a separate HTTP request while there is no stream. A message goes to the URLs that the peer had
/// when it was queued, because it may be the message that tells the peer about its new URLs. The peer does not listen
/// on the new URLs until it restarts.
/// </summary>
internal sealed class Pipeline(PeerLink link)
{
    private static readonly MediaTypeHeaderValue Protobuf = new("application/protobuf");

    private readonly Channel<(UrlPicker To, Message Message)> _messages = Channel.CreateBounded<(UrlPicker To, Message Message)>(link.Options.PipelineBuffer);
    private long _bytes; // the payload that is queued or being sent

    /// <summary>Queues a message, or drops it and reports the loss if the queue is full.</summary>
    public void Send(Message message)
    {
        long size = EntryLimits.PayloadOf(message);
        // A message counts twice, because it is copied into the body of its request.
        if (link.Options.HasRoom(2 * (Interlocked.Add(ref _bytes, size) - size), message, size)
            && _messages.Writer.TryWrite((link.Urls, message)))
            return;
        Interlocked.Add(ref _bytes, -size);
        link.Dropped();
    }

    /// <summary>Sends until cancelled.</summary>
    public Task RunAsync(CancellationToken cancellation) =>
        Task.WhenAll(Enumerable.Range(0, link.Options.PipelineConnections).Select(_ => WorkAsync(cancellation)));

    private async Task WorkAsync(CancellationToken cancellation)
    {
        try
        {
            while (await _messages.Reader.WaitToReadAsync(cancellation).ConfigureAwait(false))
            {
                while (_messages.Reader.TryRead(out var next))
                    await PostAsync(next.To, next.Message, cancellation).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            // Stopped.
        }
    }

    private async Task PostAsync(UrlPicker urls, Message message, CancellationToken cancellation)
    {
        var (url, began) = (urls.Current, link.Options.Time.GetTimestamp());
        try
        {
            using var watch = new IdleWatchdog(link.Options, cancellation);
            watch.Expect(link.Options.SendTimeout(url));
            using var request = link.Request(HttpMethod.Post, url, "/raft");
            var body = MessageCodec.Encode(message, PeerHeaders.FormFor(link.Version));
            request.Content = new ByteArrayContent(body) { Headers = { ContentType = Protobuf } };
            using var answer = await link.Http.SendAsync(request, watch.Token).ConfigureAwait(false);
            await PeerLink.CheckAsync(answer, HttpStatusCode.NoContent, watch.Token).ConfigureAwait(false);
            link.SentBytes.Inc(body.Length);
        }
        catch (Exception e)
        {
            if (cancellation.IsCancellationRequested)
                return;
            urls.Failed(url);
            link.NoteFailure(url, $"message of type {message.Type}", began, e);
            link.Dropped();
            if (e is PeerRefusedException { IsRemoved: true })
                link.Receiver.RemovedFromCluster();
        }
        finally
        {
            Interlocked.Add(ref _bytes, -EntryLimits.PayloadOf(message));
        }
    }
}
