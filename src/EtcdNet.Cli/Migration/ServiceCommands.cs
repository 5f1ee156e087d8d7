using System.ComponentModel;
using System.Diagnostics;

namespace EtcdNet.Cli.Migration;

/// <summary>
/// Runs the operator's commands that stop and start the member. The commands may contain secrets, so messages never
/// quote them.
/// </summary>
/// <param name="goal">The goal of the migration.</param>
/// <param name="log">The file that receives the commands' output.</param>
/// <param name="timeout">The limit of each command.</param>
internal sealed class ServiceCommands(MigrationGoal goal, string log, TimeSpan timeout)
{
    /// <summary>The variable that tells a command which program to stop or start.</summary>
    public const string ProgramVariable = "ETCDNET_MIGRATE_PROGRAM";

    // The output goes to a file. A daemon that inherited a pipe would block its reader, or die when the pipe closes.
    private const string Launcher =
        """umask=$(umask); umask 077; log=$1; true 2>/dev/null >>"$log" || log=/dev/null; umask "$umask"; """
        + """exec /bin/sh -c "$2" </dev/null >>"$log" 2>&1""";

    /// <summary>Stops the previous program.</summary>
    public required string Stop { get; init; }

    /// <summary>Starts the target program.</summary>
    public required string Start { get; init; }

    /// <summary>Stops the target program; empty to use <see cref="Stop"/>.</summary>
    public string RollbackStop { get; init; } = "";

    /// <summary>Starts the previous program; empty to use <see cref="Start"/>.</summary>
    public string RollbackStart { get; init; } = "";

    /// <summary>The member's data directory, which the commands receive for <see cref="StartupFence"/>.</summary>
    public string DataDirectory { get; init; } = "";

    /// <summary>Returns the systemd unit that is stopped for a program; null if the command does not show it.</summary>
    public string? UnitToStop(string program) => SystemdUnit.NamedBy(StopCommand(program), program);

    /// <summary>Returns the systemd unit that is started for a program; null if the command does not show it.</summary>
    public string? UnitToStart(string program) => SystemdUnit.NamedBy(StartCommand(program), program);

    /// <summary>Runs the command that stops a program, and returns why it failed, or null.</summary>
    public Task<string?> StopAsync(string program) => RunAsync("stop", StopCommand(program), program, default);

    /// <summary>Runs the command that starts a program, and returns why it failed, or null.</summary>
    public Task<string?> StartAsync(string program, CancellationToken abort = default) =>
        RunAsync("start", StartCommand(program), program, abort);

    private string StopCommand(string program) =>
        program == goal.Target && RollbackStop.Length > 0 ? RollbackStop : Stop;

    private string StartCommand(string program) =>
        program == goal.Source && RollbackStart.Length > 0 ? RollbackStart : Start;

    private async Task<string?> RunAsync(string action, string command, string program, CancellationToken abort)
    {
        var start = new ProcessStartInfo("/bin/sh", ["-c", Launcher, "sh", log, command]);
        start.Environment[ProgramVariable] = program;
        start.Environment[StartupFence.DataVariable] = DataDirectory;
        // A server that the command starts must not inherit the operator's credentials.
        start.Environment.Remove("ETCDCTL_USER");
        start.Environment.Remove("ETCDCTL_PASSWORD");
        string subject = $"the command to {action} {program}";
        try
        {
            using Process process = Process.Start(start)!;
            using var limit = CancellationTokenSource.CreateLinkedTokenSource(abort);
            limit.CancelAfter(timeout);
            try
            {
                await process.WaitForExitAsync(limit.Token).ConfigureAwait(false);
            }
            catch (OperationCanceledException)
            {
                process.Kill(entireProcessTree: true);
                await process.WaitForExitAsync(CancellationToken.None).ConfigureAwait(false);
                return $"{subject} did not finish within --timeout; its output is in {log}";
            }
            return process.ExitCode == 0 ? null : $"{subject} exited with {process.ExitCode}; its output is in {log}";
        }
        catch (Exception error) when (error is Win32Exception or AggregateException)
        {
            return $"{subject} could not be run or killed: {error.Message}";
        }
    }
}
