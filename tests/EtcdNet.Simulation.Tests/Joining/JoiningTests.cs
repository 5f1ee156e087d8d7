using EtcdNet.Simulation.Tests.Replicas;
using EtcdNet.Testing;

namespace EtcdNet.Simulation.Tests.Joining;

/// <summary>Members with --etcdnet-join under crashes, partitions, late DNS, lost volumes and scaling.</summary>
public sealed class JoiningTests(ITestOutputHelper output)
{
    private const int Seeds = 250;

    [Fact]
    public void There_is_one_cluster_which_keeps_its_writes_and_recovers()
    {
        int seeds = Soak.Size("ETCDNET_JOIN_SEEDS", Seeds, soak: 2000);
        List<int[]> counts = [];
        List<string> failures = [];
        foreach (int seed in Enumerable.Range(TestSeed.Next() / 2, seeds))
        {
            Cluster cluster = Draw(seed);
            Exception? failure = Run(cluster);
            counts.Add(cluster.Counts);
            if (failure is not null)
                failures.Add($"ETCDNET_SEED={2L * seed} ETCDNET_JOIN_SEEDS=1: {failure.Message}");
            if (seeds == 1)
                output.WriteLine($"{string.Join('\n', cluster.Trace)}\n{Describe(cluster)}\n{failure}");
        }
        var totals = Enum.GetValues<Event>().ToDictionary(kind => kind, kind => counts.Sum(run => run[(int)kind]));
        output.WriteLine(string.Join(' ', totals));
        Assert.True(failures.Count == 0, $"{failures.Count} seeds failed:\n{string.Join('\n', failures.Take(20))}");
        if (TestSeed.IsOwn && seeds >= Seeds)
        {
            Assert.All(totals.Where(static one => one.Key <= Event.LostQuorum), one => Assert.NotEqual(0, one.Value));
            Assert.InRange(totals[Event.Recovered], seeds * 2 / 3, seeds);
            Assert.InRange(totals[Event.Replacement], seeds / 3, int.MaxValue);
        }
    }

    [Fact]
    public void A_seed_determines_the_run()
    {
        for (int seed = 0; seed < 5; seed++)
        {
            (Cluster first, Cluster second) = (Draw(seed), Draw(seed));
            Assert.Equal(Run(first)?.Message, Run(second)?.Message);
            Assert.Equal(first.Trace, second.Trace);
        }
    }

    [Theory]
    [InlineData(Weakness.SilenceMeansEmpty, "a second cluster", 159)]
    [InlineData(Weakness.KeepsIdentity, "an acknowledged write was lost", 372)]
    [InlineData(Weakness.NeverLeaves, "does not recover", 18)]
    [InlineData(Weakness.ReplicaTakesLastSlot, "a replica takes the last learner slot", 5)]
    [InlineData(Weakness.PromotesReplicas, "a replica is promoted", 17)]
    public void A_weakened_rule_is_detected(Weakness weakness, string violation, int firstSeed)
    {
        int detectedBy = Enumerable.Range(firstSeed, 2000).FirstOrDefault(
            seed => Run(Draw(seed, weakness))?.Message.Contains(violation, StringComparison.Ordinal) == true,
            -1);
        Assert.NotEqual(-1, detectedBy);
        output.WriteLine($"The search is fastest if it starts at seed {detectedBy}.");
    }

    /// <summary>The second row is the known limit of a list that names fewer than half of the voters.</summary>
    [Theory]
    [InlineData(false, 1)]
    [InlineData(true, 2)]
    public void A_member_that_lists_only_itself_rejoins_unless_the_others_are_hidden(bool isHidden, int histories) =>
        RunScript(size: 1, async (cluster, scenario) =>
        {
            Assert.Equal(Event.Recovered, await scenario.ConvergeAsync());
            cluster.Size = 3;
            Assert.Equal(Event.Recovered, await scenario.ConvergeAsync());
            cluster.Network.Cut((from, to) => isHidden && (from == 0 || to == 0));
            cluster.Wipe(cluster.Pods[0]);
            cluster.Start(cluster.Pods[0], keepsList: true);
            await scenario.ConvergeAsync();
            Assert.Equal(histories, cluster.Invariants.Mounted.Length);
        });

    [Fact]
    public void A_replaced_proposer_that_still_runs_cannot_win_back_a_participant() =>
        RunScript(size: 3, static async (cluster, _) =>
        {
            cluster.Founded = first =>
            {
                first.IsolatedUntil = int.MaxValue;
                cluster.Wipe(first.Pod, keepsProcess: true);
                cluster.Start(first.Pod);
                cluster.Founded = second => cluster.Wanted.First(pod => pod != first.Pod && pod != second.Pod)
                    .Process!.IsolatedUntil = int.MaxValue;
            };
            Array.ForEach(cluster.Wanted, pod => cluster.Start(pod));
            await cluster.Clock.Delay(90_000);
            Assert.Equal(2, cluster.Counts[(int)Event.NewHistory]);
            Assert.Single(cluster.Members, static member => member.IsLeader);
        });

