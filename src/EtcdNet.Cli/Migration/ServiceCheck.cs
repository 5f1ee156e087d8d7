using System.Diagnostics;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Core.Options;
using EtcdNet.Core.Versioning;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Storage.Etcd;

namespace EtcdNet.Cli.Migration;

/// <summary>
/// Checks, while the member runs, that the operator's commands would start the new program as the same member, and the
/// previous one again in a rollback. What it cannot see becomes a warning.
/// </summary>
/// <param name="goal">The goal of the migration.</param>
/// <param name="options">The member's directories, and the settings that affect an import.</param>
/// <param name="commands">The operator's commands.</param>
/// <param name="cluster">The cluster version; null if it is unknown.</param>
internal sealed class ServiceCheck(
    MigrationGoal goal, MemberOptions options, ServiceCommands commands, Version? cluster)
{
    private readonly MemberLocation _location = new(options.DataDirectory, options.LogDirectory);
    private readonly HostFindings _found = new();

    private Version? TargetRelease =>
        goal.Target == MigrationGoal.Etcd ? goal.EtcdRelease ?? _found.EtcdRelease ?? cluster : null;

    /// <summary>Returns the program and the etcd release of an executable; null if it does not tell them.</summary>
    public static async Task<(string Program, Version Release)?> IdentifyAsync(string executable, ServerLaunch? launch)
    {
        const string Label = "etcd Version: ";
        if (!ServerLaunch.IsServer(executable))
            return null;
        (int ExitCode, string Output)? result = launch is null
            ? await ServerLaunch.CaptureAsync(new ProcessStartInfo(executable, ["--version"])).ConfigureAwait(false)
            : await (launch with { Variables = new Dictionary<string, string>(), Directory = "/" })
                .RunAsync(executable, ["--version"]).ConfigureAwait(false);
        if (result is not (0, var text) || !text.StartsWith(Label, StringComparison.Ordinal)
            || EtcdVersion.Minor(text.Split('\n')[0][Label.Length..]) is not { } release)
            return null;
        bool isOurs = text.Contains("EtcdNet", StringComparison.Ordinal);
        return (isOurs ? MigrationGoal.EtcdNet : MigrationGoal.Etcd, release);
    }

    /// <summary>Runs the checks.</summary>
    /// <param name="newConfiguration">The file with the new service's settings; empty if it is not given.</param>
    public async Task<HostFindings> RunAsync(string newConfiguration)
    {
        ServerLaunch? running = await ServerLaunch.OfRunningAsync(_location).ConfigureAwait(false);
        FlagValues? current = null;
        if (running is not null)
            current = await CheckRollbackAsync(running).ConfigureAwait(false);
        else
            _found.Warnings.Add("the member's process is not visible, so its settings were not checked or compared");
        SystemdUnit? unit = await SystemdUnit.ShowAsync(commands.UnitToStart(goal.Target)).ConfigureAwait(false);
        ServerLaunch? next = unit is null ? null : await CheckUnitAsync(unit, goal.Target).ConfigureAwait(false);
        if (unit is { IsRunning: true } && unit.Name != await StoppedUnitAsync(goal.Source).ConfigureAwait(false))
            _found.Blockers.Add($"{unit.Name} is already running; stop it with: systemctl disable --now {unit.Name}");
        if (goal.Target == MigrationGoal.Etcd && _found.EtcdRelease is null && goal.EtcdRelease is null)
            await CheckInstalledEtcdAsync().ConfigureAwait(false);
        if (current?.Integer("max-learners") is { } learners && learners > options.MaxLearners
            && SettingsRules.HasLearnerLimit(TargetRelease))
            _found.Blockers.Add($"the member has --max-learners {learners}; pass it to this command");
        if (next is null && newConfiguration.Length > 0)
            next = ServerLaunch.OfFile(newConfiguration, running);
        if (next is not null)
        {
            await CheckTargetAsync(next, running, current).ConfigureAwait(false);
        }
        else if (unit?.Obstacle is null)
        {
            _found.Warnings.Add($"the settings that {goal.Target} will start with were not checked; name their file "
                + $"with --new-config. This prints the running member's: {ConfigCommand(null)}");
        }
        return _found;
    }

    private async Task<string?> StoppedUnitAsync(string program) =>
        (await SystemdUnit.ShowAsync(commands.UnitToStop(program)).ConfigureAwait(false))?.Name;

    /// <summary>Checks the start of the previous program, and returns the running member's settings.</summary>
    private async Task<FlagValues?> CheckRollbackAsync(ServerLaunch running)
    {
        SystemdUnit? unit = await SystemdUnit.ShowAsync(commands.UnitToStart(goal.Source)).ConfigureAwait(false);
        ServerLaunch? launch = unit is null ? null : await CheckUnitAsync(unit, goal.Source).ConfigureAwait(false);
        if (unit is { IsRunning: false, Obstacle: null })
            _found.Blockers.Add($"a rollback would start {unit.Name}, which is not in use; set --rollback-start");
        if (launch is null && !File.Exists(running.Executable))
            _found.Blockers.Add($"a rollback would fail, because {running.Executable} no longer exists");
        List<string> problems = [];
        FlagValues? restarted = await ReadAsync(launch ?? running, goal.Source, problems).ConfigureAwait(false);
        FlagValues? current = launch is null ? restarted : TryRead(running, goal.Source, []);
        if (launch is not null && restarted is not null && current is not null)
            problems.AddRange(SettingsRules.Compare(restarted, current));
        if (problems.Count > 0)
            _found.Blockers.Add(Summarize($"a rollback could not restart {(launch ?? running).Origin}", problems));
        if (current is null)
            return null;
        _found.ClientListeners.AddRange(current.Urls("listen-client-urls"));
        _found.PeerListeners.AddRange(current.Urls("listen-peer-urls"));
        return current;
    }

    /// <summary>Checks that a unit starts a program in a usable version, and that the commands can stop it.</summary>
    private async Task<ServerLaunch?> CheckUnitAsync(SystemdUnit unit, string program)
    {
        bool isTarget = program == goal.Target;
        if (unit.Obstacle is { } obstacle)
        {
            _found.Blockers.Add($"cannot start {program}: {obstacle}");
            return null;
        }
        if (await StoppedUnitAsync(program).ConfigureAwait(false) is { } other && other != unit.Name)
        {
            _found.Blockers.Add($"the commands start {program} as {unit.Name}, but would stop it as {other}; "
                + $"set {(isTarget ? "--rollback-stop" : "--rollback-start")}");
        }
        ServerLaunch? launch = await unit.ReadLaunchAsync().ConfigureAwait(false);
        if (launch is null || await IdentifyAsync(launch.Executable, launch).ConfigureAwait(false) is not { } found)
            return launch;
        if (found.Program != program)
        {
            _found.Blockers.Add($"the command to start {program} would start {found.Program} ({unit.Name}); "
                + $"correct {(isTarget ? "--start" : "--rollback-start")}");
            return null;
        }
        if (program != MigrationGoal.Etcd)
            return launch;
        if (isTarget && goal.EtcdRelease is { } given && given != found.Release)
            _found.Blockers.Add($"{unit.Name} starts etcd {found.Release}, but --etcd-version is {given}");
        else if (isTarget)
            _found.EtcdRelease = found.Release;
        else if (MigrationPlan.WhyCannotJoin(found.Release, cluster) is { } problem)
            _found.Blockers.Add($"a rollback would start etcd {found.Release} ({unit.Name}), but {problem}");
        return launch;
    }

    /// <summary>The commands may start any etcd, so the one on the path counts only if it needs a downgrade.</summary>
    private async Task CheckInstalledEtcdAsync()
    {
        string? path = (Environment.GetEnvironmentVariable("PATH") ?? "").Split(':').Where(Path.IsPathRooted)
            .Select(static directory => Path.Combine(directory, MigrationGoal.Etcd)).FirstOrDefault(File.Exists);
        if (path is null
            || await IdentifyAsync(path, null).ConfigureAwait(false) is not (MigrationGoal.Etcd, var release)
            || !(release < cluster))
            return;
        _found.Warnings.Add($"{path} is etcd {release}; set --etcd-version if the commands start another one");
        if (!EtcdVersion.IsTooOld(release.ToString()))
            _found.EtcdRelease = release;
    }

    private async Task CheckTargetAsync(ServerLaunch next, ServerLaunch? running, FlagValues? current)
    {
        List<string> problems = [];
        // Files of another user, even of root, would keep the previous program from starting again.
        if (running is not null && next.User != running.User)
            problems.Add($"it runs as {next.User}, but the member runs as {running.User}");
        FlagValues? settings = await ReadAsync(next, goal.Target, problems).ConfigureAwait(false);
        if (settings is not null && current is not null)
            problems.AddRange(SettingsRules.Compare(settings, current, TargetRelease));
        if (goal is { EnableV2: true, Target: MigrationGoal.EtcdNet } && settings?.Bool("enable-v2") == false)
            problems.Add("it lacks --enable-v2");
        if (settings is not null && (goal.EtcdRelease ?? _found.EtcdRelease) is { } release)
        {
            var flags = new FlagValues();
            ArgumentParser.Parse(next.Arguments, flags);
            problems.AddRange(flags.Given.Where(name => !SettingsRules.IsKnownTo(FlagTable.ByName[name], release))
                .Select(name => $"etcd {release} has no --{name}"));
        }
        if (problems.Count > 0)
        {
            string offer = running is null ? "" : !next.IsUnit
                ? $"\nThis prints the running member's settings as an environment file: {ConfigCommand(null)}"
                : $"\nThis gives it the running member's user and settings: {ConfigCommand(next.Origin)}";
            _found.Blockers.Add(Summarize($"{next.Origin} would not continue as this member", problems) + offer);
        }
        else if (settings is not null && current is not null
            && SettingsRules.Differences(settings, current).ToArray() is [_, ..] names)
        {
            _found.Warnings.Add($"{next.Origin} and the running member differ in {string.Join(", ", names)}");
        }
    }

    /// <summary>Reads the settings of a launch, and adds the reasons why it would not start on the data.</summary>
    private async Task<FlagValues?> ReadAsync(ServerLaunch launch, string program, List<string> problems)
    {
        if (TryRead(launch, program, problems) is not { } settings)
            return null;
        problems.AddRange(SettingsRules.CheckIdentity(settings, _location));
        if (problems.Count > 0 || program != MigrationGoal.EtcdNet)
            return settings;
        // A separate process has exactly the server's permissions.
        string? checker = launch.IsUnit ? launch.Executable : Environment.ProcessPath;
        (int ExitCode, string Output)? result = checker is not null && ServerLaunch.IsServer(checker)
            ? await launch.RunAsync(checker, ["config", "check", .. launch.Arguments]).ConfigureAwait(false)
            : null;
        const string Label = "error: ";
        if (result is (1, var output))
            problems.AddRange(output.Split('\n').Where(IsError).Select(static line => line[Label.Length..]));
        else if (result is not (0 or 3, _))
            _found.Warnings.Add($"etcdnet config check could not be run for {launch.Origin}");
        return settings;

        static bool IsError(string line) => line.StartsWith(Label, StringComparison.Ordinal);
    }

    private static FlagValues? TryRead(ServerLaunch launch, string program, List<string> problems)
    {
        try
        {
            return launch.ReadSettings(program);
        }
        catch (ConfigurationException error)
        {
            problems.Add(Redactor.Of(Hosting.Inspection.StartupChecks.Describe(error)));
            return null;
        }
    }

    private static string Summarize(string heading, List<string> problems) =>
        $"{heading}:{string.Concat(problems.Select(static problem => $"\n  - {problem}"))}";

    private string ConfigCommand(string? unit) => $"etcdnet migrate config --to {goal.Target}"
        + (TargetRelease is { } release ? $" --etcd-version {release}" : "")
        + $" --data-dir {ShellCommand.Quote(_location.Root)}"
        + (unit is null ? "" : $" --unit {ShellCommand.Quote(unit)}");
}
