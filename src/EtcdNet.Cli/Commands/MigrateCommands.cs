using EtcdNet.Cli.Client;
using EtcdNet.Cli.Migration;
using EtcdNet.Cli.Terminal;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Options;
using EtcdNet.Core.Versioning;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;
using EtcdNet.Storage.Progress;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet migrate plan</c> and <c>etcdnet migrate run</c>.</summary>
internal static class MigrateCommands
{
    public static Command Plan { get; } = new("migrate plan", "", """
        Shows how to move a running cluster between etcd and EtcdNet.
        It lists versions, blockers, the order of the members and their commands, and changes nothing.
        It exits with 1 if there are blockers.
        """,
    [
        .. GoalFlags(MigrationGoal.EtcdNet, "Program to move to: etcdnet or etcd."),
        Command.Flag("data-dir", FlagKind.Text, "", "Data directory to show in the commands."),
        Command.Flag("wal-dir", FlagKind.Text, "", "WAL directory to show in the commands."),
        .. ClientCommand.Flags(),
    ], PlanAsync);

    public static Command Run { get; } = new("migrate run", "", $"""
        Moves the member on this host between etcd and EtcdNet while its cluster stays available.
        It checks the cluster, both services and the free space, takes a backup, moves leadership away, stops the
        member, converts its data in place, starts it, waits for it to catch up and compares hashes.
        It rolls back after a failure if that is safe. Repeat the command to resume after an interruption.

        /bin/sh runs the commands, with {ServiceCommands.ProgramVariable} set to the program to stop or start.
        """,
    [
        .. GoalFlags("", "Program to move to: etcdnet or etcd. Required."),
        .. StoppedMemberFlags.All,
        Command.Flag("stop", FlagKind.Text, "", "Command that stops the member. Required."),
        Command.Flag("start", FlagKind.Text, "", "Command that starts the member in the background. Required."),
        Command.Flag("rollback-stop", FlagKind.Text, "", "Command that stops the new program, if --stop cannot."),
        Command.Flag("rollback-start", FlagKind.Text, "", "Command that starts the old program, if --start cannot."),
        Command.Flag("new-config", FlagKind.Text, "", "YAML or environment file of the new program, to check it."),
        Command.Flag("skip-service-check", FlagKind.Bool, "false", "Do not check the settings of the two programs."),
        Command.Flag("skip-space-check", FlagKind.Bool, "false", "Do not check the free space beforehand."),
        Command.Flag("backup-dir", FlagKind.Text, ".", "Directory for the backup and the output of the commands."),
        Command.Flag("timeout", FlagKind.Duration, "5m", "Timeout of each command, each wait and the backup."),
        Command.Flag("max-learners", FlagKind.UInt32, "1", "The member's --max-learners."),
        .. ClientCommand.Flags().Where(static flag => flag.Name != "write-out"),
    ], RunAsync);

    /// <summary>Returns the flags that <see cref="ReadTarget"/> reads.</summary>
    public static Flag[] TargetFlags(string defaultTarget, string help) =>
    [
        Command.Flag("to", FlagKind.Choice, defaultTarget, help)
            with { Choices = [MigrationGoal.EtcdNet, MigrationGoal.Etcd] },
        Command.Flag("etcd-version", FlagKind.Text, "", "With --to etcd, the version that will run, such as 3.5."),
    ];

    private static Flag[] GoalFlags(string defaultTarget, string help) =>
    [
        .. TargetFlags(defaultTarget, help),
        Command.Flag("enable-v2", FlagKind.Bool, "false", "Import v2 data, for a server that has --enable-v2."),
    ];

    private static MigrationGoal ReadGoal(FlagValues flags) =>
        ReadTarget(flags) with { EnableV2 = flags.Bool("enable-v2") };

    /// <summary>Reads the program to move to, and its version.</summary>
    public static MigrationGoal ReadTarget(FlagValues flags)
    {
        string version = flags.Text("etcd-version");
        var goal = new MigrationGoal(Required(flags, "to")) { EtcdRelease = EtcdVersion.Minor(version) };
        return version.Length > 0 && (goal.EtcdRelease is null || goal.Target != MigrationGoal.Etcd)
            ? throw new ConfigurationException("--etcd-version needs --to etcd and a version such as 3.5", exitCode: 2)
            : goal;
    }

    /// <summary>Returns the value of a flag that must be given.</summary>
    public static string Required(FlagValues flags, string name) => flags.Text(name) is { Length: > 0 } text
        ? text
        : throw new ConfigurationException($"--{name} is required", exitCode: 2);

