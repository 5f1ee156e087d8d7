using EtcdNet.Grpc;
using Google.Protobuf;

namespace EtcdNet.Hosting.Http.Gateway;

/// <summary>Runs each kind of gRPC call in-process, converting requests from JSON and responses to JSON.</summary>
internal static class GatewayCalls
{
    /// <summary>Runs a unary call. As in etcd, anything after the first JSON value of the body is ignored.</summary>
    public static async Task UnaryAsync(
        GatewayExchange exchange, GatewayResponse response, GrpcMethod method, JsonBodyReader body,
        Func<IMessage?, GrpcLoopbackCall> start)
    {
        IMessage request = JsonMessageParser.Parse((await body.ReadAsync(exchange.Aborted).ConfigureAwait(false)).Span, method.Request);
        await using GrpcLoopbackCall call = start(request);
        await response.SendUnaryAsync(call, JsonMessageSchema.Of(method.Response)).ConfigureAwait(false);
    }

    /// <summary>Runs a server-streaming call, and writes one line per response.</summary>
    public static async Task ServerStreamAsync(
        GatewayExchange exchange, GatewayResponse response, GrpcMethod method, JsonBodyReader body,
        Func<IMessage?, GrpcLoopbackCall> start)
    {
        IMessage request = JsonMessageParser.Parse((await body.ReadAsync(exchange.Aborted).ConfigureAwait(false)).Span, method.Request);
        await using GrpcLoopbackCall call = start(request);
        await response.SendLinesAsync(call, JsonMessageSchema.Of(method.Response)).ConfigureAwait(false);
    }

    /// <summary>
    /// Runs a bidirectional call. Reads requests from the body while it writes one line per response.
    /// </summary>
    public static async Task DuplexAsync(
        GatewayExchange exchange, GatewayResponse response, GrpcMethod method, JsonBodyReader body,
        Func<IMessage?, GrpcLoopbackCall> start)
    {
        await using GrpcLoopbackCall call = start(null);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(exchange.Aborted);
        Task requests = SendAllAsync(method, body, call, ended.Token);
        try
        {
            await response.SendLinesAsync(call, JsonMessageSchema.Of(method.Response)).ConfigureAwait(false);
        }
        finally
        {
            // The body allows only one reader, so the read loop must finish before the request ends.
            await ended.CancelAsync().ConfigureAwait(false);
            await requests.ConfigureAwait(false);
        }
    }

    private static async Task SendAllAsync(GrpcMethod method, JsonBodyReader body, GrpcLoopbackCall call, CancellationToken ended)
    {
        try
        {
            while (true)
            {
                ReadOnlyMemory<byte> json = await body.ReadAsync(ended).ConfigureAwait(false);
                if (json.IsEmpty || !await call.SendAsync(JsonMessageParser.Parse(json.Span, method.Request)).ConfigureAwait(false))
                    break;
            }
        }
        catch (Exception error) when (error is GatewayRequestException or GatewayBodyTooLargeException)
        {
            // As in etcd, malformed input ends the request stream, and earlier requests still get their responses.
        }
        catch (Exception error) when (error is OperationCanceledException or IOException or Microsoft.AspNetCore.Http.BadHttpRequestException)
        {
            // The response stream has ended or the client has disconnected. The code that sends the responses handles
            // both cases.
        }
        call.CompleteRequests();
    }
}
