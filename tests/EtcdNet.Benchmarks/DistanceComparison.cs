using System.Diagnostics;
using System.Globalization;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks;

/// <summary>Measures calls through a follower of three members that are far apart.</summary>
internal static class DistanceComparison
{
    private const int Samples = 9;

    /// <summary>Prints median latencies and lost leases, given the round-trip time and the number of leases.</summary>
    public static async Task RunAsync(string[] arguments)
    {
        int[] numbers = [.. arguments.Select(static text => int.Parse(text, CultureInfo.InvariantCulture))];
        (int distance, int leases) = (numbers is [var ms, ..] ? ms : 100, numbers is [_, var n] ? n : 10_000);
        Console.WriteLine("| Follower | Leader | Put, ms | Read, ms | Grant, ms | TTL, ms | Renewal, ms | Lost |");
        (ServerTarget etcd, ServerTarget own) = (ServerTarget.Baseline, ServerTarget.EtcdNet);
        foreach ((ServerTarget follower, ServerTarget leader) in new[] { (etcd, etcd), (own, own), (own, etcd) })
        {
            await using var proxies = new PeerProxies(TimeSpan.FromMilliseconds(distance));
            await using ProcessCluster cluster = await ProcessCluster.StartAsync(new()
            {
                Targets = [follower, leader, leader],
                Flags = ["--heartbeat-interval=300", "--election-timeout=3000"],
                Configure = proxies.Attach,
            });
            await cluster.LeadAsync(cluster.Members[1]);
            double[] latencies = await MeasureAsync(cluster[0].ClientUrl);
            int lost = await ManyLeases.CountLostAsync(cluster[0].ClientUrl, leases);
            Console.WriteLine($"| {follower.Name} | {leader.Name} | {string.Join(" | ", latencies)} | {lost} |");
        }
    }

    private static async Task<double[]> MeasureAsync(Uri follower)
    {
        using var client = new EtcdClient(follower);
        using var stream = client.KeepAlive();
        long id = 0;
        return
        [
            await MedianAsync(async () => _ = (await client.PutAsync("key", "value")).Answer),
            await MedianAsync(async () => _ = (await client.RangeAsync("key")).Answer),
            await MedianAsync(async () => id = (await client.LeaseGrantAsync(new() { TTL = 600 })).Answer.ID),
            await MedianAsync(async () => _ = (await client.LeaseTimeToLiveAsync(new() { ID = id })).Answer),
            await MedianAsync(() =>
            {
                stream.Send(new() { ID = id });
                return stream.NextAsync();
            }),
        ];
    }

    /// <summary>Returns the median time of sequential calls, in milliseconds.</summary>
    public static async Task<double> MedianAsync(Func<Task> call)
    {
        List<double> times = [];
        while (times.Count < Samples)
        {
            var watch = Stopwatch.StartNew();
            await call();
            times.Add(Math.Round(watch.Elapsed.TotalMilliseconds));
        }
        return times.Order().ElementAt(Samples / 2);
    }
}
