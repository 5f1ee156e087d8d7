using System.Net;
using System.Net.Sockets;

namespace EtcdNet.Tls.Validation;

/// <summary>Distinguishes IP addresses from DNS names.</summary>
internal static class HostName
{
    /// <summary>
    /// Parses a dotted IPv4 address, or an IPv6 address with or without brackets; null for anything else.
    /// <see cref="IPAddress.TryParse(string, out IPAddress)"/> alone also accepts names such as "1" and "0x7f.1".
    /// </summary>
    public static IPAddress? ParseAddress(string host)
    {
        if (!IPAddress.TryParse(host, out IPAddress? address))
            return null;
        if (address.AddressFamily == AddressFamily.InterNetwork)
            return address.ToString() == host ? address : null;
        // A certificate cannot have a zone, so the zone is dropped.
        return Normalize(new IPAddress(address.GetAddressBytes()));
    }

    /// <summary>Converts an IPv4-mapped IPv6 address to IPv4, because both forms name the same host.</summary>
    public static IPAddress Normalize(IPAddress address) => address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address;
}
