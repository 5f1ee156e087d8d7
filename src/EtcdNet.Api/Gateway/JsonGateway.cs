using System.Collections.Frozen;
using EtcdNet.Api.Http;
using EtcdNet.Core.Logging;
using EtcdNet.Core.Metrics;
using EtcdNet.Memory;
using EtcdNet.Protocol;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Transport;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.Net.Http.Headers;
using Serilog;

namespace EtcdNet.Api.Gateway;

/// <summary>
/// Serves the gRPC methods as JSON over HTTP, like etcd's grpc-gateway. Each request becomes an in-process call to the
/// gRPC host, so the same authentication, limits and metrics apply.
/// </summary>
/// <param name="routes">The method for each path.</param>
/// <param name="lanes">Runs long conversions.</param>
/// <param name="log">The log of the process.</param>
internal sealed class JsonGateway(FrozenDictionary<string, GrpcMethod> routes, WorkLanes lanes, ILogger log)
{
    private const string Root = "/v3/";
    private const string OldRoot = "/v3beta/";

    /// <summary>The only long-lived method that ends when its requests do.</summary>
    private const string KeepAlive = "LeaseKeepAlive";

    private readonly ILogger _log = log.ForContext<JsonGateway>();
    private readonly LogThrottle _failures = new(TimeProvider.System);
    private readonly LogThrottle _aborts = new(TimeProvider.System);

    /// <summary>Serves the methods at their <see cref="GrpcMethod.HttpPaths"/>.</summary>
    public JsonGateway(IEnumerable<GrpcMethod> methods, WorkLanes lanes, ILogger log)
        : this(RoutesOf(methods), lanes, log)
    {
    }

    /// <summary>Receives the limits that requests reach.</summary>
    public LimitReporter? Limits { get; init; }

    /// <summary>
    /// How long a WebSocket client has to acknowledge the server's close frame. The default is shorter than the grace
    /// period of a shutdown.
    /// </summary>
    public TimeSpan WebSocketCloseTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>Maps each HTTP path to its method.</summary>
    public static FrozenDictionary<string, GrpcMethod> RoutesOf(IEnumerable<GrpcMethod> methods) => methods
        .SelectMany(static method => method.HttpPaths, static (method, path) => (path, method))
        .ToDictionary().ToFrozenDictionary();

    /// <summary>Handles a request under <c>/v3/</c>. Returns false for other paths.</summary>
    public async ValueTask<bool> TryHandleAsync(HttpContext context)
    {
        string path = context.Request.Path.Value ?? "";
        if (path.StartsWith(OldRoot, StringComparison.Ordinal))
            path = Root + path[OldRoot.Length..];
        if (path == "/v3")
        {
            HttpResponseWriter.MovedTo(context, Root);
            return true;
        }
        if (!path.StartsWith(Root, StringComparison.Ordinal))
            return false;
        Task serving = WebSocketExchange.IsUpgrade(context.Request)
            ? WebSocketExchange.RunAsync(
                context, WebSocketCloseTimeout, exchange => RunAsync(context, exchange, path, HttpMethods.Post))
            : RunAsync(context, new HttpExchange(context), path, context.Request.Method);
        await serving.ConfigureAwait(false);
        return true;
    }

    /// <summary>Handles a request for any path, without support for WebSockets.</summary>
    public Task HandleHttpAsync(HttpContext context) =>
        RunAsync(context, new HttpExchange(context), context.Request.Path.Value ?? "", context.Request.Method);

    private async Task RunAsync(HttpContext context, GatewayExchange exchange, string path, string verb)
    {
        var response = new GatewayResponse(exchange, context.Memory(), lanes, _aborts, _log);
        try
        {
            if (await TryCallAsync(context, exchange, response, path, verb).ConfigureAwait(false) is var (code, text))
                await response.FailAsync(code, text).ConfigureAwait(false);
            await exchange.EndAsync().ConfigureAwait(false);
        }
        catch (Exception error) when (IsClientGone(error))
        {
            // An abort could discard the acknowledgement.
            if (!exchange.IsClosedByClient)
                context.Abort();
        }
    }

