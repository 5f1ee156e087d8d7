using System.Diagnostics;
using EtcdNet.Cluster.Tests.Faults;
using EtcdNet.Testing;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;
using Xunit.Sdk;

namespace EtcdNet.Cluster.Tests.Mixed;

/// <summary>
/// Bootstraps a mixed etcd and EtcdNet cluster, then changes leaders, kills members and changes membership under load.
/// After each step, all members must have the same history and hash. ETCDNET_MIXED_MINUTES (0, or 10 in the soak)
/// adds random steps for that long.
/// </summary>
[DependsOnTime]
public sealed class MixedClusterTests(ITestOutputHelper output)
{
    private static ServerTarget Etcd => ServerTarget.Oracle with { Name = "the other kind" };

    [Fact]
    public async Task Etcd_and_EtcdNet_are_members_of_one_cluster_in_every_role()
    {
        int seed = TestSeed.Next();
        int minutes = Soak.Size("ETCDNET_MIXED_MINUTES", 0, soak: 10);
        Tell($"seed {seed}, {minutes} minutes, with {Etcd.Binary}");
        // Keep the logs short, so that joining and restarted members usually need a snapshot.
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new()
        {
            Targets = [Etcd, ServerTarget.UnderTest, Etcd],
            Flags = ["--snapshot-count", "100", "--experimental-snapshot-catchup-entries", "100"],
        });
        await using var session = new FaultSession(cluster, seed);
        var mixed = new MixedSession(session, Etcd, new Random(seed));
        (string Name, Func<LoadProgress, Task> Run)[] first =
        [
            ("EtcdNet is killed and leads", async progress =>
            {
                // The restart replays the entries that etcd 3.5 and earlier write at startup.
                await mixed.RestartAsync(ours: true, static server => server.KillAsync(), progress);
                await mixed.LeadAsync(ours: true, progress);
            }),
            ("etcd joins as a learner", progress => mixed.JoinAsync(ours: false, isLearner: true, progress)),
            ("EtcdNet joins as a voter under etcd, another etcd leaves", async progress =>
            {
                await mixed.LeadAsync(ours: false, progress);
                await mixed.JoinAsync(ours: true, isLearner: false, progress);
                await mixed.RemoveAsync(ours: false, progress);
            }),
        ];
        string current = "";
        var watch = Stopwatch.StartNew();
        try
        {
            for (int step = 0; step < first.Length || watch.Elapsed.TotalMinutes < minutes; step++)
            {
                var (name, run) = step < first.Length ? first[step] : mixed.Next();
                current = name;
                Tell($"{watch.Elapsed:hh\\:mm\\:ss} {await session.RunPhaseAsync(name, (progress, _) => run(progress))}");
            }
        }
        catch (Exception error) when (error is not SkipException)
        {
            throw new InvalidOperationException(
                $"seed {seed}, {current}: {error.Message}\nlogs: {cluster.Logs}", error);
        }

        Assert.True(session.Operations > 100 * first.Length, $"only {session.Operations} operations");
    }

    private void Tell(string line)
    {
        output.WriteLine(line);
        Console.Error.WriteLine(line);
    }
}
