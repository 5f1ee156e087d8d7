using System.Globalization;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Rows;

/// <summary>Counts the system calls of processes with perf (Debian package linux-perf), which needs root.</summary>
internal static class SystemCallCounter
{
    private const string Event = "raw_syscalls:sys_enter";

    /// <summary>Returns the reason why system calls cannot be counted on this machine, or null.</summary>
    public static async Task<string?> FindObstacleAsync()
    {
        try
        {
            await CountAsync([Environment.ProcessId], static () => Task.CompletedTask);
            return null;
        }
        catch (Exception error)
        {
            return $"perf is missing or cannot read {Event}: {error.Message.ReplaceLineEndings(" ")}";
        }
    }

    /// <summary>Returns the number of system calls that the processes make while the work runs.</summary>
    public static async Task<double> CountAsync(IEnumerable<int> processes, Func<Task> work)
    {
        // perf counts while its command runs. The command reports that it has started, and ends with its input.
        await using Command perf = Command.Start(
            "perf", ["stat", "-x,", "-e", Event, "-p", string.Join(',', processes), "sh", "-c", "echo; exec cat"]);
        await perf.ReadLineAsync();
        await work();
        perf.Input.Close();
        string report = (await perf.FinishAsync(TimeSpan.FromMinutes(1))).Error;
        string? line = report.Split('\n').FirstOrDefault(static line => line.Contains(Event, StringComparison.Ordinal));
        return double.TryParse(line?.Split(',')[0], CultureInfo.InvariantCulture, out double count)
            ? count
            : throw new InvalidOperationException(report);
    }
}
