using System.Diagnostics;
using System.Globalization;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks;

/// <summary>
/// Fails the leader of two servers and a small, slow and distant third member, and measures what a client of the other
/// server notices. It compares the arbiter role with the lowest priority, on <c>ETCDNET_BASELINE</c> if that is set.
/// </summary>
internal static class ArbiterComparison
{
    private const int SyncMilliseconds = 20;
    private const long MemoryBytes = 256 << 20;
    private static readonly TimeSpan s_roundTrip = TimeSpan.FromMilliseconds(50);

    /// <summary>Prints a Markdown table, given the failures per setting, and optionally one setting.</summary>
    public static async Task RunAsync(string[] arguments)
    {
        int failures = arguments is [var count, ..] ? int.Parse(count, CultureInfo.InvariantCulture) : 200;
        ServerTarget baseline = Environment.GetEnvironmentVariable("ETCDNET_BASELINE") is { Length: > 0 }
            ? ServerTarget.Baseline
            : ServerTarget.EtcdNet;
        (ServerTarget Target, string Flag)[] settings =
            [(baseline, "--etcdnet-leader-priority=-100"), (ServerTarget.EtcdNet, "--etcdnet-role=arbiter")];
        Console.WriteLine("| Third member | Leader | Third ID | Failures | Pause, ms: median / p90 / longest "
            + "| Put afterwards, ms: median / p90 | Third leads | For, s |\n|---|---|---|---:|---:|---:|---:|---:|");
        foreach ((ServerTarget target, string flag) in settings)
        {
            if (arguments is [_, var word] && !flag.Contains(word, StringComparison.Ordinal))
                continue;
            // The clusters mostly wait, so both run at the same time.
            List<Sample>[] samples = await Task.WhenAll(
                MeasureAsync(target, flag, isKilled: true, failures / 2),
                MeasureAsync(target, flag, isKilled: false, failures / 2));
            foreach (IGrouping<string, Sample> row in samples.SelectMany(static list => list)
                .GroupBy(static sample => sample.Case).OrderBy(static row => row.Key, StringComparer.Ordinal))
                Console.WriteLine($"| `{flag}` | {row.Key} | {Summarize([.. row])} |");
        }
    }

    private static string Summarize(Sample[] row)
    {
        double[] pauses = [.. row.Select(static sample => sample.Pause).Order()];
        double[] puts = [.. row.Select(static sample => sample.Put).Order()];
        double[] led = [.. row.Select(static sample => sample.ThirdLed).OfType<double>().Order()];
        return $"{row.Length} | {At(pauses, 0.5):0} / {At(pauses, 0.9):0} / {pauses[^1]:0} "
            + $"| {At(puts, 0.5):0} / {At(puts, 0.9):0} | {led.Length} | {(led is [] ? "" : $"{At(led, 0.5):0.0}")}";

        static double At(double[] sorted, double share) => sorted[(int)(share * sorted.Length)];
    }

    private static async Task<List<Sample>> MeasureAsync(ServerTarget target, string flag, bool isKilled, int failures)
    {
        using MemoryCgroup? cgroup = MemoryCgroup.TryCreate(MemoryBytes);
        await using ProcessCluster cluster =
            await ProcessCluster.StartAsync(new() { Target = target, HasNamespaces = true, HasSlowSyncs = true });
        Dictionary<ClusterMember, ulong> ids = [];
        foreach (ClusterMember member in cluster.Members)
            ids[member] = (await member.StatusAsync())!.Header.MemberId;
        // Followers of a dead leader campaign in the order of their IDs. The third member has the middle one, so it is
        // first in every other failure.
        ClusterMember[] byId = [.. cluster.Members.OrderBy(member => ids[member])];
        (ClusterMember leader, ClusterMember third, ClusterMember survivor) = (byId[0], byId[1], byId[2]);
        await cluster.LeadAsync(leader);
        await third.StopAsync();
        await using DistantLink link = await DistantLink.InsertAsync(cluster.Network, third.Number, s_roundTrip);
        third.Place = cgroup is null
            ? third.Place with { Environment = HeapLimit() }
            : third.Place with { Launcher = [.. cgroup.Launcher, .. third.Place.Launcher] };
        await third.StartAsync(flag);
        await cluster.Syncs.SetAsync(third.Number, SyncMilliseconds, third.DataDirectory);
        List<Sample> samples = [];
        for (; samples.Count < failures; (leader, survivor) = (survivor, leader))
        {
            await cluster.LeadAsync(leader);
            await cluster.HealthyAsync();
            // A failure comes at a random phase of the members' ticks, whereas HealthyAsync returns at a fixed one.
            await SimulatedDelay.PassAsync(TimeSpan.FromMilliseconds(Random.Shared.Next(500, 600)));
            TimeSpan pause = await (isKilled
                ? Failover.KillAndPutAsync([survivor.Server], leader.Server, "key", "value")
                : Failover.FailAndPutAsync(
                    [survivor.Server], () => cluster.Network.PlugAsync(leader.Number, isIn: false), "key", "value"));
            (double put, double? led) = await AfterwardsAsync(survivor, ids[third]);
            string name = $"{(isKilled ? "killed" : "vanished")} | {(survivor == byId[2] ? "lower" : "higher")}";
            samples.Add(new Sample(name, Math.Round(pause.TotalMilliseconds), put, led));
            await Console.Error.WriteLineAsync($"{flag} {samples[^1]}");
            await (isKilled ? leader.StartAsync() : cluster.Network.PlugAsync(leader.Number, isIn: true));
        }

        return samples;
    }

    // The limit that a member chooses in a container of that size.
    private static Dictionary<string, string> HeapLimit() =>
        new() { ["DOTNET_GCHeapHardLimit"] = $"{MemoryBytes / 4 * 3:X}" };

    /// <summary>Returns the latency of the next puts, and for how many seconds the third member leads.</summary>
    private static async Task<(double Put, double? ThirdLed)> AfterwardsAsync(ClusterMember survivor, ulong third)
    {
        using var client = new EtcdClient(survivor.Server.ClientUrl);
        var watch = Stopwatch.StartNew();
        bool leads = (await client.StatusAsync()).Answer.Leader == third;
        Task<double> put = DistanceComparison.MedianAsync(() => client.PutAsync("key", "value"));
        await Deadline.UntilAsync(
            async () => (await client.StatusAsync()).Answer is var status && status.Leader == status.Header.MemberId,
            ProcessCluster.Limit);
        double led = Math.Round(watch.Elapsed.TotalSeconds, 1);
        return (await put, leads ? led : null);
    }

    private sealed record Sample(string Case, double Pause, double Put, double? ThirdLed);
}
