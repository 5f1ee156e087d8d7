using EtcdNet.Cli.Migration;

namespace EtcdNet.Host.Tests.Migration;

/// <summary>Tests migrations whose commands would start, or do start, the wrong server.</summary>
public sealed class WrongServerTests
{
    private const string Etcd = MigrationGoal.Etcd;
    private const string Ours = MigrationGoal.EtcdNet;
    private const string Reached = "Clients may have reached the wrong server";

    [Fact]
    public async Task A_blocker_on_the_host_or_its_version_of_etcd_prevents_every_change()
    {
        var host = new FakeDeployment(Ours) { ClusterVersion = "3.6.0" };
        host.Findings.Blockers.Add("no space");
        host.Findings.EtcdRelease = new Version(3, 5);
        AssertSays(await host.RunAsync(Etcd), "no space", "downgrade enable 3.5", "was not stopped");
        Assert.Empty(host.Changes);
    }

    [Theory]
    [InlineData(Etcd, Ours, 9UL, 8UL, false)]
    [InlineData(Ours, Etcd, 9UL, 8UL, true)]
    [InlineData(Ours, Etcd, FakeDeployment.LocalId, 7UL, false)]
    public async Task A_server_outside_the_cluster_is_stopped_at_once(
        string source, string target, ulong member, ulong cluster, bool startHangs)
    {
        FakeDeployment host = WithStranger(source, target, new Responder(member, cluster, 1));
        host.StartHangs = startHangs;
        AssertSays(await host.RunAsync(target), "Rolled back", Reached, "does not have what they wrote");
        Assert.Equal($"stop {target}", host.Changes[host.Changes.IndexOf($"start {target}") + 1]);
        Assert.Equal(source, host.Running);
    }

    [Fact]
    public async Task A_server_that_cannot_be_stopped_is_reported_and_is_stopped_by_the_next_run()
    {
        FakeDeployment host = WithStranger(Ours, Etcd, new Responder(9, 8, 1));
        host.Changed += change => host.IgnoresStop |= change == "start etcd";
        AssertSays(await host.RunAsync(Etcd), "Not rolled back", "may still be running", Reached);
        (host.IgnoresStop, host.Changed) = (false, null);
        Assert.Null(await host.RunAsync(Ours));
        Assert.Equal((Ours, null), (host.Running, host.Stranger));
    }

    [Fact]
    public async Task Data_that_was_forced_into_a_cluster_of_its_own_is_never_started_again()
    {
        var host = new FakeDeployment(Ours);
        host.Changed = change => host.Stranger = change == "start etcd" ? new(FakeDeployment.LocalId, 7, 1) : null;
        AssertSays(await host.RunAsync(Etcd), "Not rolled back", "a cluster of its own", Reached);
        AssertSays(await host.RunAsync(Ours), "a cluster of its own");
        Assert.Equal("stop etcd", host.Changes[^1]);
    }

    [Fact]
    public async Task An_etcd_below_the_cluster_version_is_stopped_even_if_another_member_is_down()
    {
        var host = new FakeDeployment(Ours) { ClusterVersion = "3.6.0", LocalVersion = "3.6.14" };
        host.Changed = change =>
        {
            if (change.StartsWith("start", StringComparison.Ordinal))
                (host.LocalVersion, host.IsPeerDown) = (change == "start etcd" ? "3.5.30" : "3.6.14", true);
        };
        host.Findings.EtcdRelease = new Version(3, 6);
        string? error = await host.RunAsync(Etcd);
        AssertSays(error, "etcd 3.5.30 was started, but the cluster is at version 3.6", "Rolled back", Reached);
        Assert.DoesNotContain("does not have what they wrote", error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("its data directory is /other", "It served no client")]
    [InlineData(null, "clients may have reached it")]
    public async Task Only_a_refusal_proves_that_no_client_was_served(string? refusal, string expected)
    {
        var host = new FakeDeployment(Etcd);
        host.Changed = change =>
        {
            if (change == "start etcdnet")
                (host.Running, host.Refusal) = (null, refusal);
        };
        string? error = await host.RunAsync(Ours);
        AssertSays(error, "Rolled back", expected);
        Assert.Equal(refusal is null, error!.Contains("may have reached", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Wrong_endpoints_of_a_resumed_run_stop_nothing()
    {
        var host = new FakeDeployment(Etcd);
        host.Changed = change => host.KillAt = change == "start etcdnet" ? 0 : host.KillAt;
        Assert.Equal("killed", await host.RunAsync(Ours));
        host.ClusterId = 8;
        AssertSays(await host.RunAsync(Ours), "not a member of cluster");
        Assert.Equal("start etcdnet", host.Changes[^1]);
    }

    private static FakeDeployment WithStranger(string source, string target, Responder stranger)
    {
        var host = new FakeDeployment(source);
        host.Changed = change =>
        {
            if (change == $"start {target}")
                (host.Stranger, host.UsesOtherData) = (stranger, true);
        };
        return host;
    }

    private static void AssertSays(string? message, params string[] parts) =>
        Assert.All(parts, part => Assert.Contains(part, message, StringComparison.Ordinal));
}
