using EtcdNet.Api.Http;
using EtcdNet.Memory;
using EtcdNet.Transport;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Api.Gateway;

/// <summary>Runs each kind of gRPC call in-process, converting requests from JSON and responses to JSON.</summary>
internal static class GatewayCalls
{
    /// <summary>Runs a call with one request. As in etcd, anything after the first JSON value is ignored.</summary>
    public static async Task SingleAsync(
        GatewayExchange exchange, GatewayResponse response, GrpcMethod method, RequestBody body,
        Func<IMessage?, CancellationToken, GrpcLoopbackCall> start)
    {
        IMessage request =
            await new JsonBodyReader(body).ReadMessageAsync(method.Request, exchange.Aborted).ConfigureAwait(false)
            ?? JsonMessageParser.Parse([], method.Request);
        bool isUnary = method.Kind == MethodType.Unary;
        await using GrpcLoopbackCall call = start(request, exchange.Aborted);
        JsonMessageSchema shape = JsonMessageSchema.Of(method.Response);
        await (isUnary ? response.SendUnaryAsync(call, shape) : response.SendLinesAsync(call, shape))
            .ConfigureAwait(false);
    }

    /// <summary>
    /// Runs a bidirectional call. Reads requests from the body while it writes one line per response.
    /// </summary>
    public static async Task DuplexAsync(
        GatewayExchange exchange, GatewayResponse response, GrpcMethod method, RequestBody body,
        Func<IMessage?, CancellationToken, GrpcLoopbackCall> start)
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(exchange.Aborted);
        await using GrpcLoopbackCall call = start(null, ended.Token);
        Task requests = SendAllAsync(method, body, call, response, ended);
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

    private static async Task SendAllAsync(
        GrpcMethod method, RequestBody body, GrpcLoopbackCall call, GatewayResponse response,
        CancellationTokenSource ended)
    {
        var reader = new JsonBodyReader(body);
        try
        {
            while (await reader.ReadMessageAsync(method.Request, ended.Token).ConfigureAwait(false) is { } request)
            {
                // A handler stops taking requests while its client does not read the responses.
                body.Memory.SetPaced(true);
                if (!await call.SendAsync(request).ConfigureAwait(false))
                    break;
                body.Memory.Resize(0);
            }
        }
        catch (MemoryBudgetException)
        {
            response.IsRejected = true;
            await ended.CancelAsync().ConfigureAwait(false);
        }
        catch (Exception error) when (error is GatewayRequestException or GatewayBodyTooLargeException)
        {
            // As in etcd, malformed input ends the request stream, and earlier requests still get their responses.
        }
        catch (Exception error) when (error is OperationCanceledException or IOException or BadHttpRequestException)
        {
            // The response stream has ended or the client has disconnected. The code that sends the responses handles
            // both cases.
        }
        body.Dispose();
        body.Memory.Resize(0);
        call.CompleteRequests();
    }
}
