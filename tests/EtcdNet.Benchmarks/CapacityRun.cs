using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks;

/// <summary>
/// Fills a member that has a container's memory limit with 20-byte keys until it raises the NOSPACE alarm, and checks
/// that it can restart with them. Arguments: [the limit in MiB, 256].
/// </summary>
internal static class CapacityRun
{
    private const int KeysMax = 100_000_000, ValueBytes = 256;

    /// <returns>The exit code: 1 if the restart changed the number of keys.</returns>
    public static async Task<int> RunAsync(string[] args)
    {
        long limit = (args is [var text, ..] ? long.Parse(text) : 256) << 20;
        using MemoryCgroup? cgroup = MemoryCgroup.TryCreate(limit);
        var heapLimit = new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = $"{limit / 4 * 3:X}" };
        ServerPlace place = ServerPlace.OnLoopback("default");
        place = cgroup is null ? place with { Environment = heapLimit } : place with { Launcher = cgroup.Launcher };
        Console.WriteLine($"{limit >> 20} MiB, {(cgroup is null ? "only its heap limit: no cgroup" : "in a cgroup")}");
        await using var server =
            ServerProcess.Create(ServerTarget.EtcdNet, place, null, "--quota-backend-bytes", "1099511627776");
        await server.StartAsync();
        try
        {
            using var client = new EtcdClient(server.ClientUrl);
            await new Filler(client).PutAsync(KeysMax, ValueBytes, static i => i);
        }
        catch (GrpcCallException error) when (error.StatusText.EndsWith("database space exceeded"))
        {
            // The log says which limit was reached.
            Console.WriteLine(server.Log.Split('\n').FirstOrDefault(static line => line.Contains("space exceeded:")));
        }

        long keys = await CountAsync(server, "after filling");
        await server.KillAsync();
        await server.StartAsync();
        return await CountAsync(server, "after SIGKILL and a restart") == keys ? 0 : 1;
    }

    private static async Task<long> CountAsync(ServerProcess server, string step)
    {
        using var client = new EtcdClient(server.ClientUrl);
        var all = new RangeRequest { Key = Filler.Prefix, RangeEnd = Filler.PrefixEnd, CountOnly = true };
        long keys = (await client.RangeAsync(all)).Answer.Count;
        Console.WriteLine($"{step}: {keys:N0} keys, RSS {ProcessMeter.ResidentMebibytes(server.Id):0} MiB (anonymous "
            + $"{ProcessMeter.PrivateMebibytes(server.Id):0}), peak RSS {ProcessMeter.PeakMebibytes(server.Id):0} MiB");
        return keys;
    }
}
