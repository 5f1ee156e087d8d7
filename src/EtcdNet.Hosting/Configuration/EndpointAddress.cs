using System.Text;

namespace EtcdNet.Hosting.Configuration;

/// <summary>Converts etcd endpoints to addresses for an HTTP client.</summary>
internal static class EndpointAddress
{
    /// <summary>
    /// Returns the address, or null if the host name is invalid. For a Unix socket, the host is the name of its file if
    /// a certificate could contain that name, and otherwise <c>localhost</c>.
    /// </summary>
    public static Uri? Of(EtcdUrl endpoint)
    {
        string host = endpoint.IsUnix
            ? Path.GetFileName(endpoint.UnixPath).Split(':')[0]
            : endpoint.Text[(endpoint.Text.IndexOf("://", StringComparison.Ordinal) + 3)..];
        if (endpoint.IsUnix && (Uri.CheckHostName(host) == UriHostNameType.Unknown || !Ascii.IsValid(host)))
            host = "localhost";
        // The URL has non-ASCII characters in escaped form.
        if (!host.StartsWith('['))
            host = Uri.UnescapeDataString(host);
        string scheme = endpoint.IsTls ? "https" : "http";
        return Uri.TryCreate($"{scheme}://{host}", UriKind.Absolute, out Uri? address) ? address : null;
    }
}
