using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.EtcdCtl;

/// <summary>
/// Runs each session with etcdctl on one etcd and with etcdnet on another. A command must succeed with the same output
/// or fail with the same server error.
/// </summary>
public sealed class OwnCommandTests
{
    [Theory]
    [InlineData("auth.txt")]
    [InlineData("cluster.txt")]
    [InlineData("keys.txt")]
    [InlineData("leases.txt")]
    public async Task Etcdnet_prints_what_etcdctl_prints(string file)
    {
        ServerTarget.RequireEtcdNet();
        await using ServerProcess first = await ServerProcess.StartAsync(ServerTarget.Oracle, null, "--bcrypt-cost=4");
        await using ServerProcess second = await ServerProcess.StartAsync(ServerTarget.Oracle, null, "--bcrypt-cost=4");
        using var http = new HttpClient();
        (string etcdctl, string etcdnet) = (EtcdCtlPrograms.Newer, ServerTarget.EtcdNet.Binary);
        SessionSide theirs = new(first, etcdctl, http), ours = new(second, etcdctl, http);
        await theirs.BeginAsync();
        await ours.BeginAsync();
        var lines = SessionLine.ReadAll(Path.Combine(AppContext.BaseDirectory, "EtcdCtl", "Sessions", file));
        Assert.True(lines.Count(IsShared) > lines.Count / 2);
        var wrong = new List<string>();
        foreach (SessionLine line in lines)
        {
            // The other lines still run, because later ones depend on their effects.
            ours.Program = IsShared(line) ? etcdnet : etcdctl;
            var results = await Task.WhenAll(theirs.RunAsync(line), ours.RunAsync(line));
            var (expected, actual) = (results[0], results[1]);
            // etcdctl appends a notice about its next version to the result of a range deletion.
            expected.Printed = expected.Printed.Split("In etcd v3.6, the operation will be suspended")[0];
            string cause = expected.Printed.Split("Error: etcdserver: ") is [_, var rest] ? rest.Trim() : "";
            bool isSame = line.Fails
                ? actual.ExitCode is 1 or 2 && actual.Printed.Contains(cause, StringComparison.Ordinal)
                : actual == expected;
            if (IsShared(line) && !isSame)
                wrong.Add($"{line}\n--- etcdctl {expected}\n--- etcdnet {actual}");
        }
        Assert.True(wrong.Count == 0, string.Join('\n', wrong));
    }

    /// <summary>etcdctl 3.5 has no such command to compare with.</summary>
    [Fact]
    public async Task A_downgrade_is_validated_enabled_and_canceled()
    {
        ServerTarget.RequireEtcdNet();
        await using ServerProcess server = await ServerProcess.StartAsync(ServerTarget.EtcdNet);
        const string Valid = "Downgrade validate success, cluster version 3.6\n";
        await Deadline.UntilAsync(
            async () => (await RunAsync("validate", "3.5")).Output == Valid, TimeSpan.FromMinutes(1));
        Assert.Equal(1, (await RunAsync("enable", "3.1")).ExitCode);
        Assert.Equal(0, (await RunAsync("enable", "3.5")).ExitCode);
        Assert.Equal(1, (await RunAsync("validate", "3.5")).ExitCode);
        Assert.Equal(0, (await RunAsync("cancel")).ExitCode);

        Task<CommandResult> RunAsync(params string[] words) => Command.RunAsync(
            ServerTarget.EtcdNet.Binary, ["downgrade", .. words, "--endpoints", server.Endpoint, "--dial-timeout=1m"]);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_grant_fails_if_the_server_would_keep_the_earlier_access(bool isEtcd)
    {
        ServerTarget.RequireEtcdNet();
        await using var server = await ServerProcess.StartAsync(isEtcd ? ServerTarget.Oracle : ServerTarget.EtcdNet);
        await RoleAsync("add app");
        foreach (string grant in (string[])["readwrite a", "read a", "readwrite a b"])
            Assert.Empty((await RoleAsync($"grant-permission app {grant}")).Error);
        CommandResult narrower = await RoleAsync("grant-permission app read a b");
        Assert.Equal(1, narrower.ExitCode);
        Assert.Contains("revoke it", narrower.Error, StringComparison.Ordinal);
        Assert.Contains("Write:\n\t[a, b)", (await RoleAsync("get app")).Output, StringComparison.Ordinal);

        await RoleAsync("revoke-permission app a b");
        Assert.Empty((await RoleAsync("grant-permission app read a b")).Error);
        Assert.EndsWith("Write:\n", (await RoleAsync("get app")).Output, StringComparison.Ordinal);

        Task<CommandResult> RoleAsync(string words) => Command.RunAsync(ServerTarget.EtcdNet.Binary,
            ["role", .. words.Split(' '), "--endpoints", server.Endpoint, "--dial-timeout=1m", "--command-timeout=1m"]);
    }

    /// <summary>Whether both programs offer a command line. The command reference lists the differences.</summary>
    private static bool IsShared(SessionLine line) => line.Command switch
    {
        var words when words.Contains("--count-only") => words.Contains("fields"),
        ["user", "list", .., "fields"] => false,
        ["del", [not '-', ..], [not '-', ..]] or ["role", "grant-permission", _, _, "", "--prefix"] => false,
        ["get" or "put", .., "table"] or ["get", .., "--rev", "-1"] => false,
        ["get" or "put" or "del" or "compaction" or "defrag", ..] or ["endpoint", not "metrics", ..] => true,
        ["member" or "user" or "role" or "auth" or "alarm" or "lease" or "move-leader" or "txn", ..] => true,
        _ => false,
    };
}
