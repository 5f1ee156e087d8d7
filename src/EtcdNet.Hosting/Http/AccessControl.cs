using Microsoft.AspNetCore.Http;

namespace EtcdNet.Hosting.Http;

/// <summary>Adds CORS headers, and checks the Host header of plaintext requests to prevent DNS rebinding.</summary>
public sealed class AccessControl(IReadOnlySet<string> origins, IReadOnlySet<string> hosts)
{
    private const string Any = "*";

    /// <summary>
    /// Sets the CORS headers. Returns true if the request is fully handled: an OPTIONS request or a rejected host.
    /// </summary>
    public bool TryRespond(HttpContext context)
    {
        if (TryRejectHost(context)) return true;
        var origin = context.Request.Headers.Origin.ToString();
        if (origins.Contains(Any)) AddHeaders(context, Any);
        else if (origin.Length > 0 && origins.Contains(origin)) AddHeaders(context, origin);
        if (!HttpMethods.IsOptions(context.Request.Method)) return false;
        context.Response.StatusCode = StatusCodes.Status200OK;
        context.Response.ContentLength = 0;
        return true;
    }

    /// <summary>Rejects a plaintext request whose host is not in the whitelist, and then returns true.</summary>
    public bool TryRejectHost(HttpContext context)
    {
        if (context.Request.IsHttps || hosts.Contains(Any) || hosts.Contains(context.Request.Host.Host)) return false;
        RejectHost(context);
        return true;
    }

    /// <summary>Responds that the request's host name is not accepted.</summary>
    internal static void RejectHost(HttpContext context) => HttpResponseWriter.Text(
        context, StatusCodes.Status421MisdirectedRequest,
        $"The host name \"{context.Request.Host.Host}\" is not accepted here. Use TLS, or add the name to "
        + "--host-whitelist.\n");

    private static void AddHeaders(HttpContext context, string origin)
    {
        var headers = context.Response.Headers;
        headers.AccessControlAllowHeaders = "accept, content-type, authorization";
        headers.AccessControlAllowMethods = "POST, GET, OPTIONS, PUT, DELETE";
        headers.AccessControlAllowOrigin = origin;
    }
}