    [Fact]
    public void A_bootstrap_does_not_wait_for_a_peer_with_data_that_is_gone() =>
        RunScript(size: 3, static async (cluster, scenario) =>
        {
            Array.ForEach(cluster.Wanted, pod => cluster.Start(pod));
            while (!cluster.Members.Any())
                await cluster.Clock.Delay(1);
            RaftMember member = cluster.Members.First();
            member.Receive(9, new() { Record = new() { MemberId = 9, Instance = 9, HistoryId = 9 } });
            Assert.NotEmpty(member.Agreement.Record.PeersWithData);
            Assert.Equal(Event.Recovered, await scenario.ConvergeAsync());
        });

    [Fact]
    public void A_learner_that_a_lost_history_never_admitted_joins_the_next_one() =>
        RunScript(size: 1, static async (cluster, scenario) =>
        {
            Assert.Equal(Event.Recovered, await scenario.ConvergeAsync());
            cluster.Size = 2;
            cluster.Start(cluster.Pods[1]);
            while (cluster.Pods[1].Disk is null)
                await cluster.Clock.Delay(1);
            cluster.Pods[1].Process!.Kill();
            cluster.Wipe(cluster.Pods[0]);
            cluster.Start(cluster.Pods[0], keepsList: true);
            Assert.Equal(Event.Recovered, await scenario.ConvergeAsync());
        });

    [Fact]
    public void Learners_that_never_return_lose_their_turn() =>
        RunScript(size: 1, static async (cluster, scenario) =>
        {
            Assert.Equal(Event.Recovered, await scenario.ConvergeAsync());
            cluster.Size = Cluster.PodsMax;
            Array.ForEach(cluster.Pods[2..], pod => cluster.Start(pod));
            while (cluster.Members.First().Data.Members.Length <= cluster.LearnersMax)
                await cluster.Clock.Delay(10);
            Array.ForEach(cluster.Pods[2..], static pod => pod.Process!.Kill());
            cluster.Size = 2;
            Assert.Equal(Event.Recovered, await scenario.ConvergeAsync());
            Assert.Equal(1, cluster.Counts[(int)Event.AbandonedLearner]);
        });

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    public void A_wiped_voter_is_replaced_and_the_replicas_keep_their_places(int learnersMax) =>
        RunScript(size: 3, replicas: 2, script: async (cluster, scenario) =>
        {
            cluster.LearnersMax = learnersMax;
            Assert.Equal(Event.Recovered, await scenario.ConvergeAsync());
            ulong[] replicas = Learners();
            Assert.Equal(learnersMax - 1, replicas.Length);
            cluster.Wipe(cluster.Pods[0]);
            Assert.Equal(Event.Recovered, await scenario.ConvergeAsync());
            Assert.Equal(1, cluster.Counts[(int)Event.ReplacementBesideReplica]);
            Assert.Equal(replicas, Learners());

            ulong[] Learners() => [.. cluster.Invariants.Mounted[0].Data.Configuration.Learners];
        });

    [Fact]
    public void Members_whose_list_names_a_replica_do_not_bootstrap() =>
        RunScript(size: 2, replicas: 1, script: static async (cluster, _) =>
        {
            foreach (Pod pod in cluster.WantedAndReplicas)
            {
                pod.List = [.. cluster.WantedAndReplicas.Select(static one => one.Url)];
                cluster.Start(pod, keepsList: true);
            }
            await cluster.Clock.Delay(60_000);
            Assert.All(cluster.WantedAndReplicas, static pod => Assert.Equal("configuration", pod.Process!.Wait?.Kind));
        });

    /// <summary>Every fourth seed has one or two replicas.</summary>
    private static Cluster Draw(int seed, Weakness weakness = Weakness.None) =>
        new(seed, weakness, replicas: seed % 4 == 1 ? 1 + (seed / 4 % Cluster.ReplicasMax) : 0);

    /// <summary>Runs a fixed sequence of faults with several timings.</summary>
    private static void RunScript(int size, Func<Cluster, Scenario, Task> script, int replicas = 0)
    {
        for (int seed = 0; seed < 10; seed++)
        {
            var cluster = new Cluster(seed, replicas: replicas) { Size = size };
            var scenario = new Scenario(cluster);
            Exception? failure = Record.Exception(() => cluster.Clock.Run(() =>
            {
                Clock.Detach(scenario.WriteAsync());
                return script(cluster, scenario);
            }));
            Assert.True(failure is null, $"{failure}\n{string.Join('\n', cluster.Trace)}");
        }
    }

    private static Exception? Run(Cluster cluster) =>
        Record.Exception(() => cluster.Clock.Run(new Scenario(cluster).RunAsync));

    private static string Describe(Cluster cluster) => string.Join('\n', cluster.Members.Select(static member =>
        $"{member.Process} {member.Id:x}: {member.Node.Role}, applied {member.Applied} of {member.LastEntry}, "
        + $"{Invariants.Describe(member.Data)}, {member.Agreement.Record}"));
}
