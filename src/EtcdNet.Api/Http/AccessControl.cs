using System.Net;
using EtcdNet.Tls;
using EtcdNet.Tls.Validation;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Serilog;
using Serilog.Core;

namespace EtcdNet.Api.Http;

/// <summary>
/// Keeps web pages from using the member through a browser, whether from another origin or, after DNS rebinding, under
/// the page's own host name. It also adds the CORS headers.
/// </summary>
/// <param name="origins">The entries of <c>--cors</c>.</param>
/// <param name="hosts">The entries of <c>--host-whitelist</c>.</param>
/// <param name="isOwnName">Whether the member advertises a host name or has it in a certificate.</param>
/// <param name="log">Receives the rejections.</param>
public sealed class AccessControl(
    IReadOnlySet<string> origins, IReadOnlySet<string> hosts, Func<string, bool>? isOwnName = null, ILogger? log = null)
{
    private const string Any = "*";

    private readonly bool _allowsAnyOrigin = origins.Contains(Any);
    private readonly bool _allowsAnyHost = hosts.Contains(Any);
    private readonly RejectionLogger _rejections = RejectionsIn(log ?? Logger.None);

    /// <summary>
    /// Sets the CORS headers. Returns true if the request is fully handled: an OPTIONS request or a rejected one.
    /// </summary>
    public bool TryRespond(HttpContext context)
    {
        if (TryRejectUnlistedHost(context)
            || (BrowserRequest.Is(context.Request) && TryForbid(
                context, HostError(context.Request) ?? CertificateError(context) ?? OriginError(context.Request))))
            return true;
        var origin = context.Request.Headers.Origin.ToString();
        if (_allowsAnyOrigin) AddHeaders(context, Any);
        else if (origin.Length > 0 && origins.Contains(origin)) AddHeaders(context, origin);
        if (!HttpMethods.IsOptions(context.Request.Method)) return false;
        context.Response.StatusCode = StatusCodes.Status200OK;
        context.Response.ContentLength = 0;
        return true;
    }

    /// <summary>Checks a request for the console, which gets no CORS headers. Returns true if it is rejected.</summary>
    public bool TryRejectForConsole(HttpContext context) => TryRejectUnlistedHost(context)
        || (BrowserRequest.Is(context.Request)
            && TryForbid(context, HostError(context.Request) ?? ConsoleError(context.Request)));

    /// <summary>
    /// Protects a handler of metrics and health checks. As in etcd, it gets no CORS headers, and the whitelist does not
    /// apply to programs.
    /// </summary>
    public RequestDelegate ForMonitoring(RequestDelegate handler) => context =>
        BrowserRequest.Is(context.Request)
        && TryForbid(context, HostError(context.Request) ?? OriginError(context.Request))
            ? Task.CompletedTask
            : handler(context);

    /// <summary>Returns the check of the peer port, which rejects every browser and then returns true.</summary>
    public static Func<HttpContext, bool> ForPeers(ILogger log)
    {
        RejectionLogger rejections = RejectionsIn(log);
        return context => BrowserRequest.Is(context.Request) && Reject(
            context, rejections, StatusCodes.Status403Forbidden,
            "This is the peer port, which accepts no browsers. Use a URL from --advertise-client-urls.");
    }

    private static RejectionLogger RejectionsIn(ILogger log) =>
        new("rejected HTTP request", TimeProvider.System, log.ForContext<AccessControl>());

    // HttpRequest.Host would decode an international name, which certificates and browsers write in ASCII.
    private static string HostOf(HttpRequest request) => new HostString(request.Headers.Host.ToString()).Host;

    // As in etcd, a whitelist applies to all clients without TLS.
    private bool TryRejectUnlistedHost(HttpContext context) =>
        hosts.Count > 0 && !_allowsAnyHost && !context.Request.IsHttps && !hosts.Contains(HostOf(context.Request))
        && Reject(
            context, _rejections, StatusCodes.Status421MisdirectedRequest,
            $"The host name \"{Refusal.Short(HostOf(context.Request))}\" is not accepted here. Use TLS, or add the "
            + "name to --host-whitelist.");

    // DNS rebinding makes another site's page same-origin, but the Host header then has that site's name.
    private string? HostError(HttpRequest request)
    {
        string host = HostOf(request);
        return _allowsAnyHost || hosts.Contains(host) || HostName.ParseAddress(host) is not null
            || DnsName.Matches("localhost", host) || isOwnName?.Invoke(host) == true
            ? null
            : $"Browsers cannot use the host name \"{Refusal.Short(host)}\", because the member neither advertises it "
                + "nor has it in its certificate. To allow it, add it to --host-whitelist. That list must also have "
                + "all other names and addresses that HTTP clients use without TLS.";
    }

    // A browser presents its client certificate for any page.
    private string? CertificateError(HttpContext context)
    {
        string origin = context.Request.Headers.Origin.ToString();
        return origin.Length == 0 || (origin != Any && origins.Contains(origin))
            || BrowserRequest.IsAt(context.Request, origin, "https")
            || context.Features.Get<ITlsConnectionFeature>()?.ClientCertificate is null
            ? null
            : $"A web page from the origin \"{Refusal.Short(origin)}\" cannot use a client certificate. To allow it, "
                + "add that origin to --cors; * is not sufficient.";
    }

    // A browser sends forms and opens WebSockets without a CORS preflight, so omitting the headers is not enough.
    private string? OriginError(HttpRequest request) =>
        _allowsAnyOrigin || BrowserRequest.OtherOrigin(request) is not { } origin || origins.Contains(origin)
        || (BrowserRequest.FollowsLink(request) && !BrowserRequest.IsUnder(request, "/v2"))
            ? null
            : $"Web pages from the origin \"{Refusal.Short(origin)}\" are not allowed. To allow them, add their origin "
                + "to --cors: in lower case, with the scheme, and without a default port or a trailing slash.";

    // Without Sec-Fetch-Site, the console looks like another origin behind a proxy that changes Host. Listing that
    // origin is safe, because no other origin can send the header that the API requires.
    private string? ConsoleError(HttpRequest request)
    {
        if (!BrowserRequest.IsUnder(request, "/console/api"))
            return null;
        return request.Headers["Sec-Fetch-Site"].ToString() is "" or "same-origin"
            ? OriginError(request)
            : "The console's API accepts no other origin, whatever --cors says. Other pages must use /v3.";
    }

    private bool TryForbid(HttpContext context, string? reason) =>
        reason is not null && Reject(context, _rejections, StatusCodes.Status403Forbidden, reason);

    private static bool Reject(HttpContext context, RejectionLogger rejections, int status, string reason)
    {
        ConnectionInfo caller = context.Connection;
        rejections.Write(caller.RemoteIpAddress is { } ip ? new IPEndPoint(ip, caller.RemotePort) : null, reason);
        HttpResponseWriter.Text(context, status, reason + "\n");
        return true;
    }

    private static void AddHeaders(HttpContext context, string origin)
    {
        var headers = context.Response.Headers;
        headers.AccessControlAllowHeaders = "accept, content-type, authorization";
        headers.AccessControlAllowMethods = "POST, GET, OPTIONS, PUT, DELETE";
        headers.AccessControlAllowOrigin = origin;
    }
}
