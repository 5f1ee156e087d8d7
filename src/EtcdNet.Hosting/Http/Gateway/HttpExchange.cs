using System.IO.Pipelines;
using EtcdNet.Grpc;
using Microsoft.AspNetCore.Http;
using Microsoft.Net.Http.Headers;

namespace EtcdNet.Hosting.Http.Gateway;

/// <summary>Carries one gateway request and its response over plain HTTP, without a WebSocket.</summary>
internal sealed class HttpExchange(HttpContext context) : GatewayExchange
{
    public override PipeReader Body => context.Request.BodyReader;

    public override BodyFraming Framing =>
        HttpProtocol.IsHttp11(context.Request.Protocol) ? BodyFraming.Chunks
        : HttpProtocol.IsHttp10(context.Request.Protocol) ? BodyFraming.None
        : BodyFraming.Frames;

    public override CancellationToken Aborted => context.RequestAborted;

    public override void Begin(GrpcStatusCode code, string message, long? length)
    {
        HttpResponse response = context.Response;
        response.StatusCode = GatewayStatus.Of(code);
        response.ContentType = "application/json";
        response.ContentLength = length;
        if (code == GrpcStatusCode.OK)
            response.Headers["Grpc-Metadata-Content-Type"] = "application/grpc";
        // The message may contain client input, so allow only printable ASCII to prevent header injection.
        if (code == GrpcStatusCode.Unauthenticated && !message.AsSpan().ContainsAnyExceptInRange(' ', '~'))
            response.Headers[HeaderNames.WWWAuthenticate] = message;
    }

    public override async ValueTask<bool> SendAsync(ReadOnlyMemory<byte> json, bool endsMessage)
    {
        FlushResult flushed = await context.Response.BodyWriter.WriteAsync(json, Aborted).ConfigureAwait(false);
        return !flushed.IsCompleted;
    }

    /// <summary>Closes an HTTP/1.1 connection without the final chunk, or resets an HTTP/2 stream.</summary>
    public override ValueTask AbortAsync(string reason)
    {
        context.Abort();
        return ValueTask.CompletedTask;
    }
}
