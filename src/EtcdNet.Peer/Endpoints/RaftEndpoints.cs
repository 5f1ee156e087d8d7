using System.Buffers;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Metrics;
using EtcdNet.Memory;
using EtcdNet.Peer.Transport;
using EtcdNet.Peer.Wire;
using EtcdNet.Raft;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace EtcdNet.Peer.Endpoints;

/// <summary>
/// The server side of the transport: <c>/raft</c>, <c>/raft/stream/…</c> and <c>/raft/snapshot</c>. Requests are
/// checked in etcd's order and rejected with etcd's status codes and messages.
/// </summary>
internal sealed class RaftEndpoints(PeerTransport transport)
{
    public const string StreamPath = "/raft/stream/";
    private const int ReadBufferBytes = 128 << 10;

    private readonly PeerTransportOptions _options = transport.Options;
    private readonly PeerMetrics _metrics = transport.Metrics;
    private readonly PeerRejectionLogger _refused = new(transport.Options, transport.Log);
    private readonly PeerRejectionLogger _refusedSnapshots = new(transport.Options, transport.Log);

    /// <summary>
    /// Handles a request, or returns null if its path is not one of these endpoints. The caller has already set the
    /// version and cluster ID headers.
    /// </summary>
    public Task? TryHandleAsync(HttpContext context) => context.Request.Path.Value switch
    {
        "/raft" => IfAllowed(context, "POST", ReceiveMessageAsync),
        "/raft/snapshot" => IfAllowed(context, "POST", ReceiveSnapshotAsync),
        { } path when path.StartsWith(StreamPath, StringComparison.Ordinal) => IfAllowed(context, "GET", ServeStreamAsync),
        _ => null,
    };

    private Task IfAllowed(HttpContext context, string method, Func<HttpContext, Task> handle)
    {
        if (context.Request.Method != method)
        {
            context.Response.Headers.Allow = method;
            return PlainText.WriteAsync(context, StatusCodes.Status405MethodNotAllowed, "Method Not Allowed");
        }

        var headers = context.Request.Headers;
        var why = PeerHeaders.WhyRefused(_options, headers[PeerHeaders.ServerVersion], headers[PeerHeaders.MinClusterVersion], headers[PeerHeaders.ClusterId]);
        if (why is null)
            return handle(context);
        _refused.Note(context, "a request", why);
        return PlainText.WriteAsync(context, StatusCodes.Status412PreconditionFailed, why);
    }

    private async Task ServeStreamAsync(HttpContext context)
    {
        var parts = context.Request.Path.Value![StreamPath.Length..].Split('/');
        StreamKind? kind = parts switch
        {
            ["msgapp", _] => StreamKind.Append,
            ["message", _] => StreamKind.Message,
            _ => null,
        };
        var (status, refusal, peer) = CheckStreamRequest(context, kind, parts[^1]);
        if (peer is null)
        {
            _refused.Note(context, "a stream", refusal);
            await PlainText.WriteAsync(context, status, refusal).ConfigureAwait(false);
            return;
        }

        // A peer that has stopped sending has left, so the stream gets no grace period for a half-closed connection.
        using CancellationTokenRegistration leaving =
            context.Features.Get<IConnectionLifetimeFeature>()?.ConnectionClosed.Register(context.Abort) ?? default;
        var response = context.Response;
        context.Features.Get<IHttpResponseBodyFeature>()?.DisableBuffering();
        response.StatusCode = StatusCodes.Status200OK;
        await response.StartAsync(context.RequestAborted).ConfigureAwait(false);
        await response.BodyWriter.FlushAsync(context.RequestAborted).ConfigureAwait(false);
        await peer.ServeAsync(kind!.Value, response.BodyWriter, context.Request.Headers[PeerHeaders.ServerVersion], context.RequestAborted).ConfigureAwait(false);

        // Abort instead of ending the response normally, so that the peer reconnects immediately.
        context.Abort();
    }