    /// <summary>
    /// Runs the gRPC method for the path. Returns an error that the caller must send to the client, or null if there is
    /// nothing more to send.
    /// </summary>
    private async ValueTask<(GrpcStatus Code, string Message)?> TryCallAsync(
        HttpContext context, GatewayExchange exchange, GatewayResponse response, string path, string verb)
    {
        if (!routes.TryGetValue(path, out GrpcMethod? method))
            return (GrpcStatus.NotFound, "Not Found");
        // etcd accepts only POST. PUT is accepted too, because users often try it to write a key.
        if (!HttpMethods.IsPost(verb) && !HttpMethods.IsPut(verb))
            return (GrpcStatus.Unimplemented, "Method Not Allowed");
        try
        {
            await CallAsync(context, exchange, response, method).ConfigureAwait(false);
            return null;
        }
        catch (MemoryBudgetException error)
        {
            return (GrpcStatus.Unavailable, error.Message);
        }
        catch (GatewayRequestException error)
        {
            return (GrpcStatus.InvalidArgument, error.Message);
        }
        catch (Exception error) when (error is GatewayBodyTooLargeException or GatewayResponseTooLargeException)
        {
            Limits?.Report(error is GatewayBodyTooLargeException ? Limit.RequestSize : Limit.ResponseSize);
            return (GrpcStatus.ResourceExhausted, error.Message);
        }
        catch (Exception error) when (!IsClientGone(error))
        {
            _failures.Admit(_log, path)?.With(("path", path)).Error(error, "failed to serve a gateway request");
            return error is OutOfMemoryException
                ? (GrpcStatus.ResourceExhausted, "the server does not have enough memory for this request")
                : (GrpcStatus.Internal, error.Message);
        }
    }

    /// <summary>Whether the client has disconnected or violated the protocol, and cannot receive an error.</summary>
    private static bool IsClientGone(Exception error) =>
        error is OperationCanceledException or IOException or BadHttpRequestException;

    private static async Task CallAsync(
        HttpContext context, GatewayExchange exchange, GatewayResponse response, GrpcMethod method)
    {
        GrpcLoopback loopback = (GrpcLoopback?)context.Features[typeof(GrpcLoopback)]
            ?? throw new InvalidOperationException("the gateway requires a gRPC host");
        using CancellationTokenRegistration leaving =
            method is { MayWait: true, Name: not KeepAlive } ? GrpcConnection.AbortOnHalfClose(context) : default;
        HeaderDictionary metadata = GatewayMetadata.Of(context.Request.Headers);
        if (GatewayMetadata.Timeout(context.Request.Headers) is not null)
            metadata[HeaderNames.GrpcTimeout] = context.Request.Headers.GrpcTimeout;
        // Allow twice the gRPC message limit, because base64 adds a third and JSON may contain whitespace.
        int bytesMax = checked(2 * loopback.MaxReceiveMessageSize);
        // The response uses the HTTP request's own reservation, and a stream needs both at once.
        MemoryReservation outer = context.Memory();
        var memory = new MemoryReservation(outer.Account) { UnreadBytes = outer.UnreadBytes };
        outer.UnreadBytes = 0;
        using var body = new RequestBody(exchange.Body, exchange.BodyLength, bytesMax, memory);
        try
        {
            Task run = method.Kind is MethodType.Unary or MethodType.ServerStreaming
                ? GatewayCalls.SingleAsync(exchange, response, method, body, Start)
                : GatewayCalls.DuplexAsync(exchange, response, method, body, Start);
            await run.ConfigureAwait(false);
        }
        finally
        {
            memory.Resize(0);
        }

        GrpcLoopbackCall Start(IMessage? request, CancellationToken aborted) =>
            loopback.Start(method, metadata, context.Features, request, memory, aborted);
    }
}
