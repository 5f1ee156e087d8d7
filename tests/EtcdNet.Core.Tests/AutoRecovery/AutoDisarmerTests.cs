using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Tests.Backups;
using EtcdNet.Operations.AutoRecovery;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Core.Tests.AutoRecovery;

public sealed class AutoDisarmerTests
{
    private const int Period = 60;

    private readonly FakeRecoveryCluster _cluster = new();
    private readonly RecordedLog _log = new();
    private readonly AutoDisarmer _disarmer;

    public AutoDisarmerTests()
    {
        _disarmer = new AutoDisarmer(_cluster, TimeSpan.FromSeconds(Period), _cluster.Time, _log.Logger);
        _cluster.Raise(2, AlarmType.Nospace);
    }

    [Fact]
    public async Task All_NOSPACE_alarms_are_cleared_but_CORRUPT_stays()
    {
        _cluster.Raise(99, AlarmType.Nospace);
        _cluster.Raise(2, AlarmType.Corrupt);
        // One check notices the alarm, and the next starts the wait.
        Assert.Equal(Period + 2, await _cluster.SecondsUntilActionAsync(_disarmer));
        int requests = _cluster.Requests;
        await _cluster.RunAsync(_disarmer, 5 * Period);
        Assert.Equal(AlarmType.Corrupt, Assert.Single(_cluster.Active).Alarm);
        Assert.Equal(requests, _cluster.Requests);
    }

    [Fact]
    public async Task A_full_replica_and_an_unreachable_learner_do_not_keep_the_alarm_but_a_full_learner_does()
    {
        MemberCondition full = _cluster.Healthy with { SpaceShortage = "it uses 95% of its quota" };
        foreach (ulong id in (ulong[])[4, 5, 6])
            _cluster.AddLearner(id, $"m{id}");
        _cluster.Replicas.Add(4);
        (_cluster.Conditions[4], _cluster.Conditions[5], _cluster.Conditions[6]) = (full, new(false, "down"), full);
        await _cluster.RunAsync(_disarmer, 2 * Period);
        Assert.Equal(6UL, Assert.Single(_disarmer.Blockers).Member);

        _cluster.Conditions.Remove(6);

        Assert.Equal(Period + 1, await _cluster.SecondsUntilActionAsync(_disarmer));
    }

    [Theory]
    [InlineData("unreachable")]
    [InlineData("unknown")]
    [InlineData("full")]
    [InlineData("behind")]
    public async Task Any_member_can_restart_the_wait_and_is_logged_once(string reason)
    {
        await _cluster.RunAsync(_disarmer, Period);
        _cluster.Conditions[3] = reason switch
        {
            "unreachable" => new MemberCondition(false, "no response"),
            "unknown" => new MemberCondition(true, "etcd 3.6.14 does not report its state"),
            "full" => _cluster.Healthy with { SpaceShortage = "it uses 95% of its quota" },
            _ => _cluster.Healthy with { AppliedIndex = 1 },
        };
        await _cluster.RunAsync(_disarmer, 5 * Period);
        Assert.Equal($"3 {reason}", Assert.Single(_disarmer.Blockers).Key);
        Assert.Single(_log.Containing("not clearing alarm NOSPACE"));
        _cluster.Conditions.Clear();
        Assert.Equal(Period + 1, await _cluster.SecondsUntilActionAsync(_disarmer));
    }

    [Fact]
    public async Task A_new_term_or_member_restarts_the_wait()
    {
        await _cluster.RunAsync(_disarmer, Period);
        _cluster.Term++;
        await _cluster.RunAsync(_disarmer, Period);
        _cluster.AddLearner(4, "m4");
        Assert.Equal(Period + 1, await _cluster.SecondsUntilActionAsync(_disarmer));
    }

    [Fact]
    public async Task The_alarm_of_another_member_restarts_the_wait()
    {
        await _cluster.RunAsync(_disarmer, Period);
        _cluster.Raise(3, AlarmType.Nospace);
        Assert.Equal(Period + 1, await _cluster.SecondsUntilActionAsync(_disarmer));
        Assert.Empty(_cluster.Active);
    }

    [Fact]
    public async Task An_alarm_that_is_raised_during_the_last_check_prevents_the_disarm()
    {
        await _cluster.RunAsync(_disarmer, Period + 1);
        _cluster.WhileAsking = () =>
        {
            _cluster.WhileAsking = null;
            _cluster.Raise(3, AlarmType.Nospace);
        };
        await _cluster.RunAsync(_disarmer, 1);
        Assert.Equal(2, _cluster.Active.Count);
        Assert.Equal(0, _disarmer.Completed);
    }

    [Fact]
    public async Task The_wait_doubles_while_the_alarm_returns_and_resets_after_a_quiet_hour()
    {
        foreach (int wait in (int[])[60, 120, 240, 480, 960, 1920, 3600, 3600])
        {
            Assert.Equal(wait + 2, await _cluster.SecondsUntilActionAsync(_disarmer));
            // The alarm returns before the next check.
            _cluster.Raise(2, AlarmType.Nospace);
        }
        _cluster.Active.Clear();
        await _cluster.RunAsync(_disarmer, 3600);
        Assert.Equal(TimeSpan.FromHours(1), _disarmer.Wait);
        await _cluster.RunAsync(_disarmer, 1);
        Assert.Equal(TimeSpan.FromSeconds(Period), _disarmer.Wait);
    }

    [Fact]
    public async Task A_follower_only_tracks_the_backoff()
    {
        await _cluster.RunAsync(_disarmer, 1);
        await _cluster.DisarmAsync(2, _cluster.Term, CancellationToken.None);
        _cluster.Raise(2, AlarmType.Nospace);
        _cluster.Leader = 2;
        await _cluster.RunAsync(_disarmer, 5 * Period);
        Assert.Equal(0, _cluster.Requests);
        _cluster.Leader = 1;
        _cluster.Term++;
        Assert.Equal((2 * Period) + 2, await _cluster.SecondsUntilActionAsync(_disarmer));
    }
}
