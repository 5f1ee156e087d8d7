using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;

namespace EtcdNet.Platform;

/// <summary>
/// The settings of resolv.conf(5), with the defaults of Go's resolver. DnsClient does not apply search domains or
/// options by itself.
/// </summary>
internal sealed record ResolverConfiguration
{
    private const string FilePath = "/etc/resolv.conf";
    private const int Port = 53;
    private const int ServersMax = 3;

    /// <summary>The name servers, in the order in which they are tried.</summary>
    public IReadOnlyList<IPEndPoint> Servers { get; init; } =
        [new(IPAddress.Loopback, Port), new(IPAddress.IPv6Loopback, Port)];

    /// <summary>The search domains, without the trailing dot.</summary>
    public IReadOnlyList<string> Search { get; init; } = [];

    /// <summary>A name with at least this many dots is tried as given before the search domains are appended.</summary>
    public int Dots { get; init; } = 1;

    /// <summary>The time that a server has to respond to one query.</summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>How many times each server is tried.</summary>
    public int Attempts { get; init; } = 2;

    /// <summary>Whether queries use TCP from the start, and not only after a truncated response.</summary>
    public bool UsesTcp { get; init; }

    /// <summary>Reads the system's settings. Missing or unreadable settings give the defaults.</summary>
    public static ResolverConfiguration Read()
    {
        try
        {
            return Parse(OperatingSystem.IsWindows() ? AdapterLines() : File.ReadLines(FilePath), Dns.GetHostName());
        }
        catch (Exception error)
            when (error is IOException or UnauthorizedAccessException or NetworkInformationException)
        {
            return Parse([], Dns.GetHostName());
        }
    }

    /// <summary>Parses the lines of a file and ignores unknown or invalid settings.</summary>
    /// <param name="lines">The lines.</param>
    /// <param name="hostName">The name of this machine; its domain is the default search domain.</param>
    public static ResolverConfiguration Parse(IEnumerable<string> lines, string hostName)
    {
        var result = new ResolverConfiguration();
        var servers = new List<IPEndPoint>();
        string[] search = hostName.Split('.', 2)[1..];
        foreach (string line in lines)
        {
            switch (line.Split('#', ';')[0].Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries))
            {
                case ["nameserver", var text, ..] when IPAddress.TryParse(text, out IPAddress? address):
                    servers.Add(new IPEndPoint(Reachable(address), Port));
                    break;
                case ["domain", var domain, ..]:
                    search = [domain];
                    break;
                case ["search", _, ..] fields:
                    search = fields[1..];
                    break;
                case ["options", .. var options]:
                    result = options.Aggregate(result, WithOption);
                    break;
            }
        }
        return result with
        {
            Servers = servers.Count > 0 ? [.. servers.Take(ServersMax)] : result.Servers,
            Search = [.. search.Select(static name => name.TrimEnd('.')).Where(static name => name.Length > 0)],
        };
    }

    /// <summary>The settings of Windows' active network adapters, in the format of resolv.conf.</summary>
    private static string[] AdapterLines()
    {
        IPInterfaceProperties[] adapters =
        [
            .. NetworkInterface.GetAllNetworkInterfaces()
                .Where(static adapter => adapter.OperationalStatus == OperationalStatus.Up)
                .Select(static adapter => adapter.GetIPProperties()),
        ];
        // Windows lists the site-local placeholders fec0:0:0:ffff::1 to ::3 for adapters without a name server.
        IEnumerable<IPAddress> servers = adapters.SelectMany(static adapter => adapter.DnsAddresses)
            .Where(static server => !server.IsIPv6SiteLocal).Distinct();
        IEnumerable<string> domains = adapters.Select(static adapter => adapter.DnsSuffix).Distinct();
        return [.. servers.Select(static server => $"nameserver {server}"), $"search {string.Join(' ', domains)}"];
    }

    /// <summary>The absolute names to query for <paramref name="name"/>, in order.</summary>
    public IEnumerable<string> Candidates(string name)
    {
        if (name.EndsWith('.'))
            return [name];
        IEnumerable<string> searched = Search.Select(domain => $"{name}.{domain}.");
        return name.AsSpan().Count('.') >= Dots ? searched.Prepend($"{name}.") : searched.Append($"{name}.");
    }

    /// <summary>The unspecified address means this machine, but DnsClient rejects it.</summary>
    private static IPAddress Reachable(IPAddress address) => address.Equals(IPAddress.Any) ? IPAddress.Loopback
        : address.Equals(IPAddress.IPv6Any) ? IPAddress.IPv6Loopback
        : address;

    /// <summary>Applies one option. The upper limits are the ones that resolv.conf(5) documents.</summary>
    private static ResolverConfiguration WithOption(ResolverConfiguration current, string option)
    {
        if (option is "use-vc" or "usevc" or "tcp")
            return current with { UsesTcp = true };
        if (option.Split(':') is not [var name, var text]
            || !int.TryParse(text, CultureInfo.InvariantCulture, out int value))
            return current;
        return name switch
        {
            "ndots" => current with { Dots = Math.Clamp(value, 0, 15) },
            "timeout" => current with { Timeout = TimeSpan.FromSeconds(Math.Clamp(value, 1, 30)) },
            "attempts" => current with { Attempts = Math.Clamp(value, 1, 5) },
            _ => current,
        };
    }
}
