using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.EtcdCtl;

/// <summary>Tests etcdctl's operator commands: status, health, hash, members, alarms, compaction and backup.</summary>
public abstract class ClusterCommandTests(ServerFixture fixture, string program) : IClassFixture<ServerFixture>
{
    private readonly EtcdCtlTool _etcdctl = new(fixture.Server, program);

    [Fact]
    public async Task Make_mirror_copies_what_is_there_and_follows()
    {
        await using var destination = await ServerProcess.StartAsync();
        var mirrored = new EtcdCtlTool(destination, program);
        await _etcdctl.RunAsync("put", "mirror/a", "1");
        await using var mirror = _etcdctl.Start("make-mirror", "--prefix", "mirror/", destination.Endpoint);
        await Deadline.UntilAsync(async () => await mirrored.RunAsync("get", "mirror/a") == "mirror/a\n1\n", TimeSpan.FromSeconds(10));
        await _etcdctl.RunAsync("put", "mirror/b", "2");
        await Deadline.UntilAsync(async () => await mirrored.RunAsync("get", "mirror/b") == "mirror/b\n2\n", TimeSpan.FromSeconds(10));
        await _etcdctl.RunAsync("del", "mirror/a");
        await Deadline.UntilAsync(async () => (await mirrored.RunAsync("get", "mirror/a")).Length == 0, TimeSpan.FromSeconds(10));
    }

    [Fact]
    public async Task A_mirror_leads_to_a_real_etcd_and_back()
    {
        await using var etcd = await ServerProcess.StartAsync(ServerTarget.Oracle);
        var there = new EtcdCtlTool(etcd, program);
        await _etcdctl.RunAsync("put", "away/a", "1");
        await using var away = _etcdctl.Start("make-mirror", "--prefix", "away/", "--dest-prefix", "there/", etcd.Endpoint);
        await using var back = there.Start("make-mirror", "--prefix", "there/", "--dest-prefix", "back/", fixture.Server.Endpoint);
        await Deadline.UntilAsync(async () => await _etcdctl.RunAsync("get", "back/", "--prefix") == "back/a\n1\n", TimeSpan.FromSeconds(10));
        await _etcdctl.RunAsync("put", "away/b", "2");
        await _etcdctl.RunAsync("del", "away/a");
        await Deadline.UntilAsync(async () => await _etcdctl.RunAsync("get", "back/", "--prefix") == "back/b\n2\n", TimeSpan.FromSeconds(10));
    }

    [Fact]
    public async Task Check_datascale_stores_what_it_wants_and_cleans_up()
    {
        var result = await _etcdctl.TryAsync(null, ["check", "datascale", "--load", "s", "--auto-compact", "--auto-defrag"], TimeSpan.FromMinutes(2));
        Assert.Contains("PASS: Approximate system memory used : ", result.Output, StringComparison.Ordinal);
        Assert.Equal(0, result.ExitCode);
        Assert.Equal("", await _etcdctl.RunAsync("get", "/etcdctl-check-datascale/", "--prefix", "--keys-only"));
    }

    /// <summary>
    /// Runs a command with table output and converts the borders to the ASCII form of older etcdctl versions.
    /// </summary>
    private async Task<string> TableAsync(params string[] arguments) =>
        (await _etcdctl.RunAsync([.. arguments, "-w", "table"])).Replace('│', '|');

    /// <summary>Runs the tests with the system's etcdctl.</summary>
    public sealed class Debian(ServerFixture fixture) : ClusterCommandTests(fixture, EtcdCtlPrograms.Debian);

    /// <summary>Runs the tests with the newer etcdctl.</summary>
    public sealed class Newer(ServerFixture fixture) : ClusterCommandTests(fixture, EtcdCtlPrograms.Newer);
}
