using System.Globalization;

namespace EtcdNet.Platform;

/// <summary>What the threads of this process did in an interval, summed over all of them.</summary>
/// <param name="Running">Their CPU time.</param>
/// <param name="Waiting">How long they had work, but waited for a CPU. Omits threads that have exited.</param>
internal readonly record struct CpuInterval(TimeSpan Running, TimeSpan Waiting);

/// <summary>Reads the scheduler's statistics of this process. Not thread-safe.</summary>
internal sealed class CpuTimes
{
    private readonly double _nice = ProcFile.NiceValue("/proc/self");
    private Dictionary<string, long> _waits = [];
    private TimeSpan _running;

    /// <summary>Whether the kernel has these statistics. Only Linux does, and a sandbox may hide them.</summary>
    public static bool AreAvailable => Fields("/proc/self") is [not "0", _, ..];

    /// <summary>Returns the times since the previous call.</summary>
    /// <exception cref="IOException">The threads cannot be listed.</exception>
    public CpuInterval Take()
    {
        Dictionary<string, long> waits = new(_waits.Count);
        long nanoseconds = 0;
        foreach (string thread in Directory.EnumerateDirectories("/proc/self/task"))
        {
            long before = _waits.GetValueOrDefault(thread);
            long now = waits[thread] =
                Fields(thread) is [_, var text, ..] && long.TryParse(text, CultureInfo.InvariantCulture, out long wait)
                    ? wait
                    : before;
            // Background threads with a lower priority are meant to wait.
            if (now > before && ProcFile.NiceValue(thread) <= _nice)
                nanoseconds += now - before;
        }
        TimeSpan running = Environment.CpuUsage.TotalTime;
        var interval = new CpuInterval(running - _running, TimeSpan.FromMicroseconds(nanoseconds / 1000));
        (_waits, _running) = (waits, running);
        return interval;
    }

    private static string[]? Fields(string thread) =>
        ProcFile.Lines($"{thread}/schedstat").FirstOrDefault()?.Split(' ');
}
