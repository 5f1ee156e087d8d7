using EtcdNet.Cli.Migration;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Host.Tests.Migration;

/// <summary>Tests how the operator's stop and start commands are run.</summary>
public sealed class ServiceCommandsTests : IDisposable
{
    private static readonly MigrationGoal s_goal = new(MigrationGoal.EtcdNet);
    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Commands_are_told_the_program_and_write_to_the_log()
    {
        var commands = new ServiceCommands(s_goal, _directory.At("the log"), TimeSpan.FromSeconds(30))
        {
            Stop = "echo stop $ETCDNET_MIGRATE_PROGRAM",
            Start = "echo start $ETCDNET_MIGRATE_PROGRAM >&2",
            RollbackStart = "echo back $ETCDNET_MIGRATE_PROGRAM; exit 3 # secret",
        };
        Assert.Null(await commands.StopAsync("etcd"));
        Assert.Null(await commands.StartAsync("etcdnet"));
        Assert.Null(await commands.StopAsync("etcdnet"));
        string? failure = await commands.StartAsync("etcd");
        Assert.Contains("exited with 3", failure, StringComparison.Ordinal);
        Assert.DoesNotContain("secret", failure, StringComparison.Ordinal);
        Assert.Equal(
            "stop etcd\nstart etcdnet\nstop etcdnet\nback etcd\n",
            await File.ReadAllTextAsync(_directory.At("the log")));
    }

    [Fact]
    public async Task A_command_runs_without_a_writable_log_and_is_killed_at_its_timeout()
    {
        var commands = new ServiceCommands(s_goal, _directory.At("missing/log"), TimeSpan.FromMilliseconds(200))
        {
            Stop = "tail -f /dev/null",
            Start = "true",
        };
        Assert.Contains("did not finish", await commands.StopAsync("etcd"), StringComparison.Ordinal);
    }
}
