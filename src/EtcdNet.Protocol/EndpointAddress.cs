using System.Text;

namespace EtcdNet.Protocol;

/// <summary>Converts etcd endpoints to addresses for an HTTP client.</summary>
public static class EndpointAddress
{
    /// <summary>Adds a missing scheme to an endpoint, as etcd's clients do. With TLS, unix becomes unixs.</summary>
    public static string Complete(string text, bool isTls)
    {
        string url = text.TrimEnd('/');
        // Match "unix:/" instead of "unix://", because a Unix socket URL may have a single slash after its scheme.
        if (url.StartsWith("unix:/", StringComparison.OrdinalIgnoreCase))
            return isTls ? $"unixs{url["unix".Length..]}" : url;
        return url.Contains("://", StringComparison.Ordinal)
            || url.StartsWith("unixs:/", StringComparison.OrdinalIgnoreCase)
            ? url
            : $"{(isTls ? "https" : "http")}://{url}";
    }

    /// <summary>Parses an endpoint, whose scheme may be missing. Returns an error message or null.</summary>
    public static string? TryParse(string text, bool isTls, out EtcdUrl url)
    {
        string? error = EtcdUrl.TryParseList([Complete(text, isTls)], out IReadOnlyList<EtcdUrl> parsed);
        url = error is null ? parsed[0] : null!;
        return error ?? (Of(url) is null ? $"invalid host in {text}" : null);
    }

    /// <summary>
    /// Returns the endpoint's HTTP or HTTPS address, or null if the host name is invalid. For a Unix socket, the host
    /// is the socket's file name if that is a valid ASCII host name, and otherwise <c>localhost</c>.
    /// </summary>
    public static Uri? Of(EtcdUrl endpoint)
    {
        string host = endpoint.IsUnix
            ? Path.GetFileName(endpoint.UnixPath).Split(':')[0]
            : endpoint.Text[(endpoint.Text.IndexOf("://", StringComparison.Ordinal) + 3)..];
        if (endpoint.IsUnix && (Uri.CheckHostName(host) == UriHostNameType.Unknown || !Ascii.IsValid(host)))
            host = "localhost";
        // As in Go, an endpoint without a host is on this machine.
        if (host.StartsWith(':'))
            host = "localhost" + host;
        // Decode the host, because the endpoint's text has its non-ASCII characters percent-encoded.
        if (!host.StartsWith('['))
            host = Uri.UnescapeDataString(host);
        string scheme = endpoint.IsTls ? "https" : "http";
        return Uri.TryCreate($"{scheme}://{host}", UriKind.Absolute, out Uri? address) ? address : null;
    }
}
