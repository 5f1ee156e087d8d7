using EtcdNet.AspNetCore.Http.Gateway;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.AspNetCore.Http;

/// <summary>
/// Adds CORS headers, checks the Host header of plaintext requests to prevent DNS rebinding, and prevents other sites
/// from using a browser's client certificate or bypassing an explicit list of origins.
/// </summary>
public sealed class AccessControl(IReadOnlySet<string> origins, IReadOnlySet<string> hosts)
{
    private const string Any = "*";

    private readonly bool _allowsAnyOrigin = origins.Contains(Any);
    private readonly bool _allowsAnyHost = hosts.Contains(Any);

    /// <summary>
    /// Sets the CORS headers. Returns true if the request is fully handled: an OPTIONS request or a rejected one.
    /// </summary>
    public bool TryRespond(HttpContext context)
    {
        if (TryRejectHost(context)) return true;
        var origin = context.Request.Headers.Origin.ToString();
        if (origin.Length > 0 && RejectionOf(context, origin) is { } reason)
        {
            HttpResponseWriter.Text(context, StatusCodes.Status403Forbidden, reason);
            return true;
        }
        if (_allowsAnyOrigin) AddHeaders(context, Any);
        else if (origin.Length > 0 && origins.Contains(origin)) AddHeaders(context, origin);
        if (!HttpMethods.IsOptions(context.Request.Method)) return false;
        context.Response.StatusCode = StatusCodes.Status200OK;
        context.Response.ContentLength = 0;
        return true;
    }

    /// <summary>Rejects a plaintext request whose host is not in the whitelist, and then returns true.</summary>
    public bool TryRejectHost(HttpContext context)
    {
        if (_allowsAnyHost || context.Request.IsHttps || hosts.Contains(context.Request.Host.Host)) return false;
        RejectHost(context);
        return true;
    }

    /// <summary>Responds that the request's host name is not accepted.</summary>
    internal static void RejectHost(HttpContext context) => HttpResponseWriter.Text(
        context, StatusCodes.Status421MisdirectedRequest,
        $"The host name \"{context.Request.Host.Host}\" is not accepted here. Use TLS, or add the name to "
        + "--host-whitelist.\n");

    // A browser presents its client certificate for any page, and it sends forms and opens WebSockets without a CORS
    // preflight. Other clients are exempt, because WebSocket libraries send arbitrary origins.
    private string? RejectionOf(HttpContext context, string origin)
    {
        IHeaderDictionary headers = context.Request.Headers;
        bool isBrowser = headers.ContainsKey("Sec-Fetch-Site")
            || headers.UserAgent.ToString().StartsWith("Mozilla/", StringComparison.Ordinal);
        if (!isBrowser || (origin != Any && origins.Contains(origin)) || IsOwn("https://")) return null;
        if (context.Features.Get<ITlsConnectionFeature>()?.ClientCertificate is not null)
        {
            return "A web page from another origin cannot use a client certificate. To allow it, add the page's origin "
                + "to --cors; * is not sufficient.\n";
        }
        HttpRequest request = context.Request;
        // A proxy may have changed the Host header, but a page cannot set Sec-Fetch-Site.
        bool isSameOrigin = (!request.IsHttps && IsOwn("http://")) || headers["Sec-Fetch-Site"] == "same-origin";
        // Without CORS headers, the browser hides the response to a read from the page.
        bool isRead = request.Method is "GET" or "HEAD" or "OPTIONS" && !WebSocketExchange.IsUpgrade(request);
        return _allowsAnyOrigin || isSameOrigin || isRead
            ? null
            : "This web page's origin is not allowed. To allow it, add it to --cors exactly as in the Origin header: "
                + "in lower case, with the scheme, and without a default port or a trailing slash.\n";

        bool IsOwn(string scheme) =>
            origin.Equals(scheme + headers.Host.ToString(), StringComparison.OrdinalIgnoreCase);
    }

    private static void AddHeaders(HttpContext context, string origin)
    {
        var headers = context.Response.Headers;
        headers.AccessControlAllowHeaders = "accept, content-type, authorization";
        headers.AccessControlAllowMethods = "POST, GET, OPTIONS, PUT, DELETE";
        headers.AccessControlAllowOrigin = origin;
    }
}
