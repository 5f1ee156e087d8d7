using System.Buffers;
using System.Globalization;
using System.Text;
using EtcdNet.Api.Http;
using EtcdNet.Core.Logging;
using EtcdNet.Memory;
using EtcdNet.Protocol;
using EtcdNet.Runtime;
using EtcdNet.Transport;
using Serilog;

namespace EtcdNet.Api.Gateway;

/// <summary>
/// Sends the response to one gateway request: one JSON object for a unary call, or one line per message for a stream.
/// A message that does not fit in memory is sent in parts while it is produced.
/// </summary>
/// <remarks>
/// A failure is reported as JSON unless part of a message has been sent. In that case the exchange is aborted, so
/// that the client cannot mistake the partial body for a complete one.
/// </remarks>
/// <param name="exchange">The client.</param>
/// <param name="memory">Counts the JSON buffer.</param>
/// <param name="lanes">Runs long conversions.</param>
/// <param name="log">Receives the cause of an abort, which an HTTP client cannot be given.</param>
internal sealed class GatewayResponse(
    GatewayExchange exchange, MemoryReservation memory, WorkLanes lanes, LogThrottle aborts, ILogger log)
{
    /// <summary>How much JSON is buffered for each part of a message that is split.</summary>
    private const int PartBytes = 200 << 10;

    // The size of a part if the budget has no room for more.
    private const int PartBytesMin = 16 << 10;

    // The same for a stream whose client cannot see the parts. One event can reach thousands of streams at once.
    private const int FrameBytesMin = 4 << 10;

    // Room for the conversion step that crosses the end of a part.
    private const int SlackBytes = 56 << 10;

    private const int ReadsPerTurn = 32;

    private bool _isStream;
    private bool _hasBegun;
    private bool _isInsideMessage;

    /// <summary>Set before the call is aborted because the budget has no room for its next request.</summary>
    public bool IsRejected { get; set; }

    private bool StreamsFrames => _isStream && exchange.Framing == BodyFraming.Frames;

    /// <summary>Sends the result of a unary call.</summary>
    public async Task SendUnaryAsync(GrpcLoopbackCall call, JsonMessageSchema shape)
    {
        long? next = await call.NextMessageAsync().ConfigureAwait(false);
        using var json = new PooledBuffer();
        bool isComplete = next is { } size && await ConvertAsync(call, shape, size, json).ConfigureAwait(false);
        // The last part waits for the status: a call can still fail after its message.
        if (await SucceedsAsync(call, isComplete).ConfigureAwait(false))
            await SendAsync(json, endsMessage: true).ConfigureAwait(false);
    }

    /// <summary>Sends one line for each message of a stream, and a final error line if the call fails.</summary>
    public async Task SendLinesAsync(GrpcLoopbackCall call, JsonMessageSchema shape)
    {
        _isStream = true;
        bool isComplete = true;
        while (await call.NextMessageAsync().ConfigureAwait(false) is { } size)
        {
            // One buffer per line, so that an idle stream holds none.
            using var line = new PooledBuffer();
            line.Append("{\"result\":"u8);
            isComplete = await ConvertAsync(call, shape, size, line).ConfigureAwait(false);
            if (!isComplete)
                break;
            line.Append("}\n"u8);
            await SendAsync(line, endsMessage: true).ConfigureAwait(false);
            memory.Resize(0);
        }
        await SucceedsAsync(call, isComplete).ConfigureAwait(false);
    }

    /// <summary>Ends the response with an error.</summary>
    public async ValueTask FailAsync(GrpcStatus code, string message)
    {
        if (_isInsideMessage)
        {
            if (!exchange.Aborted.IsCancellationRequested)
                aborts.Admit(log)?.With(("error", message)).Warning("aborted a partially sent gateway response");
            await exchange.AbortAsync(message).ConfigureAwait(false);
            return;
        }
        using var json = new PooledBuffer();
        json.Append(_isStream ? "{\"error\":"u8 : ""u8);
        WriteError(json, code, message);
        json.Append(_isStream ? "}\n"u8 : ""u8);
        memory.Resize(Math.Max(memory.Bytes, json.Capacity));
        await SendAsync(json, endsMessage: true, code, message).ConfigureAwait(false);
    }

    /// <summary>Waits for the status of the call, and reports it if it is a failure.</summary>
    private async ValueTask<bool> SucceedsAsync(GrpcLoopbackCall call, bool isMessageComplete)
    {
        (GrpcStatus code, string message) = ((GrpcStatus, string))await call.End.ConfigureAwait(false);
        if (IsRejected)
            (code, message) = (GrpcStatus.Unavailable, MemoryBudgetException.Text);
        if (code != GrpcStatus.OK)
            await FailAsync(code, message).ConfigureAwait(false);
        else if (!isMessageComplete)
            await FailAsync(GrpcStatus.Internal, "the response is incomplete").ConfigureAwait(false);
        return code == GrpcStatus.OK && isMessageComplete;
    }

    /// <summary>
    /// Converts the current message and sends all but its last part, which stays in <paramref name="json"/>. Returns
    /// false if the call ended in the middle of the message.
    /// </summary>
    private async ValueTask<bool> ConvertAsync(
        GrpcLoopbackCall call, JsonMessageSchema shape, long size, PooledBuffer json)
    {
        var transcoder = new JsonTranscoder(json, shape, size, escapeHtml: _isStream);
        long partBytes = StreamsFrames ? FrameBytesMin : PartBytesMin;
        Func<ReadOnlySequence<byte>, long> convert = bytes => memory.Account.IsClosing
            ? throw new IOException("the connection is being closed to free memory")
            : transcoder.Write(bytes, partBytes);
        for (int reads = 1; await call.ReadAsync(convert).ConfigureAwait(false); reads++)
        {
            memory.Resize(json.Capacity);
            if (transcoder.IsComplete)
                return true;
            // If neither the handler nor the client makes this loop wait, it would keep its thread.
            if (reads % ReadsPerTurn == 0)
                await lanes.Medium.YieldAsync(CancellationToken.None);
            if (json.Written.Length >= partBytes && !_isInsideMessage)
                partBytes = await EnlargeAsync(json, size).ConfigureAwait(false) ?? partBytes;
            if (json.Written.Length < partBytes)
                continue;
            await SendAsync(json, endsMessage: false).ConfigureAwait(false);
            json.Clear();
        }
        return false;
    }

    /// <summary>Makes room for a larger first part and returns its size, or null if it must be sent now.</summary>
    private async ValueTask<long?> EnlargeAsync(PooledBuffer json, long messageBytes)
    {
        long unsplitMax =
            Math.Clamp(MemoryShares.Data.JsonResponse.Of(memory.Account.Budget.DataBytes), PartBytes, 1 << 30);
        long expected = Math.Max(messageBytes, json.Written.Length) * 3 / 2;
        long part = Math.Min(expected, PartBytes);
        // Some clients parse each piece as a message: python-etcd3gw an HTTP/1.1 chunk, and Vitastor a WebSocket frame.
        long whole = messageBytes < unsplitMax && !StreamsFrames ? Math.Min(expected, unsplitMax) : part;
        // Avoid waiting, because the handler keeps its own reservation until its message has been read.
        if (exchange.Framing != BodyFraming.None)
        {
            // A slow client holds the memory for long, so a unary response must leave room for other requests.
            return TryGrow(whole, needsSpare: StreamsFrames || !_isStream) ?? TryGrow(part, needsSpare: StreamsFrames);
        }
        if (whole <= json.Written.Length)
            throw new GatewayResponseTooLargeException(unsplitMax);
        await GrowUnsplitAsync(whole + SlackBytes, json.Written.Length).ConfigureAwait(false);
        json.GrowTo(whole + SlackBytes);
        return whole;

        long? TryGrow(long bytes, bool needsSpare)
        {
            if (bytes <= json.Written.Length || !memory.TryGrowTo(bytes + SlackBytes, needsSpare))
                return null;
            json.GrowTo(bytes + SlackBytes);
            return bytes;
        }
    }

    private async ValueTask GrowUnsplitAsync(long total, long written)
    {
        try
        {
            await memory.GrowToAsync(total, exchange.Aborted).ConfigureAwait(false);
        }
        catch (MemoryBudgetException)
        {
            // The call may have applied a write, so the error must not suggest a retry.
            throw new GatewayResponseTooLargeException(written);
        }
    }

    /// <exception cref="IOException">The client has disconnected.</exception>
    private async ValueTask SendAsync(
        PooledBuffer json, bool endsMessage, GrpcStatus code = GrpcStatus.OK, string message = "")
    {
        _isInsideMessage = true;
        if (!_hasBegun)
            exchange.Begin(code, message, endsMessage && !_isStream ? json.Written.Length : null);
        _hasBegun = true;
        memory.SetPaced(true);
        if (!await exchange.SendAsync(json.Written, endsMessage).ConfigureAwait(false))
            throw new IOException("the client has disconnected");
        memory.SetPaced(false);
        // Only a stream can be followed by an error line.
        _isInsideMessage = !(endsMessage && _isStream);
    }

    /// <summary>Writes <c>{"code":5,"message":"…"}</c>.</summary>
    private void WriteError(PooledBuffer output, GrpcStatus code, string message)
    {
        var writer = new JsonMessageWriter(output, escapeHtml: _isStream);
        writer.Raw("{\"code\":"u8);
        writer.Raw(Encoding.ASCII.GetBytes(((int)code).ToString(CultureInfo.InvariantCulture)));
        if (message.Length > 0)
        {
            writer.Raw(",\"message\":"u8);
            writer.WriteString(message);
        }
        writer.Raw("}"u8);
    }
}
