using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;

namespace EtcdNet.Platform;

/// <summary>The search list of resolv.conf(5), which <see cref="DnsResolver"/> does not apply.</summary>
/// <param name="Domains">The domains, without the trailing dot.</param>
/// <param name="Dots">A name with at least this many dots is tried as given before the domains are appended.</param>
internal sealed record SearchDomains(IReadOnlyList<string> Domains, int Dots = 1)
{
    /// <summary>Reads the system's settings. Missing or unreadable settings give the defaults.</summary>
    public static SearchDomains Read()
    {
        try
        {
            return Parse(
                OperatingSystem.IsWindows() ? [$"search {AdapterDomains()}"] : File.ReadLines("/etc/resolv.conf"),
                Dns.GetHostName());
        }
        catch (Exception error)
            when (error is IOException or UnauthorizedAccessException or NetworkInformationException)
        {
            return Parse([], Dns.GetHostName());
        }
    }

    /// <summary>Parses the lines of a file and ignores other or invalid settings.</summary>
    /// <param name="lines">The lines.</param>
    /// <param name="hostName">The name of this machine; its domain is the default search domain.</param>
    public static SearchDomains Parse(IEnumerable<string> lines, string hostName)
    {
        (string[] domains, int dots) = (hostName.Split('.', 2)[1..], 1);
        foreach (string line in lines)
        {
            string[] fields = line.Split('#', ';')[0].Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);
            if (fields is ["search" or "domain", _, ..])
                domains = fields[1..];
            foreach (string option in fields is ["options", ..] ? fields : [])
            {
                if (option.Split(':') is ["ndots", var text]
                    && int.TryParse(text, CultureInfo.InvariantCulture, out int value))
                    dots = value;
            }
        }
        return new([.. domains.Select(static name => name.TrimEnd('.')).Where(static name => name.Length > 0)], dots);
    }

    /// <summary>The absolute names to query for <paramref name="name"/>, in order.</summary>
    public IEnumerable<string> Candidates(string name)
    {
        if (name.EndsWith('.'))
            return [name];
        IEnumerable<string> searched = Domains.Select(domain => $"{name}.{domain}.");
        return name.AsSpan().Count('.') >= Dots ? searched.Prepend($"{name}.") : searched.Append($"{name}.");
    }

    private static string AdapterDomains() => string.Join(' ', NetworkInterface.GetAllNetworkInterfaces()
        .Where(static adapter => adapter.OperationalStatus == OperationalStatus.Up)
        .Select(static adapter => adapter.GetIPProperties().DnsSuffix).Distinct());
}
