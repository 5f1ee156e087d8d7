using EtcdNet.Core.Consensus.Stalls;
using EtcdNet.Raft;
using EtcdNet.Testing;

namespace EtcdNet.Core.Tests.Stalls;

/// <summary>What members report and do when one of them is sick. All times are simulated.</summary>
public sealed class StallTests
{
    [Theory]
    [InlineData(1, Stage.Wal)]
    [InlineData(2, Stage.Wal)]
    [InlineData(1, Stage.Apply)]
    [InlineData(2, Stage.Apply)]
    [InlineData(1, Stage.Commit)]
    [InlineData(2, Stage.Commit)]
    public void A_stalled_member_stops_leading_and_is_impaired_until_it_has_caught_up(ulong id, Stage stage)
    {
        var world = new StallWorld();
        StallWorld.Member sick = world[id];
        CancellationToken streams = sick.Progress.Impaired;
        sick.Disk.Duration = stage == Stage.Wal ? StallWorld.Forever : 0;
        sick.Applier.Duration = stage == Stage.Apply ? StallWorld.Forever : 0;
        // With a wrong MTU, heartbeats pass and entries do not.
        if (stage == Stage.Commit)
            world.Delay = m => m.Entries.Count > 0 && (m.From == id || m.To == id) ? StallWorld.Forever : 0;

        world.RunUntil(
            () => sick.Progress.Impairment == Impairment.Behind && world.Leader is not 0 && world.Leader != id, 4700);

        Assert.Equal(stage, sick.Progress.Stall?.Stage);
        Assert.True(streams.IsCancellationRequested);
        ulong applied = world[3].State.AppliedIndex;
        world.Run(30_000);
        Assert.InRange(world[3].State.AppliedIndex, applied + 590, applied + 610);
        Assert.Equal(id == 1 ? 1UL : 0UL, world.Elections);
        Assert.Equal([sick], world.Members.Where(static member => member.Impairments > 0));
        (sick.Disk.Duration, sick.Applier.Duration) = (0, 0);
        world.Heal();
        world.RunUntil(() => sick.Progress is { Stall: null, Impairment: Impairment.None }, 1000);
        world.Run(100);
        Assert.False(sick.Progress.Impaired.IsCancellationRequested);
    }

