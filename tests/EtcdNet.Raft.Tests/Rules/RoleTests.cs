using EtcdNet.Raft.Tests.Support;

namespace EtcdNet.Raft.Tests.Rules;

/// <summary>The options of replicas and arbiters. Member 1 leads, and member 3 has the option.</summary>
public sealed class RoleTests
{
    private const int Timeout = 10;

    [Theory]
    [InlineData(true, 0ul)]
    [InlineData(false, 1ul)]
    public void A_learner_forgets_a_silent_leader_only_with_the_option(bool forgets, ulong leader)
    {
        var cluster = new Cluster(3, s => s with { LearnerForgetsLeader = forgets }, learners: [3]);
        cluster.Elect(1);
        cluster.Tick(3, Timeout - 1);
        Assert.Equal(1ul, cluster[3].Raft.Leader);
        cluster.Delivered.Clear();

        cluster.Tick(3, Timeout);

        Assert.Equal((leader, 1ul), (cluster[3].Raft.Leader, cluster[3].Raft.Term));
        Assert.Empty(cluster.Delivered);
        cluster.Tick(1);
        cluster.Tick(3, Timeout - 1);
        Assert.Equal(1ul, cluster[3].Raft.Leader);
    }

    [Fact]
    public void A_delayed_member_forgets_the_leader_on_time_and_campaigns_later()
    {
        var cluster = WithDelay();
        cluster.Isolate(3);
        cluster[3].Raft.SetRandomizedElectionTimeout(Timeout);
        cluster.Tick(3, Timeout);
        Assert.Equal(0ul, cluster[3].Raft.Leader);
        Assert.Equal(Timeout, TicksUntilCampaign(cluster));
    }

    [Fact]
    public void The_delay_also_applies_when_the_leader_is_gone()
    {
        var cluster = WithDelay();
        cluster.Isolate(3);
        cluster[3].Raft.ReportGone(1);
        Assert.Equal(2 + Timeout, TicksUntilCampaign(cluster));
    }

    [Fact]
    public void A_member_with_the_only_current_log_campaigns_without_delay_until_there_is_a_leader()
    {
        var cluster = WithDelay();
        cluster.Isolate(2);
        cluster.Propose(1, "only 3 has it");
        cluster.Heal();
        cluster.Isolate(1);
        cluster[2].Raft.ReportGone(1);
        cluster[3].Raft.ReportGone(1);
        cluster.Tick(2);
        cluster.Tick(3, 2);
        Assert.Equal(3ul, cluster.Leader.Id);
        Assert.Equal(["only 3 has it"], cluster[2].Applied);

        cluster[3].Raft.TransferLeader(2);
        cluster.Settle();
        cluster.Isolate(3);
        Assert.InRange(TicksUntilCampaign(cluster), 2 * Timeout, (3 * Timeout) - 1);
    }

    [Fact]
    public void Contact_with_a_leader_restores_the_delay()
    {
        var cluster = WithDelay();
        cluster[3].Raft.ReportGone(1);
        cluster[3].Raft.Step(new Message { Type = MessageType.PreVote, From = 2, To = 3, Term = 2 });
        cluster.Tick(1);
        cluster.Isolate(3);
        Assert.InRange(TicksUntilCampaign(cluster), 2 * Timeout, (3 * Timeout) - 1);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_delayed_member_answers_an_ignored_candidate_when_the_lease_ends(bool isGone)
    {
        var cluster = WithDelay();
        cluster.Isolate(1);
        cluster.Tick(3, Timeout - 1);
        cluster[2].Raft.Campaign();
        cluster.Settle();
        Assert.Equal((RaftRole.PreCandidate, 1ul), (cluster[2].Raft.Role, cluster[3].Raft.Leader));

        if (isGone)
            cluster[3].Raft.ReportGone(1);
        else
            cluster[3].Raft.Tick();
        cluster.Settle();

        Assert.Equal(2ul, cluster.Leader.Id);
    }

    [Fact]
    public void An_ignored_candidate_is_forgotten_if_the_leader_goes_on()
    {
        var cluster = WithDelay();
        cluster[2].Raft.Campaign();
        cluster.Settle();
        cluster.Tick(1);

        cluster.Tick(3, Timeout);

        Assert.DoesNotContain(cluster.Delivered, static m => m is { Type: MessageType.PreVoteResp, To: 2 });
    }

    [Theory]
    [InlineData(0, 2)]
    [InlineData(1, 1)]
    [InlineData(5, 1)]
    public void A_member_does_not_wait_for_the_turn_of_a_delayed_one(int delayed, int ticks)
    {
        var cluster = new Cluster(3);
        cluster.Elect(1);
        cluster[3].Raft.DelayedVotersAhead = delayed;
        cluster[3].Raft.ReportGone(1);
        Assert.Equal(ticks, TicksUntilCampaign(cluster));
    }

    private static Cluster WithDelay()
    {
        var cluster = new Cluster(0);
        for (var id = 1ul; id <= 3; id++)
        {
            var settings = new RaftSettings
            {
                CheckQuorum = true, PreVote = true, CampaignDelayTicks = id == 3 ? Timeout : 0,
            };
            cluster.Add(id, new ConfState { Voters = [1, 2, 3] }, _ => settings);
        }

        cluster.Elect(1);
        return cluster;
    }

    private static int TicksUntilCampaign(Cluster cluster)
    {
        var ticks = 0;
        for (; cluster[3].Raft.Role == RaftRole.Follower && ticks < 10 * Timeout; ticks++)
            cluster.Tick(3);
        return ticks;
    }
}
