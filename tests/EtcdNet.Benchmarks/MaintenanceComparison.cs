using System.Globalization;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Benchmarks;

/// <summary>
/// Measures the latency of 2,000 puts per second during compaction, hashing, backup and defragmentation.
/// Machine stalls (<see cref="StallMeter"/>) are reported separately. Arguments: [keys, 1000000] [etcdnet: skip etcd].
/// </summary>
internal static class MaintenanceComparison
{
    private const int ValueBytes = 256;
    private const int Connections = 8;
    private const int PutsPerSecond = 2000;
    private static readonly TimeSpan _quiet = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan _callLimit = TimeSpan.FromMinutes(5);

    /// <summary>Measures a real etcd and EtcdNet one after the other and prints a table.</summary>
    public static async Task RunAsync(string[] args)
    {
        int keys = args.Length > 0 ? int.Parse(args[0], CultureInfo.InvariantCulture) : 1_000_000;
        Console.WriteLine($"{keys:N0} keys of {ValueBytes} B, {PutsPerSecond:N0} puts/s");
        Console.WriteLine($"{"",-14} {"while",-18} {"took, s",8} {"p50, ms",8} {"p99.9",8} {"longest gap",12} | {"machine stood",13} {"p99.9 without",13} {"gap without",12}");
        foreach (ServerTarget target in args is [_, "etcdnet"] ? [ServerTarget.EtcdNet] : new[] { ServerTarget.Oracle, ServerTarget.EtcdNet })
            await MeasureAsync(target, keys);
    }

    private static async Task MeasureAsync(ServerTarget target, int keys)
    {
        await using ServerProcess server = await ServerProcess.StartAsync(target, null, "--quota-backend-bytes", "17179869184");
        using var client = new EtcdClient(server.ClientUrl);
        using var files = new TempDirectory();
        using var machine = new StallMeter(files.At("stalls"));
        var filler = new Filler(client);
        await filler.PutAsync(keys, ValueBytes, static i => i);
        await WhileAsync("(warm)", static () => ListenAsync(_quiet / 4));
        await WhileAsync("nothing else", static () => ListenAsync(_quiet));
        // Give half of the keys an old version for the compaction to remove.
        await filler.PutAsync(keys / 2, ValueBytes, static i => i * 2);
        long revision = (await client.StatusAsync()).Answer.Header.Revision;
        await WhileAsync("compaction", () => CallAsync(client, "KV/Compact", new CompactionRequest { Revision = revision, Physical = true }));
        await WhileAsync("after compaction", static () => ListenAsync(_quiet));
        await WhileAsync("hash", () => CallAsync(client, "Maintenance/Hash", new HashRequest()));
        await WhileAsync("backup", () => SaveAsync(server));
        await WhileAsync("defragmentation", () => CallAsync(client, "Maintenance/Defragment", new DefragmentRequest()));

        async Task WhileAsync(string name, Func<Task> work)
        {
            await using var load = new PutLoad(server, files, Connections, PutsPerSecond);
            await load.BeginAsync();
            (long began, long ended) = (PutLoad.Now, 0);
            await work();
            ended = PutLoad.Now;
            (PutWaits all, PutWaits own) = await load.EndAsync(began, ended, machine);
            Console.WriteLine(string.Create(
                CultureInfo.InvariantCulture,
                $"{target.Name,-14} {name,-18} {(ended - began) / 1e6,8:0.0} {all.P50,8:0.00} {all.P999,8:0.00} {all.Gap,12:0.0} | " +
                $"{machine.Within(began, ended) / 1e3,13:0} {own.P999,13:0.00} {own.Gap,12:0.0}"));
        }
    }

    /// <summary>Waits while only the put load runs.</summary>
    private static async Task ListenAsync(TimeSpan length)
    {
        await SimulatedDelay.PassAsync(length);
    }

    /// <summary>Calls a method that can take minutes.</summary>
    public static async Task CallAsync(EtcdClient client, string method, IMessage request)
    {
        GrpcReply<byte[]> reply = await client.Grpc.CallBytesAsync($"/etcdserverpb.{method}", GrpcFrames.Encode(request), callLimit: _callLimit);
        if (reply.Status != GrpcStatus.OK)
            throw new InvalidOperationException(reply.Message);
    }

    /// <summary>
    /// Saves a snapshot to memory at low CPU priority. This approximates a remote client, which uses neither the
    /// server's disk nor its CPUs.
    /// </summary>
    private static async Task SaveAsync(ServerProcess server)
    {
        string file = $"/dev/shm/etcdnet-{Environment.ProcessId}.db";
        string tool = Path.Combine(Path.GetDirectoryName(ServerTarget.Oracle.Binary)!, "etcdctl");
        CommandResult saved = await Command.RunAsync("nice", ["-n", "19", tool, "--endpoints", server.Endpoint, "snapshot", "save", file], limit: TimeSpan.FromMinutes(5));
        if (saved.ExitCode != 0)
            throw new InvalidOperationException(saved.Error);
        File.Delete(file);
    }
}
