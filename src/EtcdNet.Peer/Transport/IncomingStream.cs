using System.Net;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Peer.Wire;

namespace EtcdNet.Peer.Transport;

/// <summary>
/// Receives messages from one peer over a connection that this member opens. It reconnects immediately after a
/// disconnect, and reports the peer as gone if that connection is refused.
/// </summary>
internal sealed class IncomingStream(PeerLink link, StreamKind kind, OutgoingStream reverse)
{
    private readonly PeerTransportOptions _options = link.Options;
    private readonly string _path =
        $"/raft/stream/{(kind == StreamKind.Append ? "msgapp" : "message")}/{PeerHeaders.Hex(link.Options.MemberId)}";

    private string Name => kind == StreamKind.Append ? "append" : "message";

    private enum Attempt
    {
        /// <summary>The stream was established and has ended.</summary>
        Connected,

        /// <summary>Connecting failed promptly, so no process is listening.</summary>
        ConnectionRefused,

        /// <summary>The attempt timed out, or the response was not a stream.</summary>
        Failed,
    }

    // Work that the receiver has posted. It runs when the messages of one read are delivered.
    private IThreadPoolWorkItem? _posted;
    private TaskCompletionSource _nudge = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Skips the current retry delay, because the peer is known to be up.</summary>
    public void Nudge() => Volatile.Read(ref _nudge).TrySetResult();

    /// <summary>Connects and reads until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellation)
    {
        var pause = _options.DialRetry;
        var wasConnected = false;
        await (_options.History?.Admitted ?? Task.CompletedTask).WaitAsync(cancellation)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (cancellation.IsCancellationRequested)
            return;
        while (true)
        {
            var attempt = await ConnectAndReadAsync(cancellation).ConfigureAwait(false);
            if (cancellation.IsCancellationRequested)
                return;
            if (attempt == Attempt.ConnectionRefused && wasConnected)
            {
                wasConnected = false;
                link.Receiver.ReportGone(link.Id);
            }

            if (attempt == Attempt.Connected)
            {
                wasConnected = true;
                pause = _options.DialRetry;
                continue;
            }

            await PauseAsync(pause, cancellation).ConfigureAwait(false);
            pause = TimeSpan.FromTicks(Math.Min(2 * pause.Ticks, _options.DialRetryMax.Ticks));
        }
    }

    private async Task<Attempt> ConnectAndReadAsync(CancellationToken cancellation)
    {
        var (url, began) = (link.Urls.Current, _options.Time.GetTimestamp());
        var attempt = Attempt.Failed;
        try
        {
            using var watch = new IdleWatchdog(_options, cancellation);
            using var answer = await DialAsync(url, watch).ConfigureAwait(false);
            attempt = Attempt.Connected;
            link.DialResult = Prober.Connected;
            link.Connected();
            try
            {
                await ReadAsync(answer, watch).ConfigureAwait(false);
            }
            finally
            {
                RunPosted();
                // Writes into a black hole succeed until the socket's buffer is full, so the peer would look connected.
                if (watch.Token.IsCancellationRequested && !cancellation.IsCancellationRequested)
                    reverse.Reset("the peer is silent");
            }
            link.Disconnected($"{Name} stream closed", cancellation.IsCancellationRequested);
        }
        catch (Exception e)
        {
            if (attempt == Attempt.Connected)
                link.Disconnected($"{Name} stream closed: {PeerLink.Root(e)}", cancellation.IsCancellationRequested);
            else if (IsRejected(e, began))
                attempt = Attempt.ConnectionRefused;
            if (!cancellation.IsCancellationRequested)
                Failed(url, began, e, attempt);
        }

        return attempt;
    }

    /// <summary>
    /// Whether the connection attempt failed promptly, which indicates that the peer is down. A timeout does not count,
    /// because it shows only that the peer or this member is slow.
    /// </summary>
    private bool IsRejected(Exception error, long began) =>
        error is HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError }
        && error.InnerException is not TimeoutException
        && _options.Time.GetElapsedTime(began) < _options.ReadTimeout;

    private async Task<HttpResponseMessage> DialAsync(Uri url, IdleWatchdog watch)
    {
        using var request = link.Request(HttpMethod.Get, url, _path);
        request.Headers.TryAddWithoutValidation(PeerHeaders.To, link.Name);
        watch.Expect(_options.ResponseTimeout(url));
        var answer = await link.Streams.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, watch.Token)
            .ConfigureAwait(false);
        try
        {
            await PeerLink.CheckAsync(answer, HttpStatusCode.OK, watch.Token).ConfigureAwait(false);
            link.Version = answer.Header(PeerHeaders.ServerVersion);
            return answer;
        }
        catch
        {
            answer.Dispose();
            throw;
        }
    }

    private async Task ReadAsync(HttpResponseMessage answer, IdleWatchdog watch)
    {
        var body = await answer.Content.ReadAsStreamAsync(watch.Token).ConfigureAwait(false);
        watch.Expect(Timeout.InfiniteTimeSpan);
        using var reader = new PeerFrameReader(body, waits =>
        {
            RunPosted();
            watch.Expect(waits ? _options.ReadTimeout : Timeout.InfiniteTimeSpan);
            if (!waits && kind == StreamKind.Append)
                link.AppendActivity++;
        });
        var decoder = StreamDecoder.For(kind, reader, link.Id, _options.MemberId);
        Action<IThreadPoolWorkItem> post = Post;
        long counted = 0;
        while (await reader.HasMoreAsync(watch.Token).ConfigureAwait(false))
        {
            var message = await decoder.ReadAsync(watch.Token).ConfigureAwait(false);
            link.ReceivedBytes.Inc(reader.Received - counted);
            counted = reader.Received;
            if (LinkHeartbeat.Is(message))
                continue;
            if (message.Type == Raft.MessageType.App)
                _options.Observer?.AppendReceived(link.Id);
            var verdict = link.Receiver.Receive(link.Id, message, post);
            if (verdict is ReceiveResult.Taken or ReceiveResult.Stopped)
                continue;
            RunPosted();
            link.Note(log => log.Warning(
                "rejected a message of type {MessageType} from the peer: {Verdict}", message.Type, verdict));
        }
    }

    private void Post(IThreadPoolWorkItem work)
    {
        RunPosted();
        _posted = work;
    }

    private void RunPosted() => Interlocked.Exchange(ref _posted, null)?.Execute();

    private void Failed(Uri url, long began, Exception error, Attempt attempt)
    {
        link.Urls.Failed(url);
        link.ReceiveFailures.Inc();
        if (attempt != Attempt.Connected)
            link.NoteFailure(url, $"{Name} stream", began, error);
        if (error is PeerRefusedException { IsRemoved: true })
            link.Receiver.RemovedFromCluster();
    }

    private async Task PauseAsync(TimeSpan pause, CancellationToken cancellation)
    {
        var nudge = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Volatile.Write(ref _nudge, nudge);
        try
        {
            await nudge.Task.WaitAsync(pause, _options.Time, cancellation).ConfigureAwait(false);
        }
        catch (Exception e) when (e is TimeoutException or OperationCanceledException)
        {
            // The retry delay has elapsed or was cancelled.
        }
    }
}