    private static async Task<int> PlanAsync(CommandCall call)
    {
        MigrationGoal goal = ReadGoal(call.Flags);
        bool hasV2Data = false;
        ClusterReport report = await ProbeCommand.MeasureAsync(call, Plan.Flags, async options =>
        {
            ClusterReport status = await ClusterProbe.StatusAsync(options).ConfigureAwait(false);
            hasV2Data = await V2DataProbe.FindsDataAsync(status, options).ConfigureAwait(false);
            return status;
        }).ConfigureAwait(false);
        var plan = new MigrationPlan(report, goal, hasV2Data);
        var printer = new PlanPrinter(report, plan, RunArguments(goal, call.Flags));
        if (ClientCommand.WantsJson(call))
            printer.WriteJson(call.Terminal.OutputStream);
        else
            printer.WriteTable(call.Terminal.OutputStream);
        return plan.Blockers.Count > 0 ? 1 : 0;
    }

    /// <summary>The old unit is disabled as well as stopped, so that a reboot does not start it.</summary>
    private static string RunArguments(MigrationGoal goal, FlagValues flags) =>
        $"migrate run --to {goal.Target}"
        + (goal.EtcdRelease is { } release ? $" --etcd-version {release}" : "")
        + (goal.EnableV2 ? " --enable-v2" : "")
        + $" --data-dir {(flags.Text("data-dir") is { Length: > 0 } data ? ShellCommand.Quote(data) : "DATA-DIR")}"
        + (flags.Text("wal-dir") is { Length: > 0 } log ? $" --wal-dir {ShellCommand.Quote(log)}" : "")
        + $" --stop 'systemctl disable --now ${ServiceCommands.ProgramVariable}'"
        + $" --start 'systemctl enable --now ${ServiceCommands.ProgramVariable}'";

    private static async Task<int> RunAsync(CommandCall call)
    {
        if (OperatingSystem.IsWindows())
            throw new ConfigurationException("migrate run needs a POSIX shell; on Windows, migrate manually");
        FlagValues flags = call.Flags;
        MigrationGoal goal = ReadGoal(flags);
        (string data, string? log) = StoppedMemberFlags.Read(call);
        var location = new MemberLocation(data, log);
        string backups = ReadBackupDirectory(flags, location);
        TimeSpan timeout = flags.Duration("timeout");
        if (timeout <= TimeSpan.Zero || timeout > TimeSpan.FromDays(1))
            throw new ConfigurationException("--timeout must be positive and at most 24h", exitCode: 2);
        var commands = new ServiceCommands(goal, Path.Combine(backups, "migration.log"), timeout)
        {
            Stop = Required(flags, "stop"),
            Start = Required(flags, "start"),
            RollbackStop = flags.Text("rollback-stop"),
            RollbackStart = flags.Text("rollback-start"),
            DataDirectory = location.Root,
        };
        ClientOptions options = await ClientCommand.ReadOptionsAsync(call, Run.Flags).ConfigureAwait(false);
        var progress = new ProgressMeter();
        var member = new MemberOptions
        {
            Name = "",
            DataDirectory = location.Root,
            LogDirectory = location.Log,
            PeerUrls = [],
            ClientUrls = [],
            // A rollback must import whatever v2 data it has exported.
            EnableV2 = goal.EnableV2 || goal.Target == MigrationGoal.Etcd,
            MaxLearners = (int)Math.Min(flags.Integer("max-learners"), int.MaxValue),
            Progress = progress,
        };
        using var display = new ProgressDisplay(call.Terminal.ErrorStream, progress, TimeProvider.System);
        try
        {
            using var host = new MigrationHost(member, commands)
            {
                BackupDirectory = backups,
                NewConfiguration = flags.Text("new-config"),
                ChecksServices = !flags.Bool("skip-service-check"),
                ChecksSpace = !flags.Bool("skip-space-check"),
            };
            await using var cluster = new MigrationCluster(
                options, backups, timeout, progress, report => ProbeCommand.WithConnection(report, options, call));
            var poller = new Poller(timeout, TimeProvider.System, static pause => Task.Delay(pause));
            await MemberMigration.RunAsync(goal, host, cluster, poller, line =>
            {
                progress.End();
                call.Terminal.OutputStream.WriteLine(line);
            }).ConfigureAwait(false);
            return 0;
        }
        catch (MigrationException error)
        {
            throw new ConfigurationException(error.Message);
        }
    }

    /// <summary>A conversion renames the <c>member</c> directory, so the backup must be elsewhere.</summary>
    private static string ReadBackupDirectory(FlagValues flags, MemberLocation location)
    {
        string path = Path.TrimEndingDirectorySeparator(Path.GetFullPath(Required(flags, "backup-dir")));
        return Paths.Contains(location.Member, path)
            ? throw new ConfigurationException($"--backup-dir must be outside {location.Member}", exitCode: 2)
            : path;
    }
}
