using System.Globalization;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Costs;

/// <summary>Runs the Linux perf profiler (Debian package linux-perf). Kernel stacks require root.</summary>
internal static class Perf
{
    private static readonly TimeSpan _limit = TimeSpan.FromMinutes(5);

    /// <summary>
    /// Samples processes while the work runs. Returns the stacks by process, with one function per line, innermost
    /// first.
    /// </summary>
    /// <exception cref="InvalidOperationException">No samples were recorded.</exception>
    public static async Task<ILookup<int, string>> SampleAsync(IEnumerable<int> processes, Func<Task> work)
    {
        using var files = new TempDirectory();
        string data = files.At("perf.data");
        await using Command perf = Command.Start("perf", ["record", "--no-buildid", "-e", "cpu-clock", "-F", "1500", "-g", "-o", data, "-p", string.Join(',', processes)]);
        await work();
        await Command.RunAsync("kill", [$"{perf.Id}"]);
        CommandResult recorded = await perf.FinishAsync(_limit);
        CommandResult listed = await Command.RunAsync("perf", ["script", "-i", data, "--no-inline", "-F", "pid,ip,sym"], limit: _limit);
        string[] samples = listed.Output.Split("\n\n", StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        return samples.Length > 0
            ? samples.ToLookup(static sample => int.Parse(sample.Split('\n', 2)[0], CultureInfo.InvariantCulture))
            : throw new InvalidOperationException($"perf has no samples: {recorded.Error}{listed.Error}");
    }
}
