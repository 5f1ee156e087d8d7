using EtcdNet.Cli.Migration;

namespace EtcdNet.Host.Tests.Migration;

/// <summary>Tests the steps of a migration. <see cref="FakeDeployment"/> asserts the safety rules.</summary>
public sealed class MemberMigrationTests
{
    private const string Etcd = MigrationGoal.Etcd;
    private const string Ours = MigrationGoal.EtcdNet;

    [Theory]
    [InlineData(Etcd, Ours)]
    [InlineData(Ours, Etcd)]
    public async Task The_steps_run_in_order_and_only_once(string source, string target)
    {
        var host = new FakeDeployment(source);
        Assert.Null(await host.RunAsync(target));
        Assert.Null(await host.RunAsync(target));
        Assert.Equal(
            $"back up, move leader, stop {source}, begin conversion, convert to {target}, end conversion, "
            + $"start {target}",
            string.Join(", ", host.Changes));
    }

    [Theory]
    [InlineData(Etcd, Ours, false)]
    [InlineData(Etcd, Ours, true)]
    [InlineData(Ours, Etcd, false)]
    [InlineData(Ours, Etcd, true)]
    public async Task The_member_runs_after_any_failure(string source, string target, bool failsAfterEffect)
    {
        int count = await CountOperationsAsync(source, target);
        for (int failAt = 1; failAt <= count; failAt++)
        {
            var host = new FakeDeployment(source) { FailAt = failAt, FailsAfterEffect = failsAfterEffect };
            Assert.Contains("injected failure", await host.RunAsync(target), StringComparison.Ordinal);
            Assert.Equal(host.Format, host.Running);
            await AssertFinishesAsync(host, target);
        }
    }

    [Theory]
    [InlineData(Etcd, Ours)]
    [InlineData(Ours, Etcd)]
    public async Task Any_interruption_can_be_resumed_in_either_direction(string source, string target)
    {
        int count = await CountOperationsAsync(source, target);
        for (int killAt = 1; killAt <= count; killAt++)
        {
            foreach (string next in new[] { target, source })
            {
                var host = new FakeDeployment(source) { KillAt = killAt };
                Assert.Equal("killed", await host.RunAsync(target));
                await AssertFinishesAsync(host, next);
            }
        }
    }

    [Fact]
    public async Task Any_interruption_of_any_rollback_can_be_resumed()
    {
        int count = await CountOperationsAsync(Etcd, Ours);
        for (int failAt = 1; failAt <= count; failAt++)
        {
            bool wasKilled = true;
            for (int killAt = failAt + 1; wasKilled; killAt++)
            {
                var host = new FakeDeployment(Etcd) { FailAt = failAt, FailsAfterEffect = true, KillAt = killAt };
                wasKilled = await host.RunAsync(Ours) == "killed";
                await AssertFinishesAsync(host, Ours);
            }
        }
    }

    [Fact]
    public async Task A_member_that_crashes_after_its_start_is_converted_back()
    {
        var host = new FakeDeployment(Etcd);
        host.Changed = change => host.Running = change == "start etcdnet" ? null : host.Running;
        Assert.Contains("Rolled back", await host.RunAsync(Ours), StringComparison.Ordinal);
        Assert.Equal("convert to etcd, end conversion, start etcd", string.Join(", ", host.Changes.TakeLast(3)));
    }

    [Fact]
    public async Task There_is_no_rollback_to_an_etcd_that_the_cluster_has_outgrown()
    {
        var host = new FakeDeployment(Etcd);
        host.Changed = change =>
        {
            if (change == "start etcdnet")
                (host.Running, host.ClusterVersion) = (null, "3.6.0");
        };
        Assert.Contains("etcd 3.5 cannot join", await host.RunAsync(Ours), StringComparison.Ordinal);
        Assert.Equal(Ours, host.Format);
    }

