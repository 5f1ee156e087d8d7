using EtcdNet.Api.Gateway;
using EtcdNet.Api.Http;
using EtcdNet.Protocol;
using EtcdNet.Runtime;
using EtcdNet.Transport;
using Microsoft.AspNetCore.Http;
using Serilog;

namespace EtcdNet.Api.WebConsole;

/// <summary>
/// Serves the web console: its files, and an API that calls the gRPC methods with the browser's credentials. The files
/// and the API are set up on first use.
/// </summary>
/// <param name="methods">The methods of the client port.</param>
/// <param name="lanes">Runs long conversions.</param>
/// <param name="log">The log of the process.</param>
internal sealed class ConsoleEndpoint(IReadOnlyList<GrpcMethod> methods, WorkLanes lanes, ILogger log)
{
    /// <summary>
    /// The header that every API request must carry. A page from another origin cannot send it without a CORS
    /// preflight, which this endpoint never grants.
    /// </summary>
    public const string RequiredHeader = "X-EtcdNet-Console";

    private const string Root = "/console/";
    private const string ContentSecurityPolicy =
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
        + "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; "
        + "trusted-types 'none'";

    // Concurrent first requests may each create an instance, which is harmless.
    private ConsoleFiles? _files;
    private JsonGateway? _api;

    /// <summary>Whether the path is <c>/console</c> or below it.</summary>
    public static bool Owns(PathString path) => path.StartsWithSegments("/console", StringComparison.Ordinal);

    /// <summary>Redirects a browser that asks for <c>/</c>. Returns false for any other request.</summary>
    public static bool TryRedirectBrowser(HttpContext context)
    {
        HttpRequest request = context.Request;
        if (request.Path.Value != "/" || !BrowserRequest.IsRead(request)
            || !request.Headers.Accept.ToString().Contains("text/html", StringComparison.OrdinalIgnoreCase))
            return false;
        context.Response.Headers.Vary = "Accept";
        RedirectToRoot(context);
        return true;
    }

    /// <summary>Handles a request for a path that the console <see cref="Owns"/>.</summary>
    public Task HandleAsync(HttpContext context)
    {
        IHeaderDictionary headers = context.Response.Headers;
        headers.ContentSecurityPolicy = ContentSecurityPolicy;
        headers.XContentTypeOptions = "nosniff";
        headers["Referrer-Policy"] = "no-referrer";
        headers["Cross-Origin-Resource-Policy"] = "same-origin";
        headers.CacheControl = "no-store";
        string path = context.Request.Path.Value!;
        if (path.StartsWith(ConsoleRoutes.Root, StringComparison.Ordinal))
            return CallAsync(context);
        else if (!BrowserRequest.IsRead(context.Request))
            RejectMethod(context, "GET, HEAD");
        else if (path.Length < Root.Length)
            RedirectToRoot(context);
        else
            return (_files ??= new ConsoleFiles()).SendAsync(context, path == Root ? Root + "index.html" : path);
        return Task.CompletedTask;
    }

    private Task CallAsync(HttpContext context)
    {
        IHeaderDictionary headers = context.Request.Headers;
        if (!HttpMethods.IsPost(context.Request.Method))
            RejectMethod(context, "POST");
        else if (headers[RequiredHeader] != "1")
            Forbid(context, $"the request has no {RequiredHeader}: 1 header");
        else
            return (_api ??= new JsonGateway(ConsoleRoutes.For(methods), lanes, log)).HandleHttpAsync(context);
        return Task.CompletedTask;
    }

    private static void RedirectToRoot(HttpContext context)
    {
        context.Response.StatusCode = StatusCodes.Status302Found;
        context.Response.Headers.Location = Root;
        context.Response.ContentLength = 0;
    }

    private static void RejectMethod(HttpContext context, string allowed)
    {
        context.Response.Headers.Allow = allowed;
        HttpResponseWriter.Text(context, StatusCodes.Status405MethodNotAllowed, "Method Not Allowed\n");
    }

    // Writes the error in the gateway's format.
    private static void Forbid(HttpContext context, string message) => HttpResponseWriter.Write(
        context, StatusCodes.Status403Forbidden, "application/json",
        $"{{\"code\":{(int)GrpcStatus.PermissionDenied},\"message\":\"{message}\"}}");
}
