using System.Diagnostics;
using System.Globalization;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Benchmarks;

/// <summary>
/// Measures the Usage RPC with the latency of concurrent puts, and the Browse RPC. Arguments: [keys, 1000000].
/// </summary>
internal static class UsageRun
{
    private const int ValueBytes = 256;
    private const int Rounds = 5;

    /// <summary>Loads the keys and prints one line per scan.</summary>
    public static async Task RunAsync(string[] args)
    {
        int keys = args.Length > 0 ? int.Parse(args[0], CultureInfo.InvariantCulture) : 1_000_000;
        await using ServerProcess server = await ServerProcess.StartAsync(ServerTarget.EtcdNet);
        using var client = new EtcdClient(server.ClientUrl);
        await new Filler(client).PutAsync(keys, ValueBytes, static i => i);
        Console.WriteLine($"{"keys",10} {"scan, ms",10} {"puts",8} {"longest put, ms",16}");
        for (int round = 0; round < Rounds; round++)
        {
            Task<(UsageResponse Usage, TimeSpan Took)> scan = ScanAsync(client);
            int puts = 0;
            double longest = 0;
            do
            {
                long started = Stopwatch.GetTimestamp();
                _ = (await client.PutAsync("probe", "value")).Answer;
                longest = Math.Max(longest, Stopwatch.GetElapsedTime(started).TotalMilliseconds);
                puts++;
            }
            while (!scan.IsCompleted);
            (UsageResponse usage, TimeSpan took) = await scan;
            Console.WriteLine($"{usage.Total.Keys,10} {took.TotalMilliseconds,10:0} {puts,8} {longest,16:0.0}");
        }

        foreach (ByteString prefix in (ByteString[])[ByteString.Empty, Filler.Prefix])
        {
            long started = Stopwatch.GetTimestamp();
            GrpcReply<BrowseResponse> page = await client.Grpc.CallAsync<BrowseResponse>(
                "/etcdnetpb.Inspection/Browse", new BrowseRequest { Prefix = prefix });
            Console.WriteLine(
                $"browsing \"{prefix.ToStringUtf8()}\": {page.Answer.Entries.Count} entries "
                + $"in {Stopwatch.GetElapsedTime(started).TotalMilliseconds:0.0} ms");
        }
    }

    private static async Task<(UsageResponse Usage, TimeSpan Took)> ScanAsync(EtcdClient client)
    {
        long started = Stopwatch.GetTimestamp();
        GrpcReply<UsageResponse> reply =
            await client.Grpc.CallAsync<UsageResponse>("/etcdnetpb.Inspection/Usage", new UsageRequest { Depth = 2 });
        return (reply.Answer, Stopwatch.GetElapsedTime(started));
    }
}