    [Fact]
    public async Task A_supervisor_that_restarts_the_old_program_on_converted_data_is_detected()
    {
        var host = new FakeDeployment(Ours);
        host.Changed = change =>
        {
            if (change == "end conversion")
                (host.Running, host.Format) = (Ours, Ours);
        };
        Assert.Contains("etcdnet was started instead of etcd", await host.RunAsync(Etcd), StringComparison.Ordinal);
        Assert.Equal(MigrationJournal.Finished, host.Journal?.Step);
    }

    [Fact]
    public async Task A_stop_command_without_effect_prevents_the_conversion()
    {
        var host = new FakeDeployment(Etcd) { IgnoresStop = true };
        Assert.Contains("still in use", await host.RunAsync(Ours), StringComparison.Ordinal);
        Assert.Equal("stop etcd", host.Changes[^1]);
    }

    [Theory]
    [InlineData("m3 is unavailable")]
    [InlineData("another host")]
    [InlineData("not a member of cluster")]
    public async Task The_cluster_is_checked_at_first_and_again_before_the_stop(string problem)
    {
        var (early, late) = (new FakeDeployment(Etcd), new FakeDeployment(Etcd));
        Cause(early);
        late.Changed = _ => Cause(late);
        Assert.Contains(problem, await early.RunAsync(Ours), StringComparison.Ordinal);
        Assert.Empty(early.Changes);
        Assert.Contains(problem, await late.RunAsync(Ours), StringComparison.Ordinal);
        Assert.Equal("back up", Assert.Single(late.Changes));

        void Cause(FakeDeployment host)
        {
            host.IsPeerDown = problem == "m3 is unavailable";
            host.IsLockedElsewhere = problem == "another host";
            host.ClusterId = problem == "not a member of cluster" ? 8UL : 7UL;
        }
    }

    [Fact]
    public async Task A_learner_is_migrated_without_a_leader_change_or_a_hash()
    {
        var host = new FakeDeployment(Etcd) { IsLearner = true, LocalHash = 5 };
        await AssertFinishesAsync(host, Ours);
        Assert.DoesNotContain("move leader", host.Changes);
    }

    [Fact]
    public async Task A_member_that_was_started_on_other_data_is_not_returned_to_the_outdated_data()
    {
        var host = new FakeDeployment(Etcd);
        host.Changed = change => host.UsesOtherData |= change == "start etcdnet";
        Assert.Contains("Not rolled back", await host.RunAsync(Ours), StringComparison.Ordinal);
        Assert.Contains("outdated copy", await host.RunAsync(Ours), StringComparison.Ordinal);
        Assert.Contains("outdated copy", await host.RunAsync(Etcd), StringComparison.Ordinal);
        Assert.DoesNotContain("stop etcdnet", host.Changes);
        Assert.Equal("start etcdnet", host.Changes[^1]);
    }

