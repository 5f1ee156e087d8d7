using Microsoft.AspNetCore.Http;

namespace EtcdNet.Api.Http;

/// <summary>
/// Tells a browser's requests from those of other programs, and finds the page that caused them. Browsers send
/// <c>Sec-Fetch-*</c> only to https and loopback URLs, and omit <c>Origin</c> from most GET requests.
/// </summary>
internal static class BrowserRequest
{
    private const string Site = "Sec-Fetch-Site";
    private const string Mode = "Sec-Fetch-Mode";

    // PowerShell and many monitors also begin their User-Agent with "Mozilla/", but name no browser engine.
    private static readonly string[] s_engines = ["Gecko", "AppleWebKit/", "Chrome/", "Trident/"];

    /// <summary>Whether a browser sent the request.</summary>
    public static bool Is(HttpRequest request)
    {
        IHeaderDictionary headers = request.Headers;
        if (headers.ContainsKey(Site))
            return true;
        string agent = headers.UserAgent.ToString();
        bool isMozilla = agent.StartsWith("Mozilla/", StringComparison.Ordinal);
        // Firefox lets a page replace User-Agent, but not remove Accept-Language. Node.js sends that header too, with
        // Sec-Fetch-Mode, which no browser sends without Sec-Fetch-Site.
        bool hasLanguage = headers.AcceptLanguage.Count > 0 && !headers.ContainsKey(Mode);
        // Origin alone proves nothing, because WebSocket libraries send it.
        if (headers.Origin.ToString().Length > 0)
            return isMozilla || hasLanguage;
        // Some health checkers copy all headers of a browser, and these paths reveal no data.
        if (!(isMozilla || hasLanguage) || IsUnder(request, "/health", "/livez", "/readyz"))
            return false;
        if (isMozilla && s_engines.Any(engine => agent.Contains(engine, StringComparison.Ordinal)))
            return true;
        // A browser omits Origin only from a read, and offers Brotli only where it sends Sec-Fetch-Site. Clients of the
        // gateway read /version, and some of their HTTP libraries have a browser's other headers.
        return hasLanguage && IsRead(request) && !IsUnder(request, "/version")
            && headers.AcceptEncoding.ToString() is { Length: > 0 } encodings
            && !encodings.Contains("br", StringComparison.Ordinal);
    }

    /// <summary>
    /// Returns the origin of the page that caused the request, or null if that is the requested origin or no page did.
    /// A page that hides its origin has the origin <c>null</c>, as in the Origin header.
    /// </summary>
    public static string? OtherOrigin(HttpRequest request)
    {
        IHeaderDictionary headers = request.Headers;
        string site = headers[Site].ToString(), origin = headers.Origin.ToString();
        // A proxy may have changed the Host header, but a page cannot set Sec-Fetch-Site.
        if (site == "same-origin")
            return null;
        if (origin.Length == 0 && Uri.TryCreate(headers.Referer.ToString(), UriKind.Absolute, out Uri? page))
            origin = $"{page.Scheme}://{page.Authority}";
        if (origin.Length == 0)
            return site is "" or "none" ? null : "null";
        return IsAt(request, origin, "https") || (!request.IsHttps && IsAt(request, origin, "http")) ? null : origin;
    }

    /// <summary>Whether an origin consists of the scheme and the request's host.</summary>
    public static bool IsAt(HttpRequest request, string origin, string scheme) =>
        origin.Equals($"{scheme}://{request.Headers.Host}", StringComparison.OrdinalIgnoreCase);

    /// <summary>Whether the request follows a link, in which case the linking page cannot read the response.</summary>
    public static bool FollowsLink(HttpRequest request)
    {
        IHeaderDictionary headers = request.Headers;
        return IsRead(request) && headers.Origin.Count == 0 && (headers.ContainsKey(Site)
            ? headers[Mode] == "navigate" && headers["Sec-Fetch-Dest"].ToString() is "document" or ""
            : headers.Accept.ToString().Contains("text/html", StringComparison.OrdinalIgnoreCase));
    }

    /// <summary>Whether the method is GET or HEAD.</summary>
    public static bool IsRead(HttpRequest request) =>
        HttpMethods.IsGet(request.Method) || HttpMethods.IsHead(request.Method);

    /// <summary>Whether the request is for one of the paths, or for one below it.</summary>
    public static bool IsUnder(HttpRequest request, params ReadOnlySpan<string> paths)
    {
        foreach (string path in paths)
        {
            if (request.Path.StartsWithSegments(path, StringComparison.Ordinal))
                return true;
        }
        return false;
    }
}
