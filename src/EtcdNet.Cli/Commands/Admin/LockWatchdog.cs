using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;
using EtcdNet.Cli.LocalCluster;

namespace EtcdNet.Cli.Commands.Admin;

/// <summary>
/// A second process of this program, which stops the command of <c>lock</c> if the first one is killed. It notices that
/// by the end of its standard input.
/// </summary>
internal sealed class LockWatchdog : IDisposable
{
    /// <summary>The first argument of the process.</summary>
    public const string Name = "lock-watchdog";

    private readonly Process _process;

    /// <summary>Starts the process. This must precede the start of the command.</summary>
    /// <param name="mark">See <see cref="LockedProcesses"/>.</param>
    /// <param name="grace">The time between SIGTERM and SIGKILL.</param>
    /// <exception cref="IOException">The process cannot start.</exception>
    public LockWatchdog(string mark, TimeSpan grace)
    {
        (string program, string[] before) = LocalMemberProcess.ThisProgram();
        try
        {
            _process = Process.Start(new ProcessStartInfo(program, [.. before, Name, mark, $"{grace.Ticks}"])
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            })!;
        }
        catch (Win32Exception error)
        {
            throw new IOException($"cannot start the watchdog, which only --keep-running omits: {error.Message}");
        }
    }

    /// <summary>Runs in the second process, and returns its exit code.</summary>
    public static async Task<int> RunAsync(string mark, string graceTicks)
    {
        // The terminal sends these to the whole job.
        using PosixSignalRegistration interrupt = Ignore(PosixSignal.SIGINT), quit = Ignore(PosixSignal.SIGQUIT),
            hangup = Ignore(PosixSignal.SIGHUP), terminate = Ignore(PosixSignal.SIGTERM);
        using var input = new StreamReader(Console.OpenStandardInput());
        // Without an ID, the mark still finds a command that has just started.
        int root = int.TryParse(await input.ReadToEndAsync().ConfigureAwait(false), out int id) ? id : int.MaxValue;
        var grace = new TimeSpan(long.Parse(graceTicks, CultureInfo.InvariantCulture));
        return await new LockedProcesses(root, mark).StopAsync(grace).ConfigureAwait(false) ? 0 : 1;

        static PosixSignalRegistration Ignore(PosixSignal signal) =>
            PosixSignalRegistration.Create(signal, static context => context.Cancel = true);
    }

    /// <summary>Passes on the ID of the command's first process.</summary>
    public void Watch(int id)
    {
        try
        {
            _process.StandardInput.Write(id);
        }
        catch (IOException)
        {
            // Ctrl+C has ended the watchdog while it started. The command must still be supervised.
        }
    }

    /// <summary>Ends the watchdog without any effect on the command.</summary>
    public void Dispose()
    {
        _process.Kill();
        _process.WaitForExit();
        _process.Dispose();
    }
}
