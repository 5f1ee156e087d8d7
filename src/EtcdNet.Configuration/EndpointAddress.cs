using System.Text;

namespace EtcdNet.Configuration;

/// <summary>Converts etcd endpoints to addresses for an HTTP client.</summary>
internal static class EndpointAddress
{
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
