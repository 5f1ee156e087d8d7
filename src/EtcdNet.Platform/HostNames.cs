using System.Net;
using System.Net.Sockets;

namespace EtcdNet.Platform;

/// <summary>Maps between host names and addresses as Go does: /etc/hosts first, then DNS.</summary>
internal static class HostNames
{
    private static readonly string s_hostsFile = OperatingSystem.IsWindows()
        ? Path.Combine(Environment.SystemDirectory, "drivers", "etc", "hosts")
        : "/etc/hosts";

    /// <summary>The timeout of a PTR query. It is short because a TLS handshake waits for it.</summary>
    private static readonly TimeSpan s_reverseTimeout = TimeSpan.FromSeconds(1);

    private static readonly DnsLookup s_dns = new();

    /// <summary>
    /// All names of an address, without the trailing dot; <see cref="Dns.GetHostEntry(IPAddress)"/> has only the first.
    /// </summary>
    public static async Task<string[]> OfAsync(IPAddress address, CancellationToken cancellation)
    {
        if (InFile(ReadHostsFile(), address) is { Length: > 0 } known)
            return known;
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(s_reverseTimeout);
        try
        {
            return await s_dns.NamesAsync(address, limit.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            return [];
        }
    }

    /// <summary>The addresses of a host, or none. A trailing dot turns off the search domains.</summary>
    public static async Task<IPAddress[]> AddressesAsync(string host, CancellationToken cancellation)
    {
        if (IPAddress.TryParse(host.TrimEnd('.'), out IPAddress? literal))
            return [literal];
        // The C library does not find a name with a trailing dot in the hosts file.
        if (InFile(ReadHostsFile(), host) is { Length: > 0 } known)
            return known;
        try
        {
            return await Dns.GetHostAddressesAsync(host, cancellation).ConfigureAwait(false);
        }
        catch (Exception error) when (error is SocketException or ArgumentException)
        {
            return [];
        }
    }

    /// <summary>The names of an address in the lines of a hosts file.</summary>
    public static string[] InFile(IEnumerable<string> lines, IPAddress address) =>
        [.. from entry in Entries(lines) where entry.Address.Equals(address) select entry.Name];

    /// <summary>The addresses of a host in the lines of a hosts file.</summary>
    public static IPAddress[] InFile(IEnumerable<string> lines, string host) =>
    [
        .. from entry in Entries(lines)
           where entry.Name.Equals(host.TrimEnd('.'), StringComparison.OrdinalIgnoreCase)
           select entry.Address,
    ];

    private static IEnumerable<(IPAddress Address, string Name)> Entries(IEnumerable<string> lines)
    {
        foreach (string line in lines)
        {
            string[] fields = line.Split('#')[0].Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);
            if (fields.Length < 2 || !IPAddress.TryParse(fields[0], out IPAddress? address))
                continue;
            foreach (string name in fields.Skip(1))
                yield return (address, name.TrimEnd('.'));
        }
    }

    private static string[] ReadHostsFile()
    {
        try
        {
            return File.ReadAllLines(s_hostsFile);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }
}
