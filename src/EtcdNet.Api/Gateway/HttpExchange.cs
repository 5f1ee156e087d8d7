using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using EtcdNet.Api.Http;
using EtcdNet.Memory;
using EtcdNet.Protocol;
using Microsoft.AspNetCore.Http;
using Microsoft.Net.Http.Headers;

namespace EtcdNet.Api.Gateway;

/// <summary>Carries one gateway request and its response over plain HTTP, without a WebSocket.</summary>
internal sealed class HttpExchange(HttpContext context) : GatewayExchange
{
    // Kestrel makes a chunk of each write, so it would have to buffer a whole line to keep it in one chunk. It leaves
    // the framing to an application that sets Transfer-Encoding.
    private bool _writesChunks;

    public override PipeReader Body => context.Request.BodyReader;

    public override long? BodyLength => context.Request.ContentLength;

    public override BodyFraming Framing =>
        HttpProtocol.IsHttp11(context.Request.Protocol) ? BodyFraming.Chunks
        : HttpProtocol.IsHttp10(context.Request.Protocol) ? BodyFraming.None
        : BodyFraming.Frames;

    public override CancellationToken Aborted => context.RequestAborted;

    public override void Begin(GrpcStatus code, string message, long? length)
    {
        HttpResponse response = context.Response;
        response.StatusCode = GatewayStatus.Of(code);
        response.ContentType = "application/json";
        response.ContentLength = length;
        _writesChunks = length is null && Framing == BodyFraming.Chunks;
        if (_writesChunks)
            response.Headers.TransferEncoding = "chunked";
        if (message == MemoryBudgetException.Text)
            response.Headers.RetryAfter = HttpMemory.RetryAfter;
        if (code == GrpcStatus.OK)
            response.Headers["Grpc-Metadata-Content-Type"] = "application/grpc";
        // The message may contain client input, so allow only printable ASCII to prevent header injection.
        if (code == GrpcStatus.Unauthenticated && !message.AsSpan().ContainsAnyExceptInRange(' ', '~'))
            response.Headers[HeaderNames.WWWAuthenticate] = message;
    }

    public override async ValueTask<bool> SendAsync(ReadOnlyMemory<byte> json, bool endsMessage)
    {
        if (!_writesChunks || json.IsEmpty)
            return await HttpResponseWriter.SendAsync(context, json).ConfigureAwait(false);
        await context.Response.StartAsync(Aborted).ConfigureAwait(false);
        PipeWriter writer = context.Response.BodyWriter;
        Encoding.ASCII.GetBytes($"{json.Length:x}\r\n", writer);
        // The last piece is flushed together with the end of the chunk.
        int last = json.Length - (json.Length % HttpResponseWriter.PieceBytes);
        if (!await HttpResponseWriter.SendAsync(context, json[..last]).ConfigureAwait(false))
            return false;
        writer.Write(json.Span[last..]);
        writer.Write("\r\n"u8);
        return !(await writer.FlushAsync(Aborted).ConfigureAwait(false)).IsCompleted;
    }

    public override async ValueTask EndAsync()
    {
        if (_writesChunks)
            await HttpResponseWriter.SendAsync(context, "0\r\n\r\n"u8.ToArray()).ConfigureAwait(false);
    }

    /// <summary>Closes an HTTP/1.1 connection without the final chunk, or resets an HTTP/2 stream.</summary>
    public override ValueTask AbortAsync(string reason)
    {
        _writesChunks = false;
        context.Abort();
        return ValueTask.CompletedTask;
    }
}
