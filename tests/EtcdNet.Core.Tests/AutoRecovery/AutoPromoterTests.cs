using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Operations.AutoRecovery;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Testing;
using Serilog.Core;

namespace EtcdNet.Core.Tests.AutoRecovery;

public sealed class AutoPromoterTests
{
    private const int Period = 30;

    private readonly FakeRecoveryCluster _cluster = new();
    private readonly AutoPromoter _promoter;

    public AutoPromoterTests() =>
        _promoter = new AutoPromoter(_cluster, TimeSpan.FromSeconds(Period), ["standby"], _cluster.Time, Logger.None);

    [Fact]
    public async Task Learners_are_promoted_one_per_period()
    {
        _cluster.AddLearner(4, "m4");
        _cluster.AddLearner(5, "m5");
        // One check notices the term, and the next starts the wait.
        Assert.Equal(Period + 2, await _cluster.SecondsUntilActionAsync(_promoter));
        Assert.Equal([4UL], _cluster.Promoted);
        Assert.Equal(Period + 1, await _cluster.SecondsUntilActionAsync(_promoter));
        Assert.Equal([4UL, 5UL], _cluster.Promoted);
    }

    [Fact]
    public async Task A_replica_is_neither_promoted_nor_reported_as_blocked()
    {
        _cluster.AddLearner(4, "m4");
        _cluster.Replicas.Add(4);
        await _cluster.RunAsync(_promoter, 3 * Period);
        Assert.Empty(_cluster.Promoted);
        Assert.Empty(_promoter.Blockers);
    }

    [Fact]
    public async Task A_replica_is_not_promoted_if_only_its_report_shows_the_role()
    {
        _cluster.AddLearner(4, "m4");
        _cluster.Conditions[4] = _cluster.Healthy with { AppliedIndex = ulong.MaxValue, IsReplica = true };
        await AssertBlockedAsync("excluded");
    }

    [Theory]
    [InlineData("", "unstarted")]
    [InlineData("standby", "excluded")]
    public async Task Unstarted_and_excluded_learners_are_never_promoted(string name, string reason)
    {
        _cluster.AddLearner(4, name);
        await AssertBlockedAsync(reason);
    }

    [Theory]
    [InlineData(4UL, AlarmType.Corrupt)]
    [InlineData(1UL, AlarmType.Corrupt)]
    [InlineData(0UL, AlarmType.Corrupt)]
    [InlineData(4UL, AlarmType.Nospace)]
    public async Task An_alarm_blocks_the_promotion(ulong member, AlarmType type)
    {
        _cluster.AddLearner(4, "m4");
        _cluster.Raise(member, type);
        await AssertBlockedAsync("alarm");
    }

    [Fact]
    public async Task Both_the_log_and_the_applied_state_must_keep_up()
    {
        _cluster.AddLearner(4, "m4");
        _cluster.LogLag = 11;
        await AssertBlockedAsync("behind");
        _cluster.LogLag = 0;
        _cluster.Conditions[4] = _cluster.Healthy;
        await AssertBlockedAsync("behind");
    }

    [Fact]
    public async Task A_learner_without_reports_must_confirm_that_it_has_caught_up()
    {
        _cluster.AddLearner(4, "m4");
        _cluster.Conditions[4] = new MemberCondition(true, "etcd does not report its state");
        _cluster.ConfirmsCatchUp = false;
        await _cluster.RunAsync(_promoter, 3 * Period);
        Assert.Empty(_cluster.Promoted);
        _cluster.ConfirmsCatchUp = true;
        Assert.InRange(await _cluster.SecondsUntilActionAsync(_promoter), 1, Period + 1);
    }

    [Fact]
    public async Task A_learner_that_disconnects_during_the_last_check_is_not_promoted()
    {
        _cluster.AddLearner(4, "m4");
        _cluster.Conditions[4] = new MemberCondition(true, "etcd does not report its state");
        await _cluster.RunAsync(_promoter, Period + 1);
        // The first request is for the condition, and the second for the progress.
        int requests = 0;
        _cluster.WhileAsking = () =>
        {
            if (++requests == 2)
                _cluster.ConnectedSince = null;
        };
        await _cluster.RunAsync(_promoter, 1);
        Assert.Empty(_cluster.Promoted);
        Assert.Equal("unreachable", Assert.Single(_promoter.Blockers).Reason);
    }

    [Fact]
    public async Task A_follower_sends_no_requests()
    {
        _cluster.AddLearner(4, "m4");
        _cluster.Leader = 2;
        await _cluster.RunAsync(_promoter, 3 * Period);
        Assert.Equal(0, _cluster.Requests);
    }

    [Fact]
    public async Task A_rejected_promotion_is_retried_after_another_period()
    {
        _cluster.AddLearner(4, "m4");
        List<GrpcStatus> outcomes = [];
        _promoter.Attempted = outcomes.Add;
        _cluster.Failure = EtcdError.MemberNotEnoughStarted;
        await _cluster.RunAsync(_promoter, Period + 2);
        _cluster.Failure = null;
        Assert.Equal(Period + 1, await _cluster.SecondsUntilActionAsync(_promoter));
        Assert.Equal("FailedPrecondition OK", string.Join(' ', outcomes));
    }

    [Fact]
    public async Task Every_disturbance_restarts_the_period()
    {
        int seed = TestSeed.Next();
        var random = new Random(seed);
        _cluster.AddLearner(4, "m4");
        for (int round = 0; round < 200; round++)
        {
            await _cluster.RunAsync(_promoter, random.Next(Period));
            switch (random.Next(4))
            {
                case 0:
                    _cluster.Term++;
                    break;
                case 1:
                    _cluster.ConnectedSince++;
                    break;
                case 2:
                    _cluster.Conditions[4] = new MemberCondition(false, "no response");
                    break;
                default:
                    _cluster.LogLag = 100;
                    break;
            }
            await _cluster.RunAsync(_promoter, 1);
            _cluster.Conditions.Clear();
            _cluster.LogLag = 0;
            Assert.True(_cluster.Promoted.Count == 0, $"seed {seed}, round {round}");
        }
        Assert.InRange(await _cluster.SecondsUntilActionAsync(_promoter), Period, Period + 1);
    }

    private async Task AssertBlockedAsync(string reason)
    {
        await _cluster.RunAsync(_promoter, 3 * Period);
        Assert.Empty(_cluster.Promoted);
        Assert.Equal(reason, Assert.Single(_promoter.Blockers).Reason);
    }
}
