using System.Buffers;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace EtcdNet.Protocol;

/// <summary>
/// A listen or advertise URL: <c>http</c> or <c>https</c> with a host and port, or <c>unix</c> or <c>unixs</c>. Members
/// and clients compare URLs as strings, and member IDs are derived from them, so the string must match etcd's exactly
/// (<see cref="Uri"/> would append a slash).
/// </summary>
/// <param name="Text">
/// The URL as given, with the scheme in lower case and with spaces and non-ASCII characters escaped.
/// </param>
/// <param name="Scheme">http, https, unix or unixs.</param>
/// <param name="Host">
/// The host without brackets; may be empty. For a Unix socket, the part before the first slash.
/// </param>
/// <param name="Port">0 to 65535, or -1 for a Unix socket.</param>
public sealed record EtcdUrl(string Text, string Scheme, string Host, int Port)
{
    /// <summary>The maximum length of a Unix socket path in bytes.</summary>
    public const int UnixPathBytesMax = 107;

    /// <summary>The ASCII characters that Go accepts in a host. <c>%</c> introduces an escaped byte.</summary>
    private static readonly SearchValues<char> s_hostCharacters =
        SearchValues.Create("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.~!$&'()*+,;=:[]<>\"%");

    /// <summary>True for https and unixs.</summary>
    public bool IsTls => Scheme is "https" or "unixs";

    /// <summary>True for unix and unixs.</summary>
    public bool IsUnix => Scheme is "unix" or "unixs";

    /// <summary>The socket path of a Unix URL: its host and path, without the query.</summary>
    public string UnixPath { get; private init; } = "";

    /// <summary>
    /// Whether the socket path has a length that the OS accepts: 1 to <see cref="UnixPathBytesMax"/> bytes.
    /// </summary>
    public bool HasUsablePath => Encoding.UTF8.GetByteCount(UnixPath) is > 0 and <= UnixPathBytesMax;

    /// <summary>
    /// The host as an IP address, or null for a host name. As in Go, <c>127.1</c> and addresses with a zone count as
    /// names.
    /// </summary>
    public IPAddress? Address =>
        !IsUnix && IPAddress.TryParse(Host, out IPAddress? address)
        && (address.AddressFamily == AddressFamily.InterNetwork ? address.ToString() == Host : !Host.Contains('%', StringComparison.Ordinal))
            ? address : null;

    /// <summary>Whether only this machine can connect: a Unix socket, localhost or a loopback address.</summary>
    public bool IsLocal =>
        IsUnix || Host == "localhost" || (IPAddress.TryParse(Host, out IPAddress? host) && IPAddress.IsLoopback(host));

    /// <inheritdoc/>
    public override string ToString() => Text;

    /// <summary>
    /// Parses a comma-separated list of URLs. As in etcd, the result is sorted and has no duplicates.
    /// </summary>
    /// <param name="text">URLs separated by commas, blanks around them allowed.</param>
    /// <param name="urls">The URLs, when there is no error.</param>
    /// <returns>etcd's error text, or null.</returns>
    public static string? TryParseList(string text, out IReadOnlyList<EtcdUrl> urls) => TryParseList(text.Split(','), out urls);

    /// <summary>
    /// Parses one URL per string into a sorted list without duplicates. Returns an error message or null. An empty list
    /// is an error.
    /// </summary>
    public static string? TryParseList(IReadOnlyCollection<string> texts, out IReadOnlyList<EtcdUrl> urls)
    {
        var error = TryParseAll(texts, out var all);
        urls = [.. all.Distinct()];
        return error;
    }

    /// <summary>
    /// Parses one URL per string into a sorted list, keeping duplicates. Returns an error message or null.
    /// </summary>
    public static string? TryParseAll(IReadOnlyCollection<string> texts, out IReadOnlyList<EtcdUrl> urls)
    {
        var found = new List<EtcdUrl>();
        urls = found;
        if (texts.Count == 0) return "no valid URLs given";
        if (FindUser(texts) is { } user) return user;
        foreach (var part in texts)
        {
            if (TryParse(part.Trim(), out var url) is { } error) return error;
            found.Add(url!);
        }
        found.Sort((a, b) => string.CompareOrdinal(a.Text, b.Text));
        return null;
    }

    /// <summary>
    /// Returns an error if the items of a list contain credentials, or null. Check this first: a password may contain
    /// slashes and commas, and no other error may quote a part of it.
    /// </summary>
    public static string? FindUser(IEnumerable<string> texts)
    {
        string? text = texts.Select(static item => item.Trim()).LastOrDefault(static item =>
            item.Contains('@') && item.Split(":/")[0].ToLowerInvariant() is not ("unix" or "unixs"));
        if (text is null)
            return null;
        string scheme = text.Split("://") is [var name, _, ..] && name.All(char.IsAsciiLetter) ? name + "://" : "";
        return $"URL must not contain a user: {scheme}***{text[text.LastIndexOf('@')..]}";
    }

