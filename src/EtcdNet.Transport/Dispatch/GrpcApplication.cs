using EtcdNet.Memory;
using EtcdNet.Transport.Connections;
using EtcdNet.Transport.Connections.Http2;
using Grpc.Core;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Abstractions;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.DependencyInjection;

namespace EtcdNet.Transport.Dispatch;

/// <summary>
/// Receives every request from the transport, and passes gRPC calls to Grpc.AspNetCore and other requests to the
/// fallback. It uses no middleware pipeline, which would cost more than the rest of a small call.
/// </summary>
internal sealed class GrpcApplication(
    Calls calls, GrpcLoopback loopback, RequestDelegate? fallback, BufferSizes buffers, IServiceScopeFactory scopes)
    : IHttpApplication<GrpcApplication.Request>
{
    private const int EnhanceYourCalm = 0xb;
    private const int RequestLineBytesMax = 8 << 10;

    public Action<string>? LimitReached { get; init; }

    public Request CreateContext(IFeatureCollection contextFeatures)
    {
        var container = contextFeatures as IHostContextContainer<Request>;
        if (container?.HostContext is { } request)
        {
            request.Http.Initialize(contextFeatures);
        }
        else
        {
            request = new Request(
                new DefaultHttpContext(contextFeatures) { ServiceScopeFactory = scopes },
                contextFeatures.Get<ConnectionState>());
            if (container is not null)
                container.HostContext = request;
        }

        request.Connection?.StreamStarted();
        return request;
    }

    public Task ProcessRequestAsync(Request context) =>
        context.Connection is { HeaderBudget: not null, Pool: not null }
            ? RouteAndCountAsync(context)
            : RouteAsync(context);

    public void DisposeContext(Request context, Exception? exception)
    {
        if (context.HeaderCharge > 0)
        {
            context.Connection?.HeaderBudget?.Release(context.HeaderCharge);
            context.Connection?.Account.AddBuffered(-sizeof(char) * context.HeaderCharge);
            // Kestrel would keep the headers until the response is read, or for the connection's next request.
            // Clear is not enough, because it keeps the values of well-known headers for reuse.
            IHeaderDictionary headers = context.Http.Request.Headers;
            foreach (string name in headers.Keys.ToArray())
                headers.Remove(name);
        }
        if (context.IsFlushing)
            context.Connection!.Account.AddBuffered(-BufferSizes.EndedStreamBytes);
        (context.HeaderCharge, context.IsFlushing) = (0, false);
        context.Connection?.StreamEnded();
        context.Connection?.HandlerEnded?.Invoke(context.Http.Features);
        context.Http.Uninitialize();
    }

    /// <summary>
    /// Kestrel keeps an HTTP/2 stream until the end of its response is sent, which a client that does not read can
    /// delay. The call has left the budget by then, or was never admitted to it.
    /// </summary>
    private async Task RouteAndCountAsync(Request context)
    {
        await RouteAsync(context).ConfigureAwait(false);
        context.IsFlushing = true;
        context.Connection!.Account.AddBuffered(BufferSizes.EndedStreamBytes);
    }

    private Task RouteAsync(Request context)
    {
        (HttpContext http, ConnectionState? connection) = (context.Http, context.Connection);
        // In the native build, the indexer is much cheaper than the generic virtual method Get.
        var request = (IHttpRequestFeature)http.Features[typeof(IHttpRequestFeature)]!;
        if (connection is { UserAgent: null })
            connection.SetUserAgent(ClientText.Shorten(request.Headers.UserAgent.ToString()));
        bool isHttp2 = HttpProtocol.IsHttp2(request.Protocol);
        context.HeaderCharge = isHttp2
            ? connection?.HeaderBudget?.Charge(http.Features, request.Headers) ?? 0
            : HeaderBudget.ExcessOf(request.Headers);
        if (context.HeaderCharge > 0)
            connection?.Account.AddBuffered(sizeof(char) * context.HeaderCharge);
        if (!isHttp2)
            return request.RawTarget.Length > RequestLineBytesMax ? RejectTargetAsync(http) : FallBackAsync(context);
        if (connection is { HeaderBudget: not null })
            CountPseudoHeaders(connection, request);
        if (context.HeaderCharge > 0 && connection!.HeaderBudget!.IsExceeded)
        {
            LimitReached?.Invoke("the request headers are too large");
            http.Features.GetRequiredFeature<IHttpResetFeature>().Reset(EnhanceYourCalm);
            return Task.CompletedTask;
        }
        if (connection is not { ServesGrpc: false })
        {
            string contentType = request.Headers.ContentType.ToString();
            if (RequestHead.IsGrpc(contentType))
                return calls.RunAsync(http, request, connection);
            if (connection is { IsCleartext: true } or { ServesHttp: false })
            {
                RejectContentType(http.Response, contentType);
                return Task.CompletedTask;
            }
        }
        return FallBackAsync(context);
    }

    /// <summary>Kestrel has one limit for the targets of all protocols, which is raised for HTTP/2.</summary>
    private static Task RejectTargetAsync(HttpContext http)
    {
        (http.Response.StatusCode, http.Response.Headers.Connection) = (StatusCodes.Status414UriTooLong, "close");
        return Task.CompletedTask;
    }

    /// <summary>
    /// Kestrel's pooled streams keep up to three copies of their pseudo-headers, which cannot be removed. Long ones
    /// therefore count until the connection closes, and the client is asked to replace that connection.
    /// </summary>
    private static void CountPseudoHeaders(ConnectionState connection, IHttpRequestFeature request)
    {
        int length = request.RawTarget.Length + request.Method.Length + request.Scheme.Length
            + request.Headers.Host.ToString().Length;
        if (length <= RequestLineBytesMax)
            return;
        connection.Account.AddBuffered(3L * sizeof(char) * length);
        connection.Drain();
    }

    /// <summary>Rejects a non-gRPC request on a gRPC-only connection, as grpc-go does.</summary>
    private static void RejectContentType(HttpResponse response, string contentType)
    {
        response.StatusCode = StatusCodes.Status415UnsupportedMediaType;
        string text = $"invalid gRPC request content-type \"{ClientText.Shorten(contentType)}\"";
        StatusFields.Reject(response, new Status(StatusCode.InvalidArgument, text));
    }

    private Task FallBackAsync(Request context)
    {
        if (fallback is null || context.Connection is { ServesHttp: false })
        {
            context.Http.Response.StatusCode = StatusCodes.Status404NotFound;
            return Task.CompletedTask;
        }

        MemoryAccount account = context.Connection?.Account ?? MemoryBudget.Unlimited.Internal;
        // Any request may be a health check or a lease renewal.
        if (account.TryAddEssentialSession(BufferSizes.HttpRequestBytes))
            return ServeAdmittedAsync(context.Http, account, fallback);
        HttpResponse response = context.Http.Response;
        (response.StatusCode, response.ContentType) = (StatusCodes.Status503ServiceUnavailable, "text/plain");
        response.Headers.RetryAfter = "1";
        return response.WriteAsync(MemoryBudgetException.Text + "\n");
    }

    private async Task ServeAdmittedAsync(HttpContext http, MemoryAccount account, RequestDelegate handler)
    {
        try
        {
            using var memory = new MemoryReservation(account);
            if (http.Features[typeof(IHttpRequestBodyDetectionFeature)]
                is IHttpRequestBodyDetectionFeature { CanHaveBody: true })
                memory.UnreadBytes = Math.Min(http.Request.ContentLength ?? long.MaxValue, buffers.StreamWindow);
            http.Features[typeof(MemoryReservation)] = memory;
            http.Features[typeof(GrpcLoopback)] = loopback;
            await handler(http).ConfigureAwait(false);
            if (HttpProtocol.IsHttp2(http.Request.Protocol))
                PendingRead.Cancel(http);
        }
        finally
        {
            account.RemoveEssentialSession(BufferSizes.HttpRequestBytes);
        }
    }

    /// <summary>The context of a request. It is reused when the transport reuses the stream object.</summary>
    internal sealed record Request(DefaultHttpContext Http, ConnectionState? Connection)
    {
        /// <summary>
        /// The header bytes that the current request has taken from the connection's <see cref="HeaderBudget"/>.
        /// </summary>
        public int HeaderCharge { get; set; }

        /// <summary>Whether the handler has returned, and the stream counts as a buffer of its connection.</summary>
        public bool IsFlushing { get; set; }
    }
}
