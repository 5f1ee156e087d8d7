using System.Net;
using System.Text.RegularExpressions;
using EtcdNet.Configuration;

namespace EtcdNet.Cli.Setup;

/// <summary>A member's name and hosts. The first host is that of its URLs; its certificates cover all.</summary>
internal sealed record MemberAddress(string Name, IReadOnlyList<string> Hosts)
{
    /// <summary>The host as a URL contains it.</summary>
    public string UrlHost => Hosts[0].Contains(':', StringComparison.Ordinal) ? $"[{Hosts[0]}]" : Hosts[0];

    /// <summary>The host to listen on, which cannot be a DNS name.</summary>
    public string ListenHost => Hosts[0] == "localhost" || IPAddress.IsValid(Hosts[0]) ? UrlHost : "0.0.0.0";

    /// <summary>The hosts of the member's certificates.</summary>
    public string[] CertificateHosts => [.. Hosts, "localhost", "127.0.0.1"];

    /// <summary>Parses <c>NAME=HOST[,HOST...]</c>.</summary>
    public static MemberAddress Parse(string text) => text.Split('=') is [var name, var hosts]
        ? new(CheckName(name), [.. hosts.Split(',').Select(static (host, i) => ParseHost(host, isDialed: i == 0))])
        : throw Invalid($"\"{text}\" is not NAME=HOST. Separate the members with spaces: a=10.0.0.1 b=10.0.0.2 ...");

    /// <summary>Returns the name of a member or client if it is usable as a folder name and a common name.</summary>
    public static string CheckName(string name) => ValidName.IsMatch(name) ? name : throw Invalid(
        $"invalid name \"{name}\": use up to 64 ASCII letters, digits and . _ @ -, and start with a letter or digit");

    private static string ParseHost(string text, bool isDialed)
    {
        string host = (text is ['[', .. var inner, ']'] ? inner : text.TrimEnd('.')).ToLowerInvariant();
        if (DnsName.IsMatch(!isDialed && host is ['*', '.', .. var domain] ? domain : host))
            return host;
        // The parser also accepts ports, zones, octal numbers and short forms such as 10.1.
        if (!IPAddress.TryParse(host, out IPAddress? address) || host.AsSpan().ContainsAny('[', '%')
            || (!host.Contains(':', StringComparison.Ordinal) && address.ToString() != host))
            throw Invalid($"invalid host \"{text}\": use an IP address or an ASCII DNS name, without scheme or port");
        return isDialed && (address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any))
            ? throw Invalid($"invalid host \"{text}\": use an address at which other hosts reach the member")
            : address.ToString();
    }

    private static ConfigurationException Invalid(string message) => new(message, exitCode: 2);

    private static Regex ValidName => field ??= new(@"\A[A-Za-z0-9][A-Za-z0-9._@-]{0,63}\z");

    private static Regex DnsName => field ??= new(
        @"\A(?=.{1,253}\z)(?![0-9.]+\z)(?:(?!-)[a-z0-9_-]{1,63}(?<!-)(?:\.|\z))+\z");
}
