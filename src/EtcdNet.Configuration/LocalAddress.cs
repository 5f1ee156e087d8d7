using System.Net;

namespace EtcdNet.Configuration;

/// <summary>Selects the source address of peer connections (feature gate SetMemberLocalAddr).</summary>
public static class LocalAddress
{
    /// <summary>
    /// Returns the first address in <paramref name="advertised"/> that is neither loopback nor unspecified, or null. As
    /// in etcd, host names are skipped, not resolved.
    /// </summary>
    public static IPAddress? Choose(IEnumerable<EtcdUrl> advertised) =>
        advertised.Select(static url => url.Address is { IsIPv4MappedToIPv6: true } mapped ? mapped.MapToIPv4() : url.Address).FirstOrDefault(static address => address is not null && IsSuitable(address));

    private static bool IsSuitable(IPAddress address) =>
        !IPAddress.IsLoopback(address) && !address.Equals(IPAddress.Any) && !address.Equals(IPAddress.IPv6Any);
}
