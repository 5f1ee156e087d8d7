using EtcdNet.Transport.Connections;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Primitives;

namespace EtcdNet.Transport.Dispatch;

/// <summary>Dispatches network and in-process calls to the endpoints of Grpc.AspNetCore.</summary>
internal sealed class Calls(HostState host, MethodTable methods)
{
    /// <summary>Runs a call to completion. The task never faults.</summary>
    public Task RunAsync(HttpContext http, IHttpRequestFeature request, GrpcConnection? connection)
    {
        if (Refusal(http, request, out TimeSpan? timeout) is { } refusal)
            return Refuse(http, refusal);
        bool allowsUrl = connection is ConnectionState { IsCleartext: false, ServesHttp: true };
        if (!methods.TryFind(request.RawTarget, allowsUrl, out GrpcMethod? method, out RequestDelegate? endpoint))
            return Refuse(http, methods.UnimplementedStatus(request.RawTarget));
        // During shutdown, reject only long-lived calls. Unary calls that the client sent before it saw the GOAWAY are
        // served, because clients do not retry a write or a login that was rejected.
        if (method.IsLongLived && host.IsStopping)
            return Refuse(http, new Status(StatusCode.Unavailable, host.Options.ShutdownMessage));
        var call = new GrpcCall(host, method, http, request.Headers, connection, timeout);
        host.Observer?.CallStarted(call);
        return RunAsync(call, endpoint, http);
    }

    private static async Task RunAsync(GrpcCall call, RequestDelegate endpoint, HttpContext http)
    {
        http.Features[typeof(IServiceProvidersFeature)] = call;
        try
        {
            if (!call.TryAdmit())
                return;
            if (call.Method.Kind == MethodType.DuplexStreaming || await call.AwaitRequestAsync().ConfigureAwait(false))
                await endpoint(http).ConfigureAwait(false);
            if (call.IsAnswerPending)
                await call.SendPendingAnswerAsync().ConfigureAwait(false);
        }
        catch (Exception error) when (error is InvalidOperationException or IOException or OperationCanceledException)
        {
            // Grpc.AspNetCore tried to write a status to a stream that is already closed.
        }
        finally
        {
            call.End();
        }
    }

    private static Task Refuse(HttpContext http, Status refusal)
    {
        StatusFields.Reject(http.Response, refusal);
        return Task.CompletedTask;
    }

    /// <summary>
    /// Returns the status for a request that grpc-go rejects but Grpc.AspNetCore would accept, or null.
    /// </summary>
    private static Status? Refusal(HttpContext http, IHttpRequestFeature request, out TimeSpan? timeout)
    {
        timeout = null;
        IHeaderDictionary headers = request.Headers;
        if (!HttpMethods.IsPost(request.Method))
        {
            http.Response.StatusCode = StatusCodes.Status405MethodNotAllowed;
            string method = ClientText.Shorten(request.Method);
            return new Status(
                StatusCode.Internal, $"Received a HEADERS frame with :method \"{method}\" which should be POST");
        }
        if (headers.GrpcTimeout.Count > 0 && TakeTimeout(http, headers, out timeout) is { } refusal)
            return refusal;
        StringValues encoding = headers.GrpcEncoding;
        return encoding.Count > 0 ? RefuseEncoding(http, encoding.ToString()) : null;
    }

    /// <summary>
    /// Parses and removes the timeout header. At a deadline, Grpc.AspNetCore would complete the response while the
    /// handler still uses buffers that may then belong to another call. <see cref="GrpcCall"/> instead cancels the
    /// handler first and then ends the call.
    /// </summary>
    private static Status? TakeTimeout(HttpContext http, IHeaderDictionary headers, out TimeSpan? timeout)
    {
        // grpc-go takes the last of several values. On its shared TLS port, etcd ignores an empty one.
        string text = headers.GrpcTimeout[^1] ?? "";
        timeout = null;
        headers.Remove("grpc-timeout");
        if (text.Length == 0)
            return null;
        if (!GrpcTimeout.TryParse(text, out TimeSpan given))
        {
            http.Response.StatusCode = StatusCodes.Status400BadRequest;
            return new Status(StatusCode.Internal, $"malformed grpc-timeout: {ClientText.Shorten(text)}");
        }
        if (given == TimeSpan.Zero)
            return new Status(StatusCode.DeadlineExceeded, GrpcErrorMessages.DeadlineExceeded);
        timeout = given;
        return null;
    }

    private static Status? RefuseEncoding(HttpContext http, string encoding)
    {
        if (encoding is "" or "identity" or "gzip")
            return null;
        http.Response.Headers.GrpcAcceptEncoding = "identity,gzip";
        return new Status(
            StatusCode.Unimplemented,
            $"grpc: Decompressor is not installed for grpc-encoding \"{ClientText.Shorten(encoding)}\"");
    }
}
