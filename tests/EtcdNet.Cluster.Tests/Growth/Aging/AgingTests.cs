using EtcdNet.Cluster.Tests.Overload;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Growth.Aging;

/// <summary>Ages a cluster whose live data is constant. <c>ETCDNET_AGING_ROUNDS</c> sets its length.</summary>
public sealed class AgingTests(ITestOutputHelper output)
{
    private const int ContainerMebibytes = 256;
    private const double Mebibyte = 1 << 20;

    private static readonly AgingEvent[] s_events = Enum.GetValues<AgingEvent>();

    /// <summary>One cycle of all events to warm up, an early one and a late one.</summary>
    private static readonly int s_roundsMin = 3 * s_events.Length;

    /// <summary>Each figure, and how far its late median may exceed its early peak.</summary>
    private static readonly (string Name, Func<Footprint, long> Of, long SlackBytes)[] s_figures =
    [
        // A record can grow by 8 bytes when its two revisions need longer encodings.
        ("size in use", static used => used.InUse, 384 << 10),
        // Collection works in pages of 4 MiB, and each of the two checkpoints can keep one more on disk.
        ("database size", static used => used.Database, 4 << 20),
        ("store on disk", static used => used.Store, 8 << 20),
        // One segment, which is allocated at once.
        ("WAL on disk", static used => used.Wal, 64 << 20),
        // The pages of the index fill differently after a snapshot, by about 150 KiB. 10,000 keys take over 1 MiB.
        ("memory quota", static used => used.Quota, 512 << 10),
        // The heap keeps the room for a second store, whose buffer takes 8 MiB, and as much for garbage.
        ("anonymous memory", static used => used.Memory, 16 << 20),
    ];

    private readonly List<Footprint[]> _footprints = [];
    private string _phase = "setup";

    [Fact]
    public async Task Sizes_and_memory_stay_level_and_the_members_agree()
    {
        ServerTarget.RequireEtcdNet();
        int seed = TestSeed.Next();
        int rounds = Soak.Size("ETCDNET_AGING_ROUNDS", s_roundsMin, soak: 200);
        Assert.True(rounds >= s_roundsMin, $"ETCDNET_AGING_ROUNDS must be at least {s_roundsMin}");
        output.WriteLine($"seed {seed}, {rounds} rounds");
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new()
        {
            HasTls = true, HasAuthentication = true, MemoryMebibytes = ContainerMebibytes,
            Flags = ["--snapshot-count=20", "--snapshot-catchup-entries=20"],
        });
        try
        {
            // xUnit's synchronization context has only two threads.
            await Task.Run(() => AgeAsync(cluster, new Random(seed), rounds));
            _phase = "after the last round";
            AssertLevel(cluster);
        }
        catch (Exception error)
        {
            throw new InvalidOperationException($"seed {seed}, {_phase}; logs: {cluster.Logs}", error);
        }
    }

    /// <summary>Returns cycles of all events, each in a random order.</summary>
    private static IEnumerable<AgingEvent> Plan(Random random)
    {
        while (true)
        {
            AgingEvent[] cycle = [.. s_events];
            random.Shuffle(cycle);
            foreach (AgingEvent kind in cycle)
                yield return kind;
        }
    }

    private async Task AgeAsync(ProcessCluster cluster, Random random, int rounds)
    {
        using var aging = new AgingCluster(cluster, random);
        await aging.FillAsync();
        foreach (AgingEvent kind in Plan(random).Take(rounds))
        {
            _phase = $"round {_footprints.Count + 1} ({kind})";
            StatusResponse[] statuses = await aging.RunRoundAsync(kind);
            _footprints.Add(await Task.WhenAll(
                cluster.Members.Zip(statuses, (member, status) => MeasureAsync(cluster, member, status))));
            await File.AppendAllLinesAsync(
                Path.Combine(cluster.Logs, "rounds.log"),
                _footprints[^1].Select((used, number) => $"{DateTime.UtcNow:T} {_phase} m{number} {used}"));
        }

        _phase = "crash of all members";
        await aging.CrashAllAsync();
        Assert.All(cluster.Members, static member => Assert.DoesNotMatch(LimitedMember.OutOfMemory(), member.Log));
        List<long> received = aging.CompactedBytesReceived;
        output.WriteLine($"{received.Count} snapshots had {received.Min()} to {received.Max()} compacted bytes");
    }

    private async Task<Footprint> MeasureAsync(ProcessCluster cluster, ClusterMember member, StatusResponse status)
    {
        var limited = new LimitedMember(member, (long)ContainerMebibytes << 20);
        await limited.CheckAsync();
        return await Footprint.MeasureAsync(cluster, member, status, limited.PeakBytes);
    }

    /// <summary>
    /// Compares the last sixth of the rounds with the second sixth, but at least whole cycles. The figures rise and
    /// fall with checkpoints and garbage collections, so a late peak means nothing. A leak lifts the median as well.
    /// </summary>
    private void AssertLevel(ProcessCluster cluster)
    {
        int window = Math.Max(s_events.Length, _footprints.Count / 6);
        var grown = new List<string>();
        foreach ((string name, Func<Footprint, long> of, long slackBytes) in s_figures)
        {
            foreach (ClusterMember member in cluster.Members)
            {
                long[] values = [.. _footprints.Select(round => of(round[member.Number]))];
                long[] early = [.. values[window..(2 * window)].Order()], late = [.. values[^window..].Order()];
                string line = $"{name} of {member}: early {Describe(early)}, late {Describe(late)}";
                output.WriteLine(line);
                if (late[window / 2] > early[^1] + slackBytes)
                    grown.Add(line);
            }
        }

        Assert.True(grown.Count == 0, string.Join('\n', grown.Prepend("these figures have grown:")));

        static string Describe(long[] sorted) =>
            $"{sorted[sorted.Length / 2] / Mebibyte:F1} MiB (peak {sorted[^1] / Mebibyte:F1})";
    }
}
