using System.Text.Json;
using EtcdNet.Conformance.Commands;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Startup;

/// <summary>
/// Tests directory layouts on a real file system. Each start of EtcdNet is compared with <c>config check</c>. The shell
/// scripts run in a directory in which <c>data</c> is the data directory.
/// </summary>
public sealed class LayoutTests : IDisposable
{
    private const string Clutter = """
        for d in $(find . -type d); do
            echo mine > $d/notes.tmp; mkdir $d/bad $d/lost+found; echo mine > $d/bad/.file
            ln -s . $d/loop; ln -s missing $d/dangling; mkfifo $d/pipe
        done
        """;

    private const string ListClutter = """
        { find . -name loop -o -name dangling -o -name pipe -o -name lost+found; grep -rlx mine .; } | sort
        """;

    private readonly TempDirectory _directory = new();
    private ServerPlace _place = ServerPlace.OnLoopback("layout");

    private string Data => _directory.At("data");

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("", "")]
    [InlineData("data/wal", "")]
    [InlineData("wal", "ln -s $PWD/wal data/member/wal; mkdir other; ln -s ../other data/fixtures")]
    public async Task Other_files_keep_their_paths_through_import_restart_and_export(string wal, string script)
    {
        await WriteAsync(ServerTarget.Oracle, wal);
        string before = await ShellAsync($"{Clutter}\n{script}\n{ListClutter}");
        Assert.Contains("ignoring files", await AssertServesAsync(wal), StringComparison.Ordinal);
        // With other files in member/snap, the protection against etcd takes another form.
        await using (ServerProcess mistaken = Create(ServerTarget.Oracle, wal))
        {
            mistaken.Launch();
            Assert.NotEqual(0, await mistaken.WaitForExitAsync());
        }
        await AssertServesAsync(wal);
        await EtcdNetCommand.SucceedAsync(["recover", "--data-dir", Data, .. WalFlag(wal)]);
        await EtcdNetCommand.SucceedAsync(["export", "--data-dir", Data, .. WalFlag(wal), $"{Data}/bad"]);
        Assert.Equal(before, await ShellAsync(ListClutter));
        await using var etcd = ServerProcess.Create(ServerTarget.Oracle, _place, $"{Data}/bad");
        await ReadAsync(etcd);
    }

    [Theory]
    [InlineData(false, "data/wal", "mv data/wal moved", "moved", "may be an older copy")]
    [InlineData(false, "data/wal", "mv data/wal moved; ln -s ../moved data/wal", "moved", null)]
    [InlineData(false, "data/member/log", "test -f data/member/log/EtcdNet.wal", "data/member/log", null)]
    [InlineData(false, "", "mv data old; mv old/member data", "", "a part of a member")]
    [InlineData(false, "wal", "mv data old; mv wal data", "old", "a part of a member")]
    [InlineData(true, "", "mv data old; mv old/member data", "", "a part of a member")]
    [InlineData(true, "", "mkdir data/a.etcd; mv data/member data/a.etcd", "", "a.etcd does")]
    [InlineData(false, "", "", "added", null)]
    [InlineData(false, "", "mv data/member real; ln -s ../real data/member", "", null)]
    [InlineData(false, "", "rm -r data/member; ln -s ../unmounted data/member", "", "volume is mounted")]
    [InlineData(false, "data/wal", "", "", "start it with --wal-dir")]
    [InlineData(false, "data/wal", "rm -r data/wal", "data/wal", "empty or missing")]
    [InlineData(false, "data/wal", "rm -r data/member", "data/wal", "the marker")]
    [InlineData(false, "", "echo damaged > data/member/format", "", "is damaged")]
    [InlineData(true, "data/member/wal/inner", "", "data/member/wal/inner", null)]
    [InlineData(true, "data/wal", "", "", "its log (*.wal) is not in")]
    [InlineData(true, "data/wal", "rm -r data/member", "data/wal", "holds a log")]
    [InlineData(true, "", "mv data/member real; ln -s ../real data/member", "", "a link or a mount point")]
    public async Task A_changed_layout_starts_unless_data_could_be_lost(
        bool isEtcd, string firstWal, string script, string wal, string? error)
    {
        await WriteAsync(isEtcd ? ServerTarget.Oracle : ServerTarget.EtcdNet, firstWal);
        await ShellAsync(script);
        await (error is null ? AssertServesAsync(wal) : AssertRefusedAsync(wal, error));
    }

    [Fact]
    public async Task A_member_with_data_ignores_a_malformed_initial_cluster()
    {
        await WriteAsync(ServerTarget.Oracle, "");
        _place = _place with { InitialCluster = "layout=" };
        await using (ServerProcess etcd = Create(ServerTarget.Oracle, ""))
            await ReadAsync(etcd);
        Assert.Contains("empty URL given", await AssertServesAsync(""), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_snapshot_is_restored_into_the_directory_that_holds_it()
    {
        await WriteAsync(ServerTarget.Oracle, "");
        string before = await ShellAsync(
            $"mv data/member/snap/db data/backup.db; rm -r data/member; mkdir data/wal\n{Clutter}\n{ListClutter}");
        await EtcdNetCommand.SucceedAsync(
        [
            "snapshot", "restore", $"{Data}/backup.db", "--skip-hash-check", "--data-dir", Data,
            .. WalFlag("data/wal"), .. EtcdNetCommand.FlagsOf(_place),
        ]);
        await AssertServesAsync("data/wal");
        Assert.Equal(before, await ShellAsync($"test -s data/backup.db\n{ListClutter}"));
    }

    [Fact]
    public async Task Inaccessible_data_is_reported_as_a_permission_error()
    {
        if (Environment.IsPrivilegedProcess)
        {
            const string Drop = "--bounding-set=-dac_override,-dac_read_search";
            Require.Probe("needs permission to drop capabilities", $"setpriv {Drop} true");
            _place = _place with { Launcher = ["setpriv", Drop] };
        }
        await WriteAsync(ServerTarget.EtcdNet, "wal");
        string[] patterns =
            ["data", "data/member", "data/member/checkpoint/*", "data/member/store/0*/log.*", "wal", "wal/wal/*.log"];
        foreach (string pattern in patterns)
        {
            string path = (await ShellAsync($"ls -d $PWD/{pattern} | head -1; chmod 0 {pattern}")).Trim();
            await AssertRefusedAsync("wal", $"{path}: permission denied for user");
            CommandResult recover = await RunAsync(["recover", "--data-dir", Data, .. WalFlag("wal")]);
            Assert.Equal(1, recover.ExitCode);
            Assert.Contains("chown -R", recover.Error, StringComparison.Ordinal);
            await ShellAsync("chmod -R u+rwX .");
        }
        await ShellAsync("for d in $(find . -type d); do mkdir -m 0 $d/lost+found; done");
        await AssertServesAsync("wal");
        await ShellAsync("chmod -R u+rwX .");
    }

    private string[] WalFlag(string wal) => wal.Length == 0 ? [] : ["--wal-dir", _directory.At(wal)];

    private ServerProcess Create(ServerTarget target, string wal) =>
        ServerProcess.Create(target, _place, Data, WalFlag(wal));

    private async Task WriteAsync(ServerTarget target, string wal)
    {
        ServerTarget.RequireEtcdNet();
        await using ServerProcess server = Create(target, wal);
        await server.StartAsync();
        using (var client = new EtcdClient(server.ClientUrl))
            _ = (await client.PutAsync("key", "value")).Answer;
        await server.TerminateAsync();
    }

    private static async Task ReadAsync(ServerProcess server)
    {
        await server.StartAsync();
        using (var client = new EtcdClient(server.ClientUrl))
            Assert.Equal("value", (await client.RangeAsync("key")).Answer.Kvs.Single().Value.ToStringUtf8());
        await server.TerminateAsync();
    }

    private async Task<string> AssertServesAsync(string wal)
    {
        await using ServerProcess member = Create(ServerTarget.EtcdNet, wal);
        CommandResult check = await RunAsync(["config", "check", .. member.Arguments]);
        Assert.True(check.ExitCode is 0 or 3, check.Output + check.Error);
        await ReadAsync(member);
        return member.Log;
    }

    private async Task AssertRefusedAsync(string wal, string reason)
    {
        await using ServerProcess member = Create(ServerTarget.EtcdNet, wal);
        CommandResult check = await RunAsync(["config", "check", .. member.Arguments]);
        CommandResult start = await RunAsync([.. member.Arguments]);
        Assert.Equal((1, 1), (check.ExitCode, start.ExitCode));
        using var line = JsonDocument.Parse(start.Error.Trim().Split('\n')[^1]);
        string error = line.RootElement.GetProperty("error").GetString()!;
        Assert.Contains(reason, error, StringComparison.Ordinal);
        Assert.Contains($"error: {error}", check.Output, StringComparison.Ordinal);
    }

    private Task<CommandResult> RunAsync(string[] arguments) => Command.RunAsync(
        "env", [.. _place.Launcher, ServerTarget.EtcdNet.Binary, .. arguments], limit: TimeSpan.FromMinutes(1));

    private async Task<string> ShellAsync(string script)
    {
        CommandResult result = await Command.RunAsync("sh", ["-ec", $"cd \"$0\"\n{script}", _directory.Path]);
        Assert.True(result.ExitCode == 0, result.Error);
        return result.Output;
    }
}