    private static string? TryParse(string text, out EtcdUrl? url)
    {
        url = null;
        var colon = text.IndexOf(':');
        var scheme = colon < 0 ? "" : text[..colon].ToLowerInvariant();
        var rest = text[(colon + 1)..];
        // A unix socket may have a single slash: unix:/run/etcd.sock.
        var isUnix = scheme is "unix" or "unixs" && rest.StartsWith('/');
        if (!isUnix && (scheme is not ("http" or "https") || !rest.StartsWith("//", StringComparison.Ordinal)))
            return $"URL scheme must be http, https, unix, or unixs: {text}";
        var canonical = $"{scheme}:{Escape(rest)}";
        return isUnix ? TryParseUnix(text, canonical, scheme, rest, out url) : TryParseTcp(text, canonical, scheme, rest[2..], out url);
    }

    private static string? TryParseUnix(string text, string canonical, string scheme, string rest, out EtcdUrl? url)
    {
        var path = (rest.StartsWith("//", StringComparison.Ordinal) ? rest[2..] : rest).Split('?', '#')[0];
        url = new EtcdUrl(canonical, scheme, path.Split('/')[0], -1) { UnixPath = Uri.UnescapeDataString(path) };
        return url.UnixPath.Contains('\0', StringComparison.Ordinal) ? $"parse \"{text}\": invalid character in the path of a socket" : null;
    }

    private static string? TryParseTcp(string text, string canonical, string scheme, string rest, out EtcdUrl? url)
    {
        url = null;
        var end = rest.IndexOfAny(['/', '?', '#']);
        var authority = end < 0 ? rest : rest[..end];
        if (TrySplitHostPort(text, authority, out var host, out var port) is { } error) return error;
        if (end >= 0 && rest[end..] == "/") return $"URL must not contain a path: {text} (write {text[..^1]})";
        if (end >= 0) return $"URL must not contain a {(rest[end] == '/' ? "path" : "query")}: {text}";
        url = new EtcdUrl(canonical, scheme, host, port);
        return null;
    }

    private static string? TrySplitHostPort(string text, string authority, out string host, out int port)
    {
        host = "";
        port = -1;
        var noPort = $"URL address does not have the form \"host:port\": {text}";
        var close = authority.LastIndexOf(']');
        if (authority.StartsWith('[') && close < 0) return $"parse \"{text}\": missing ']' in host";
        var bad = authority.AsSpan().IndexOfAnyExcept(s_hostCharacters);
        if (bad >= 0 && authority[bad] < 0x80) return $"parse \"{text}\": invalid character \"{authority[bad]}\" in host name";
        var colon = authority.LastIndexOf(':');
        if (colon <= close) return noPort;
        if (authority.IndexOf(':') < colon && !authority.StartsWith('[')) return WithoutBrackets(text, authority, colon);
        var portText = authority[(colon + 1)..];
        if (portText.Length == 0 || !portText.All(char.IsAsciiDigit))
            return $"parse \"{text}\": invalid port \":{portText}\" after host";
        if (!int.TryParse(portText, out port) || port > 65535) return $"parse \"{text}\": port out of range \":{portText}\"";
        host = authority[..colon];
        return host.StartsWith('[') ? TryUnwrap(text, ref host) : null;
    }

    private static string WithoutBrackets(string text, string authority, int colon)
    {
        var refusal = $"parse \"{text}\": invalid port \"{authority[authority.IndexOf(':')..]}\" after host";
        var address = authority[..colon];
        return IsIPv6(address) ? $"{refusal}; an IPv6 address needs brackets: [{address}]{authority[colon..]}" : refusal;
    }

    private static string? TryUnwrap(string text, ref string host)
    {
        // In a URL, the percent sign that precedes an IPv6 zone is escaped as %25.
        host = host[1..^1].Replace("%25", "%", StringComparison.Ordinal);
        return IsIPv6(host.Split('%')[0])
            ? null
            : $"parse \"{text}\": invalid host: only an IPv6 address may be in brackets";
    }

    private static bool IsIPv6(string text) => IPAddress.TryParse(text, out var address) && address.AddressFamily == AddressFamily.InterNetworkV6;

    private static string Escape(string text) =>
        text.All(static letter => letter is > ' ' and < '\x7f')
            ? text
            : string.Concat(Encoding.UTF8.GetBytes(text).Select(static part => part is > (byte)' ' and < 0x7f ? $"{(char)part}" : $"%{part:X2}"));
}
