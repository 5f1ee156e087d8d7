using EtcdNet.Grpc.Http2;
using EtcdNet.Grpc.Transport;
using Grpc.Core;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Abstractions;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.DependencyInjection;

namespace EtcdNet.Grpc.Hosting;

/// <summary>
/// What Kestrel calls for every request: gRPC goes to the package's endpoints, all else to the fallback. Stands directly on Kestrel, without
/// the middleware pipeline, because that costs more than the rest of a small call.
/// </summary>
internal sealed class GrpcApplication(Calls calls, GrpcLoopback loopback, RequestDelegate? fallback, IServiceScopeFactory scopes)
    : IHttpApplication<GrpcApplication.Request>
{
    public const string ContentType = "application/grpc";

    public Request CreateContext(IFeatureCollection contextFeatures)
    {
        var container = contextFeatures as IHostContextContainer<Request>;
        if (container?.HostContext is { } request)
        {
            request.Http.Initialize(contextFeatures);
        }
        else
        {
            request = NewContext(contextFeatures);
            if (container is not null)
                container.HostContext = request;
        }

        request.Connection?.StreamStarted();
        return request;
    }

    /// <summary>For all requests of a stream of HTTP/2, one after the other.</summary>
    public Request NewContext(IFeatureCollection features) => new(new DefaultHttpContext(features) { ServiceScopeFactory = scopes }, features.Get<ConnectionState>());

    /// <summary>Kestrel's requests are of HTTP/1.</summary>
    public Task ProcessRequestAsync(Request context) => FallBackAsync(context);

    public Task ProcessRequestAsync(Request context, Http2Stream stream)
    {
        (HttpContext http, Http2Request request) = (context.Http, stream.Request);
        if (context.Connection is not { ServesGrpc: false })
        {
            if (request.IsPlainCall || IsGrpc(request.Headers.ContentType.ToString()))
                return calls.RunAsync(http, request.RawTarget, stream);
            if (context.Connection is { IsCleartext: true } or { ServesHttp: false })
            {
                RefuseContentType(http.Response, request.Headers.ContentType.ToString());
                return Task.CompletedTask;
            }
        }

        request.ForgetBlock();
        return FallBackAsync(context);
    }

    public void DisposeContext(Request context, Exception? exception)
    {
        context.Connection?.StreamEnded();
        context.Http.Uninitialize();
    }

    private static bool IsGrpc(string contentType) =>
        contentType.StartsWith(ContentType, StringComparison.OrdinalIgnoreCase)
        && (contentType.Length == ContentType.Length || contentType[ContentType.Length] is '+' or ';');

    /// <summary>grpc-go's answer to a request on a gRPC-only transport that is not gRPC.</summary>
    private static void RefuseContentType(HttpResponse response, string contentType)
    {
        response.StatusCode = StatusCodes.Status415UnsupportedMediaType;
        response.ContentType = ContentType;
        StatusFields.WriteHeaders(response, new Status(StatusCode.InvalidArgument, $"invalid gRPC request content-type \"{contentType}\""));
    }

    private Task FallBackAsync(Request context)
    {
        if (fallback is null || context.Connection is { ServesHttp: false })
        {
            context.Http.Response.StatusCode = StatusCodes.Status404NotFound;
            return Task.CompletedTask;
        }

        context.Http.Features.Set(loopback);
        return fallback(context.Http);
    }

    /// <summary>Used again for the later requests of a stream's place in its connection.</summary>
    internal sealed record Request(DefaultHttpContext Http, ConnectionState? Connection);
}