    private (int Status, string Refusal, RemotePeer? Peer) CheckStreamRequest(
        HttpContext context, StreamKind? kind, string sender)
    {
        if (kind is null)
            return (StatusCodes.Status404NotFound, "invalid path", null);
        if (!PeerHeaders.TryParseId(sender, out var from))
            return (StatusCodes.Status404NotFound, "invalid from", null);
        if (transport.Receiver.IsRemoved(from))
            return (StatusCodes.Status410Gone, "removed member", null);
        if (transport.FindMember(from) is not { } peer)
        {
            transport.AddRemote(from, context.Request.Headers[PeerHeaders.PeerUrls]);
            return (StatusCodes.Status404NotFound, PeerHeaders.UnknownSender, null);
        }

        return context.Request.Headers[PeerHeaders.To] == PeerHeaders.Hex(_options.MemberId)
            ? (StatusCodes.Status200OK, "", peer)
            : (StatusCodes.Status412PreconditionFailed, PeerHeaders.WrongReceiver, null);
    }

    private async Task ReceiveMessageAsync(HttpContext context)
    {
        var sender = Sender(context);
        byte[]? body;
        try
        {
            body = await ReadBodyAsync(context).ConfigureAwait(false);
        }
        catch (IOException)
        {
            body = null;
        }
        catch (OperationCanceledException)
        {
            context.Abort();
            return;
        }

        if (body is null)
        {
            await PlainText.WriteAsync(context, StatusCodes.Status400BadRequest, "error reading raft message").ConfigureAwait(false);
            return;
        }

        Message message;
        try
        {
            message = MessageCodec.Read(body);
        }
        catch (InvalidDataException)
        {
            await PlainText.WriteAsync(context, StatusCodes.Status400BadRequest, "error unmarshalling raft message").ConfigureAwait(false);
            return;
        }

        _metrics.ReceivedBytes.WithLabels(_metrics.LabelOf(message.From)).Inc(body.Length);
        if (message.Type == Raft.MessageType.App)
            transport.Options.Observer?.AppendReceived(message.From);
        var result = transport.Receiver.Receive(sender == 0 ? message.From : sender, message);
        if (RejectionReason(result) is { } reason)
            _refused.Note(context, "a message", reason);
        await RespondAsync(context, result, "error processing raft message").ConfigureAwait(false);
    }

    private async Task ReceiveSnapshotAsync(HttpContext context)
    {
        // Lift Kestrel's size and rate limits: a snapshot is as large as the database, and may be throttled.
        if (context.Features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } size)
            size.MaxRequestBodySize = null;
        if (context.Features.Get<IHttpMinRequestBodyDataRateFeature>() is { } rate)
            rate.MinDataRate = null;
        var sender = Sender(context);
        Message message;
        try
        {
            using var watch = new IdleWatchdog(_options, context.RequestAborted);
            watch.Expect(_options.ReadTimeout);
            message = await SnapshotFrame
                .ReadAsync(context.Request.Body, watch.Token, () => watch.Expect(_options.ReadTimeout))
                .ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            context.Abort();
            return;
        }
        catch (Exception e) when (e is InvalidDataException or IOException)
        {
            await RefuseSnapshotAsync(context, $"failed to read raft message ({e.Message})").ConfigureAwait(false);
            return;
        }

        if (message.Type != MessageType.Snap)
        {
            await RefuseSnapshotAsync(context, "wrong raft message type").ConfigureAwait(false);
            return;
        }

