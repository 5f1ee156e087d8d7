using System.Text;
using EtcdNet.Core.Membership;
using EtcdNet.Protocol;

namespace EtcdNet.Peer.Transport;

/// <summary>
/// Converts peer URLs for HttpClient, which has no URLs for unix sockets. A socket's path is encoded in the host name,
/// and <see cref="BoundDialer"/> decodes it.
/// </summary>
internal static class PeerUri
{
    // The suffix of a host name that encodes a socket path; no real DNS name has it (RFC 6761). The encoded path is
    // split into labels, because a DNS label has at most 63 characters.
    private const string SocketSuffix = ".socket.invalid";
    private const int LabelLength = 62;

    /// <summary>Parses a peer URL. Returns null if it cannot be dialled.</summary>
    public static Uri? Parse(string url)
    {
        if (EtcdUrl.TryParseList([url], out IReadOnlyList<EtcdUrl> parsed) is null && parsed[0] is { IsUnix: true } socket)
            return socket.HasUsablePath ? OfSocket(socket) : null;
        return OfHost(url);
    }

    /// <summary>Parses a peer URL for a request.</summary>
    /// <exception cref="HttpRequestException">The URL cannot be dialled.</exception>
    public static Uri ParseUsable(string url) => Parse(url) ?? throw new HttpRequestException($"unusable peer URL {url}");

    /// <summary>The path of the socket that a host name stands for; null for any other name.</summary>
    public static string? SocketOf(string host) => host.EndsWith(SocketSuffix, StringComparison.Ordinal)
        ? Encoding.UTF8.GetString(Convert.FromHexString(host[..^SocketSuffix.Length].Replace(".", "", StringComparison.Ordinal))) : null;

    /// <summary>Formats a URL for display, with the socket path decoded.</summary>
    public static string Text(Uri url) => SocketOf(url.Host) is { } path
        ? $"{(url.Scheme == Uri.UriSchemeHttps ? "unixs" : "unix")}://{path}" : url.GetLeftPart(UriPartial.Authority);

    private static Uri? OfHost(string url)
    {
        // Member URLs percent-encode non-ASCII characters, which Uri does not accept in a host name.
        string text = url.Contains('[', StringComparison.Ordinal) ? url : Uri.UnescapeDataString(url);
        if (!Uri.TryCreate(text, UriKind.Absolute, out Uri? uri) || uri.Scheme is not ("http" or "https"))
            return null;
        try
        {
            // Reject a host that would be mistaken for a socket, even if only in its IDNA form.
            return uri.IdnHost.EndsWith(SocketSuffix, StringComparison.OrdinalIgnoreCase) ? null : uri;
        }
        catch (UriFormatException)
        {
            // The host has no IDNA form.
            return null;
        }
    }

    private static Uri OfSocket(EtcdUrl socket)
    {
        string name = Convert.ToHexStringLower(Encoding.UTF8.GetBytes(socket.UnixPath));
        return new Uri($"{(socket.IsTls ? "https" : "http")}://{string.Join('.', name.Chunk(LabelLength).Select(static part => new string(part)))}{SocketSuffix}");
    }
}
