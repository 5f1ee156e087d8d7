using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Platform;

namespace EtcdNet.Tls;

/// <summary>
/// Checks a connection's remote address against the SANs of its certificate, by etcd's rules. A certificate without
/// SANs is valid from any address. Otherwise the address must be an IP SAN or belong to one of the DNS SANs.
/// </summary>
internal static class CallerAddress
{
    /// <summary>
    /// Returns null if the certificate is valid for the remote address, and otherwise the reason to reject it. DNS
    /// lookups through the resolver are its only network access.
    /// </summary>
    public static async Task<Refusal?> JudgeAsync(X509Certificate2 certificate, IPAddress remote, IResolver resolver, CancellationToken cancellation)
    {
        IPAddress address = remote.IsIPv4MappedToIPv6 ? remote.MapToIPv4() : remote;
        IPAddress[] addresses = CertificateNames.Addresses(certificate);
        string[] hosts = CertificateNames.Hosts(certificate);
        if ((addresses.Length == 0 && hosts.Length == 0) || addresses.Contains(address))
            return null;
        if (hosts.Length == 0)
            return new Refusal($"x509: certificate is valid for {string.Join(", ", addresses.AsEnumerable())}, not {address}", certificate);
        return await IsAmongAsync(hosts, address, resolver, cancellation).ConfigureAwait(false)
            ? null
            : new Refusal($"tls: \"{address}\" does not match any of DNSNames [{string.Join(' ', hosts.Select(static host => $"\"{host}\""))}]", certificate);
    }

    private static async Task<bool> IsAmongAsync(string[] hosts, IPAddress address, IResolver resolver, CancellationToken cancellation)
    {
        string[] wildcards = [.. hosts.Where(static host => host.StartsWith("*.", StringComparison.Ordinal)).Select(static host => host[1..])];
        string[] names = [.. hosts.Where(static host => !host.StartsWith("*.", StringComparison.Ordinal))];
        foreach (string known in await resolver.NamesAsync(address, cancellation).ConfigureAwait(false))
        {
            string name = known.TrimEnd('.');
            if (names.Contains(name) || wildcards.Any(wildcard => name.EndsWith(wildcard, StringComparison.Ordinal)))
                return true;
        }
        foreach (string name in names)
        {
            if ((await resolver.AddressesAsync(name, cancellation).ConfigureAwait(false)).Contains(address))
                return true;
        }
        return false;
    }
}

/// <summary>Performs forward and reverse DNS lookups. A failed lookup returns an empty array.</summary>
internal interface IResolver
{
    Task<string[]> NamesAsync(IPAddress address, CancellationToken cancellation);

    Task<IPAddress[]> AddressesAsync(string name, CancellationToken cancellation);
}

/// <summary>The operating system's resolver.</summary>
internal sealed class SystemResolver : IResolver
{
    public async Task<string[]> NamesAsync(IPAddress address, CancellationToken cancellation)
    {
        try
        {
            string[] names = await HostNames.OfAsync(address, cancellation).ConfigureAwait(false);
            if (names.Length > 0)
                return names;
            // Fall back to the other name sources that the system has configured.
            IPHostEntry entry = await Dns.GetHostEntryAsync(address.ToString(), cancellation).ConfigureAwait(false);
            return [entry.HostName, .. entry.Aliases];
        }
        catch (Exception error)
            when (error is SocketException or FormatException or IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }

    public async Task<IPAddress[]> AddressesAsync(string name, CancellationToken cancellation)
    {
        try
        {
            return await Dns.GetHostAddressesAsync(name, cancellation).ConfigureAwait(false);
        }
        catch (Exception error) when (error is SocketException or ArgumentException)
        {
            return [];
        }
    }
}