    [Fact]
    public async Task A_member_that_a_supervisor_restarts_on_other_data_is_not_rolled_back()
    {
        var host = new FakeDeployment(Etcd) { IgnoresStop = true };
        host.Changed = change => host.UsesOtherData |= change == "stop etcd";
        Assert.Contains("Not rolled back", await host.RunAsync(Ours), StringComparison.Ordinal);
        Assert.DoesNotContain("start etcd", host.Changes);

        (host.Running, host.UsesOtherData, host.Changed) = (null, false, null);
        Assert.Contains("outdated copy", await host.RunAsync(Ours), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("back up")]
    [InlineData("move leader")]
    public async Task A_member_that_moves_to_other_data_before_the_stop_is_not_stopped(string step)
    {
        var host = new FakeDeployment(Etcd);
        host.Changed = change => host.UsesOtherData |= change == step;
        Assert.Contains("Not rolled back", await host.RunAsync(Ours), StringComparison.Ordinal);
        Assert.Equal(step, host.Changes[^1]);

        (host.Running, host.UsesOtherData) = (null, false);
        Assert.Contains("seen running on a directory other", await host.RunAsync(Ours), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Etcd, Ours, "back up")]
    [InlineData(Etcd, Ours, "move leader")]
    [InlineData(Ours, Etcd, "back up")]
    [InlineData(Ours, Etcd, "move leader")]
    public async Task A_member_that_leaves_its_data_before_the_stop_and_does_not_respond_is_not_started(
        string source, string target, string step)
    {
        // A member that is unresponsive on another directory cannot be distinguished from a member that is down.
        var host = new FakeDeployment(source);
        host.Changed = change => host.Running = change == step ? null : host.Running;
        Assert.Contains("may be an outdated copy", await host.RunAsync(target), StringComparison.Ordinal);
        Assert.Contains("may be an outdated copy", await host.RunAsync(target), StringComparison.Ordinal);
        Assert.Null(await host.RunAsync(source));
        Assert.Equal(step, host.Changes[^1]);

        (host.Running, host.Changed) = (source, null);
        await AssertFinishesAsync(host, target);
    }

    [Fact]
    public async Task A_member_that_briefly_runs_on_other_data_during_the_stop_is_not_started()
    {
        var host = new FakeDeployment(Etcd) { IgnoresStop = true };
        host.Changed = change => host.UsesOtherData |= change == "stop etcd";
        host.Observed = () =>
        {
            if (host.UsesOtherData)
                (host.Running, host.UsesOtherData) = (null, false);
        };
        Assert.Contains("Not rolled back", await host.RunAsync(Ours), StringComparison.Ordinal);
        Assert.Equal("stop etcd", host.Changes[^1]);
    }

    [Theory]
    [InlineData(Ours)]
    [InlineData(Etcd)]
    public async Task Outdated_data_is_still_rejected_after_the_member_was_stopped(string next)
    {
        var host = new FakeDeployment(Etcd);
        host.Changed = change => host.UsesOtherData |= change == "start etcdnet";
        Assert.Contains("Not rolled back", await host.RunAsync(Ours), StringComparison.Ordinal);
        (host.Running, host.UsesOtherData, host.Changed) = (null, false, null);
        host.Changes.Clear();
        Assert.Contains("outdated copy", await host.RunAsync(next), StringComparison.Ordinal);
        Assert.Empty(host.Changes);
    }

    [Fact]
    public async Task A_directory_that_no_server_uses_is_rejected()
    {
        var host = new FakeDeployment(Etcd) { Running = null };
        Assert.Contains("outdated copy", await host.RunAsync(Ours), StringComparison.Ordinal);
        Assert.Empty(host.Changes);
    }

    [Theory]
    [InlineData(true, 0u, "has applied 1 of")]
    [InlineData(false, 5u, "data differs")]
    public async Task A_running_member_that_fails_verification_is_left_running(bool lags, uint hash, string problem)
    {
        var host = new FakeDeployment(Etcd);
        host.Changed = change =>
        {
            if (change == "start etcdnet")
                (host.Lags, host.LocalHash) = (lags, hash);
        };
        Assert.Contains(problem, await host.RunAsync(Ours), StringComparison.Ordinal);
        Assert.Contains(problem, await host.RunAsync(Ours), StringComparison.Ordinal);
        (host.Lags, host.LocalHash) = (false, 0);
        await AssertFinishesAsync(host, Ours);
        Assert.Equal("start etcdnet", host.Changes[^1]);
    }

    private static async Task<int> CountOperationsAsync(string source, string target)
    {
        var host = new FakeDeployment(source);
        Assert.Null(await host.RunAsync(target));
        return host.Operations;
    }

    private static async Task AssertFinishesAsync(FakeDeployment host, string target)
    {
        Assert.Null(await host.RunAsync(target));
        Assert.Equal(target, host.Running);
        Assert.Equal(MigrationJournal.Finished, host.Journal?.Step ?? MigrationJournal.Finished);
    }
}
