using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Packages;

/// <summary>Installs the Debian package into a disposable copy of this system and runs it under systemd.</summary>
public sealed class DebianPackageTests
{
    private static readonly string[] s_state = ["systemctl", "show", "etcdnet", "--value", "--property"];

    [Fact]
    public async Task It_installs_a_service_that_keeps_its_data_and_leaves_them_when_it_goes()
    {
        ServerTarget.RequireNative();
        ThrowawayRoot.RequireSupport();
        string package = await PackageScript.MakeAsync("deb");
        Assert.Equal("", await PackageScript.SucceedAsync("lintian", "--fail-on", "error,warning", "--allow-root", package));
        await using ThrowawayRoot root = await ThrowawayRoot.CreateAsync();
        await root.SucceedAsync("dpkg", "--install", package);
        Assert.Equal("700 etcdnet etcdnet\n", await root.SucceedAsync("stat", "-c", "%a %U %G", "/var/lib/etcdnet"));
        Assert.Equal("", await root.SucceedAsync("systemd-analyze", "verify", "/lib/systemd/system/etcdnet.service"));
        await root.SucceedAsync("ls", "/usr/share/etcdnet/alerts.yml", "/usr/share/etcdnet/dashboard.json");
        Assert.True(await IsEnabledAsync(root));
        await KeepsDataAsync(root, package);

        await root.SucceedAsync("dpkg", "--remove", "etcdnet");
        await root.SucceedAsync("test", "-e", "/etc/etcdnet/etcdnet.yml");
        Assert.Contains("the data in /var/lib/etcdnet is kept", await root.SucceedAsync("dpkg", "--purge", "etcdnet"), StringComparison.Ordinal);
        Assert.Equal("fixtures\nmember\n", await root.SucceedAsync("ls", "/var/lib/etcdnet"));
        Assert.NotEqual(0, (await root.RunAsync("test", "-e", "/etc/etcdnet")).ExitCode);
    }

    /// <summary>
    /// Checks that the installed service responds right after each start, keeps its data and stops cleanly.
    /// </summary>
    private static async Task KeepsDataAsync(ThrowawayRoot root, string package)
    {
        Assert.Equal("notify\nactive\n", await StateAsync(root, "Type,ActiveState"));
        Assert.Equal("OK\n", await root.SucceedAsync("etcdctl", "put", "greeting", "hello"));
        await root.SucceedAsync("etcdnet", "health");
        string first = await StateAsync(root, "MainPID");
        await root.SucceedAsync("systemctl", "restart", "etcdnet");
        Assert.Equal("greeting\nhello\n", await root.SucceedAsync("etcdctl", "get", "greeting"));
        string second = await StateAsync(root, "MainPID");
        // Reinstalling the package, as in an upgrade, restarts the service.
        await root.SucceedAsync("dpkg", "--install", package);
        Assert.Equal("greeting\nhello\n", await root.SucceedAsync("etcdctl", "get", "greeting"));
        Assert.Equal(3, new[] { first, second, await StateAsync(root, "MainPID") }.Distinct().Count());

        await root.SucceedAsync("systemctl", "stop", "etcdnet");
        Assert.Equal("success\n0\n0\ninactive\n", await StateAsync(root, "Result,NRestarts,ExecMainStatus,ActiveState"));
        Assert.Equal(3, (await root.SucceedAsync("journalctl", "--unit", "etcdnet", "--no-pager")).Split("\"closed etcd server\"").Length - 1);
    }

    private static Task<string> StateAsync(ThrowawayRoot root, string properties) => root.SucceedAsync([.. s_state, properties]);

    [Fact]
    public async Task Beside_a_running_etcd_its_service_is_not_enabled()
    {
        ServerTarget.RequireNative();
        ThrowawayRoot.RequireSupport();
        string package = await PackageScript.MakeAsync("deb");
        await using ThrowawayRoot root = await ThrowawayRoot.CreateAsync();
        await using (Command etcd = root.Start("etcd", "--data-dir", "/tmp/etcd"))
        {
            await Deadline.UntilAsync(async () => (await root.RunAsync("etcdctl", "endpoint", "health")).ExitCode == 0, TimeSpan.FromSeconds(30));
            Assert.Contains("is in use, so the service is neither enabled nor started", await root.SucceedAsync("dpkg", "--install", package), StringComparison.Ordinal);
        }
        Assert.False(await IsEnabledAsync(root));
        await root.SucceedAsync("dpkg", "--install", package);
        Assert.False(await IsEnabledAsync(root));
        await root.SucceedAsync("dpkg", "--purge", "etcdnet");
        Assert.NotEqual(0, (await root.RunAsync("test", "-e", "/var/lib/etcdnet")).ExitCode);
    }

    private static async Task<bool> IsEnabledAsync(ThrowawayRoot root) =>
        (await root.RunAsync("test", "-L", "/etc/systemd/system/multi-user.target.wants/etcdnet.service")).ExitCode == 0;
}