        await SaveSnapshotAsync(context, sender == 0 ? message.From : sender, message).ConfigureAwait(false);
    }

    private Task RefuseSnapshotAsync(HttpContext context, string reason)
    {
        _refusedSnapshots.Note(context, "a snapshot", reason);
        return PlainText.WriteAsync(context, StatusCodes.Status400BadRequest, reason);
    }

    private async Task SaveSnapshotAsync(HttpContext context, ulong sender, Message message)
    {
        var label = _metrics.LabelOf(sender);
        var started = _options.Time.GetTimestamp();
        _metrics.SnapshotReceivesInFlight.WithLabels(label).Inc();
        try
        {
            var result = ReceiveResult.Stopped;
            using var body = new BufferedStream(new BlockingReadStream(context.Request.Body, _options, context.RequestAborted), ReadBufferBytes);
            await BlockingThread.RunAsync("snapshot-receive", () => result = transport.Receiver.ReceiveSnapshot(sender, message, body)).ConfigureAwait(false);
            (result == ReceiveResult.Taken ? _metrics.SnapshotReceives : _metrics.SnapshotReceiveFailures).WithLabels(label).Inc();
            _metrics.SnapshotReceiveDuration.WithLabels(label).Observe(_options.Time.GetElapsedTime(started));
            if (RejectionReason(result) is { } reason)
                _refusedSnapshots.Note(context, "a snapshot", reason);
            if (result == ReceiveResult.Busy)
                await PauseAsync(context).ConfigureAwait(false);
            await RespondAsync(context, result, "failed to process raft message").ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or InvalidDataException or OperationCanceledException)
        {
            _metrics.SnapshotReceiveFailures.WithLabels(label).Inc();
            transport.Log.Warning(
                "failed to install the snapshot at index {Index} of leader {RemotePeerId:x}: {Reason:l}; this member keeps its state, and the leader tries again",
                message.Snapshot?.Metadata.Index, sender, e.Message);
            await PauseAsync(context).ConfigureAwait(false);
            await PlainText.WriteAsync(context, StatusCodes.Status500InternalServerError, $"failed to save KV snapshot ({e.Message})").ConfigureAwait(false);
        }
        finally
        {
            _metrics.SnapshotReceivesInFlight.WithLabels(label).Dec();
        }
    }

    /// <summary>
    /// Waits for <see cref="PeerTransportOptions.FailedSnapshotPause"/> before a snapshot is rejected, so that the
    /// leader does not retry immediately.
    /// </summary>
    private async Task PauseAsync(HttpContext context) =>
        await Task.Delay(_options.FailedSnapshotPause, _options.Time, context.RequestAborted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private static string? RejectionReason(ReceiveResult result) => result switch
    {
        ReceiveResult.Removed => "the sender was removed from the cluster",
        ReceiveResult.Refused => "it is empty, or not addressed to this member by its sender",
        ReceiveResult.Busy => "another snapshot is still being received; the leader will retry",
        _ => null,
    };

    private static Task RespondAsync(HttpContext context, ReceiveResult result, string failure)
    {
        switch (result)
        {
            case ReceiveResult.Taken:
                context.Response.StatusCode = StatusCodes.Status204NoContent;
                return Task.CompletedTask;
            case ReceiveResult.Removed:
                return ForbidAsync(context, "cannot process message from removed member");
            case ReceiveResult.Refused:
                return ForbidAsync(context, "cannot process message to mismatch member");
            default:
                return PlainText.WriteAsync(context, StatusCodes.Status500InternalServerError, failure);
        }
    }

    private static Task ForbidAsync(HttpContext context, string text)
    {
        context.Response.StatusCode = StatusCodes.Status403Forbidden;
        context.Response.ContentType = "application/json";
        return context.Response.WriteAsync($"{{\"message\":\"{text}\"}}");
    }

    /// <summary>
    /// Returns the sender's ID, or 0 if the request has none. A sender that is not in the member list but supplies its
    /// URLs is added as a remote, so that this member can respond to it.
    /// </summary>
    private ulong Sender(HttpContext context)
    {
        if (!PeerHeaders.TryParseId(context.Request.Headers[PeerHeaders.From], out var from))
            return 0;
        transport.AddRemote(from, context.Request.Headers[PeerHeaders.PeerUrls]);
        return from;
    }

    /// <summary>Reads the request body, or returns null if it exceeds the message size limit.</summary>
    /// <exception cref="OperationCanceledException">The sender disconnected or stalled.</exception>
    private async Task<byte[]?> ReadBodyAsync(HttpContext context)
    {
        if (context.Features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } size)
            size.MaxRequestBodySize = (long)PeerFrameReader.MaxFrame;
        long? declared = context.Request.ContentLength;
        if (declared > (long)PeerFrameReader.MaxFrame || HeapCapacity.IsExceededBy(2 * (declared ?? 0)))
            return null;
        byte[] body = [];
        var length = 0;
        using var watch = new IdleWatchdog(_options, context.RequestAborted);
        while (true)
        {
            watch.Expect(_options.ReadTimeout);
            var read = await context.Request.BodyReader.ReadAsync(watch.Token).ConfigureAwait(false);
            var needed = length + read.Buffer.Length;
            var capacity = needed <= body.Length
                ? body.Length
                : Math.Max(needed, Math.Min(2L * body.Length, declared ?? (long)PeerFrameReader.MaxFrame));
            // The body exists twice while it is resized.
            var fits = !HeapCapacity.IsExceededBy(capacity + needed);
            if (fits)
            {
                LargeObjects.Grow(ref body, (int)capacity);
                read.Buffer.CopyTo(body.AsSpan(length));
                length = (int)needed;
            }

            context.Request.BodyReader.AdvanceTo(read.Buffer.End);
            if (!fits)
                return null;
            if (read.IsCompleted)
                return length == body.Length ? body : body[..length];
        }
    }
}
