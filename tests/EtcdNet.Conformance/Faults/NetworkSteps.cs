using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Load;

namespace EtcdNet.Conformance.Faults;

/// <summary>Starts three members in network namespaces, on the wildcard address and under various conditions.</summary>
internal static class NetworkSteps
{
    /// <summary>The time after which <see cref="BehindNatAsync"/> forgets a silent client connection.</summary>
    public const int NatSeconds = 40;

    /// <summary>The members reach each other only over IPv6.</summary>
    public static async Task OverIPv6Async(ProcessCluster cluster)
    {
        await AddIPv6Async(cluster);
        await StartAsync(cluster, static i => $"[{IPv6(i)}]");
    }

    /// <summary>Each name has addresses of both families, and a firewall drops IPv6.</summary>
    public static async Task WithDeadIPv6Async(ProcessCluster cluster)
    {
        await AddIPv6Async(cluster);
        for (int i = 0; i < 3; i++)
        {
            await cluster.Network.RunAsync(
                i, "nft", "add table ip6 f; add chain ip6 f i { type filter hook input priority 0; policy drop; }");
        }
        await StartWithNamesAsync(cluster, i => $"{IPv6(i)} m{i}\n{cluster.Network.AddressOf(i)} m{i}");
    }

    /// <summary>After a restart, each name leads to another member for a few seconds.</summary>
    public static async Task WithSwappedAddressesAsync(ProcessCluster cluster)
    {
        await StartWithNamesAsync(cluster, i => $"{cluster.Network.AddressOf(i)} m{i}");
        await Task.WhenAll(cluster.Members.Select(static member => member.StopAsync()));
        cluster.Network.Name("m1", "m2", "m0");
        await Task.WhenAll(cluster.Members.Select(static member => member.LaunchAsync()));
        await SimulatedDelay.PassAsync(TimeSpan.FromSeconds(6));
        cluster.Network.Name("m0", "m1", "m2");
    }

    /// <summary>A firewall drops all packets of a client connection once it has been silent for too long.</summary>
    public static async Task BehindNatAsync(ProcessCluster cluster)
    {
        for (int i = 0; i < 3; i++)
        {
            await cluster.Network.RunAsync(i, "nft", $$"""
                add table ip n
                add set ip n known { type inet_service; flags dynamic,timeout; timeout {{NatSeconds}}s; }
                add chain ip n i { type filter hook input priority 0; }
                add chain ip n o { type filter hook output priority 0; }
                add rule ip n i tcp dport 2379 tcp flags syn update @known { tcp sport }
                add rule ip n o tcp sport 2379 tcp dport @known update @known { tcp dport } accept
                add rule ip n o tcp sport 2379 drop
                """);
        }
        await StartAsync(cluster, cluster.Network.AddressOf);
    }

    // Resolvers prefer IPv4 to a unique local address, so this uses the prefix for documentation.
    private static string IPv6(int member) => $"2001:db8::{member + 1}";

    private static Task<string[]> AddIPv6Async(ProcessCluster cluster) => Task.WhenAll(Enumerable.Range(0, 3).Select(
        i => cluster.Network.RunAsync(i, "ip", "addr", "add", $"{IPv6(i)}/64", "dev", "eth0", "nodad")));

    private static Task StartWithNamesAsync(ProcessCluster cluster, Func<int, string> hostsOf)
    {
        cluster.Network.SetHosts(Enumerable.Range(0, 3).Select(hostsOf));
        foreach (ClusterMember member in cluster.Members)
            member.Place = cluster.Network.PlaceOf(member.Number, member.Place.Name);
        return StartAsync(cluster, static i => $"m{i}");
    }

    private static Task StartAsync(ProcessCluster cluster, Func<int, string> hostOf)
    {
        string all = string.Join(',', Enumerable.Range(0, 3).Select(i => $"m{i}=http://{hostOf(i)}:2380"));
        foreach (ClusterMember member in cluster.Members)
        {
            member.Place = member.Place with { PeerUrl = $"http://{hostOf(member.Number)}:2380", InitialCluster = all };
            member.Flags.AddRange("--listen-peer-urls=http://0.0.0.0:2380", "--listen-client-urls=http://0.0.0.0:2379");
        }
        return cluster.StartAllAsync();
    }
}