    [Theory]
    [InlineData(1, true, true)]
    [InlineData(1, true, false)]
    [InlineData(1, false, true)]
    [InlineData(2, true, true)]
    [InlineData(2, true, false)]
    [InlineData(2, false, true)]
    public void A_partitioned_member_is_isolated(ulong id, bool cannotSend, bool cannotReceive)
    {
        var world = new StallWorld { HasWrites = false };
        MemberProgress sick = world[id].Progress;
        world.Delay = m => (cannotSend && m.From == id) || (cannotReceive && m.To == id) ? null : 0;

        // A former leader that can still receive starts over when it hears from its successor.
        world.RunUntil(() => sick.Impairment == Impairment.Isolated, id == 1 && !cannotReceive ? 5300 : 3300);

        Assert.Equal((true, false), (sick.Impaired.IsCancellationRequested, sick.IsRedirecting));
        world.RunUntil(() => world.Leader is not 0 && world.Leader != id, 5000);
        world.Heal();
        world.RunUntil(() => world.Members.All(static member => member.Progress.Impairment == Impairment.None), 5500);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_member_redirects_only_while_its_trouble_has_outlasted_the_request_timeout(bool isDisk)
    {
        var world = new StallWorld();
        // The second time, the member stays impaired for a while after it has caught up.
        for (int round = 0; round < 2; round++)
        {
            world[2].Disk.Duration = isDisk ? StallWorld.Forever : 0;
            world.IsConnected = (a, b) => isDisk || (a != 2 && b != 2);

            world.Run(6800);
            Assert.Equal((true, false), (world[2].Progress.Impaired.IsCancellationRequested, IsRedirecting()));
            world.RunUntil(IsRedirecting, 500);

            (world[2].Disk.Duration, world.IsConnected) = (0, static (_, _) => true);
            world.RunUntil(() => !IsRedirecting(), 500);
            world.Run(1000);
        }

        bool IsRedirecting() => world[2].Progress.IsRedirecting;
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    public void Links_that_pause_briefly_change_nothing(ulong id)
    {
        var world = new StallWorld(TestSeed.Next());
        // The links of one member, or all links, stop for half of each second, which is too short for an election.
        world.Delay = m => id == 0 || m.From == id || m.To == id ? Math.Max(0, 600 - (int)(world.Now % 1000)) : 0;

        world.Run(120_000);

        AssertUnharmed(world);
    }

    [Fact]
    public void A_rolling_restart_of_the_followers_changes_nothing()
    {
        var world = new StallWorld();
        foreach (ulong id in new ulong[] { 2, 3 })
        {
            world[id].IsPaused = true;
            world.Delay = m => m.To == id ? null : 0;
            world.Run(6000);
            world[id].IsPaused = false;
            world.Heal();
            world.Run(300);
        }

        world.Run(20_000);

        AssertUnharmed(world);
    }

    [Fact]
    public void Members_that_lack_CPU_time_do_not_blame_their_links()
    {
        var world = new StallWorld(TestSeed.Next());
        for (int slice = 0; slice < 300; slice++)
        {
            StallWorld.Member starved = world.Members[world.Random.Next(3)];
            starved.IsPaused = true;
            world.Run(10 * world.Random.Next(60));
            starved.IsPaused = false;
            world.Run(100);
        }

        AssertUnharmed(world);
    }

    [Fact]
    public void A_leader_that_lost_its_quorum_lets_the_others_campaign_first()
    {
        for (int seed = 0; seed < 10; seed++)
        {
            var world = new StallWorld(seed);
            // The followers keep hearing from the leader until it steps down.
            world.Delay = static m => m.To == 1 ? null : 0;
            world.RunUntil(() => world[1].State.Leader == 0, 3000);
            world.Delay = static m => m.Type == MessageType.PreVote && m.From != 1 ? null : 0;

            world.Run(2800);

            Assert.Equal(0UL, world.Elections);
            world.RunUntil(() => world[1].State.IsLeader, 5000);
        }
    }

    [Fact]
    public void The_member_that_reaches_both_others_becomes_the_leader()
    {
        var world = new StallWorld(1, 100, 0, -100) { IsConnected = static (a, b) => a + b != 3 };

        world.Run(60_000);

        Assert.Equal((3UL, 1UL), (world.Leader, world.Elections));
        Assert.All(world.Members, static member => Assert.Equal(Impairment.None, member.Progress.Impairment));
    }

    [Fact]
    public void Members_that_are_all_stalled_report_it_but_keep_their_leader_and_clients()
    {
        var world = new StallWorld();
        foreach (StallWorld.Member member in world.Members)
            member.Disk.Duration = StallWorld.Forever;

        world.Run(4500);
        Assert.All(world.Members, static member => Assert.Null(member.Progress.Stall));
        world.Run(1000);

        Assert.All(world.Members, static member => Assert.Equal(Stage.Wal, member.Progress.Stall?.Stage));
        Assert.Equal(
            "etcdnet: stalled: writes have been waiting for the WAL disk for 5s", world[1].Progress.Stall!.Message);
        AssertUnharmed(world);
    }

    [Fact]
    public void Members_that_are_equally_slow_keep_their_leader_and_clients()
    {
        var random = new Random(TestSeed.Next());
        for (int run = 0; run < 40; run++)
        {
            var world = new StallWorld(random.Next());
            (int disk, int apply, int latency) =
                (random.Next(3) * random.Next(1500), random.Next(2) * random.Next(2000), random.Next(100));
            world.Delay = _ => latency;
            for (int second = 0; second < 30; second++)
            {
                foreach (StallWorld.Member member in world.Members)
                {
                    member.Disk.Duration = disk * random.Next(85, 115) / 100;
                    member.Applier.Duration = apply * random.Next(85, 115) / 100;
                }
                world.HasWrites = random.Next(4) > 0;
                world.Run(1000);
            }
            AssertUnharmed(world, $"disk {disk} ms, apply {apply} ms, latency {latency} ms");
        }
    }

    [Fact]
    public void A_member_that_is_as_slow_as_the_others_again_accepts_clients()
    {
        var world = new StallWorld();
        foreach (StallWorld.Member member in world.Members)
            member.Disk.Duration = 1200;
        for (int stall = 1; stall <= 2; stall++)
        {
            world[2].Disk.Duration = StallWorld.Forever;
            world.RunUntil(() => world[2].Progress.Impairment == Impairment.Behind, 10_000);
            world.RunUntil(() => world[2].Progress.IsRedirecting, 10_100);
            world[2].Disk.Duration = 1200;
            world.RunUntil(() => world[2].Progress.Impairment == Impairment.None, 10_000);
            world.Run(200);
        }
    }

    [Fact]
    public void A_large_entry_on_slow_links_is_committed_by_the_same_leader()
    {
        var world = new StallWorld { HasWrites = false, AreEntriesTrickling = true };
        world.Run(500);
        ulong before = world[1].State.CommitIndex;
        world.Delay = static m => m.Entries.Count > 0 ? 4000 : 0;

        world[1].Loop.Post(static node => node.Propose([new byte[] { 1 }]));

        world.RunUntil(() => world[1].State.CommitIndex > before, 4100);
        AssertUnharmed(world);
    }

    [Fact]
    public void Two_slow_followers_do_not_take_over_from_a_fast_leader()
    {
        var world = new StallWorld();
        (world[2].Disk.Duration, world[3].Disk.Duration) = (2500, 2700);

        world.Run(60_000);

        AssertUnharmed(world);
    }

    [Fact]
    public void A_pause_of_all_members_is_no_stall_and_costs_leases_one_election_timeout()
    {
        var world = new StallWorld();
        long before = world[1].Progress.GetLeaseTimestamp();
        foreach (StallWorld.Member member in world.Members)
            member.IsPaused = true;

        world.Run(15_000);

        Assert.Equal(Stage.Raft, world[1].Progress.Stall?.Stage);
        Assert.InRange(world.Time.GetElapsedTime(before, world[1].Progress.GetLeaseTimestamp()).TotalSeconds, 0.8, 1);
        foreach (StallWorld.Member member in world.Members)
            member.IsPaused = false;
        world.Run(5000);
        Assert.InRange(world.Time.GetElapsedTime(before, world[1].Progress.GetLeaseTimestamp()).TotalSeconds, 5.8, 6);
        Assert.Null(world[1].Progress.Stall);
        AssertUnharmed(world);
    }

    [Fact]
    public void The_lease_clock_stands_still_while_the_leader_cannot_apply()
    {
        var world = new StallWorld();
        long before = world[1].Progress.GetLeaseTimestamp();
        foreach (StallWorld.Member member in world.Members)
            member.Applier.Duration = StallWorld.Forever;

        world.Run(15_000);

        Assert.InRange(world.Time.GetElapsedTime(before, world[1].Progress.GetLeaseTimestamp()).TotalSeconds, 1, 1.4);
    }

    [Fact]
    public void Priority_moves_the_leadership_but_health_comes_first()
    {
        var world = new StallWorld(1, 0, -5, 5);
        world.RunUntil(() => world.Leader == 3, 10_000);

        world[3].Disk.Duration = StallWorld.Forever;
        world.RunUntil(() => world.Leader == 1, 2000);
        world[3].Disk.Duration = 0;
        world.Run(60_000);
        Assert.Equal(1UL, world.Leader);
        world.RunUntil(() => world.Leader == 3, 12_000);

        // The fault returns, so the member waits twice as long.
        world[3].Disk.Duration = StallWorld.Forever;
        world.RunUntil(() => world.Leader == 1, 2000);
        world[3].Disk.Duration = 0;
        world.Run(120_000);
        Assert.Equal(1UL, world.Leader);
        Assert.Equal(2, world[1].Handover.CountOf(HandoverReason.Priority));
        Assert.Equal(2, world[3].Handover.CountOf(HandoverReason.Wal));
    }

    [Fact]
    public void A_member_that_shuts_down_does_not_get_the_leadership_back()
    {
        var world = new StallWorld(1, 9, 0, 1);

        ulong? successor = world[1].Handover.Leave(world[1].Loop.Node.Status);

        Assert.Equal(3UL, successor);
        world[1].Loop.TransferLeader(3);
        world.Run(30_000);
        Assert.Equal(3UL, world.Leader);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void A_stalled_disk_is_handled_among_etcd_members(ulong id)
    {
        var world = new StallWorld();
        foreach (StallWorld.Member member in world.Members)
            member.IsEtcd = member != world[id];
        world.Run(500);

        world[id].Disk.Duration = StallWorld.Forever;

        world.RunUntil(() => world[id].Progress.Impairment == Impairment.Behind && world.Leader != id, 5500);
    }

    [Fact]
    public void A_report_survives_the_heartbeat_and_leaves_its_fields_alone()
    {
        var random = new Random(TestSeed.Next());
        var heartbeat = new Message
        { Type = MessageType.Heartbeat, From = 1, To = 2, Term = 3, Commit = 4, Context = new byte[] { 5 } };
        Assert.Null(ProgressReport.Of(heartbeat));
        for (int i = 0; i < 1000; i++)
        {
            var report = new ProgressReport
            {
                Applied = (ulong)random.NextInt64(), Received = (ulong)random.NextInt64(),
                Pace = TimeSpan.FromMilliseconds(random.Next(1 << 24)), Priority = (sbyte)random.Next(-100, 101),
                Links = (byte)random.Next(256), IsUnfit = random.Next(2) == 0, IsUnheard = random.Next(2) == 0,
                IsStarved = random.Next(2) == 0, IsBehind = random.Next(2) == 0,
                IsReceiving = random.Next(2) == 0,
            };
            Message sent = report.AddTo(heartbeat);
            Assert.Equal(report, ProgressReport.Of(sent));
            Assert.Equal(
                (1UL, 2UL, 3UL, 4UL, heartbeat.Context), (sent.From, sent.To, sent.Term, sent.Commit, sent.Context));
        }
    }

    private static void AssertUnharmed(StallWorld world, string what = "")
    {
        Assert.True(world.Elections == 0, $"the leader changed; {what}");
        Assert.True(world.Members.All(static member => member.Impairments == 0), $"a member was impaired; {what}");
    }
}
