using System.Diagnostics;
using System.Runtime.InteropServices;

namespace EtcdNet.Benchmarks.Wide.Programs;

/// <summary>Sums the cost of operations, from a clock of CPU seconds. Not thread-safe.</summary>
internal sealed partial class CostMeter(Func<double> cpuSeconds)
{
    public Cost Cost { get; private set; } = new(0, 0, 0);

    /// <summary>Returns the CPU time of all child processes that have ended.</summary>
    public static double EndedChildrenSeconds()
    {
        const int Children = -1;
        // struct rusage begins with the user and the system time, each in seconds and microseconds.
        Span<long> usage = stackalloc long[18];
        return ReadUsage(Children, usage) == 0
            ? usage[0] + usage[2] + ((usage[1] + usage[3]) / 1e6)
            : throw new InvalidOperationException("getrusage failed");
    }

    /// <summary>Measures one operation, and returns its result.</summary>
    public async Task<T> AddAsync<T>(Func<Task<T>> operation)
    {
        (double cpu, long started) = (cpuSeconds(), Stopwatch.GetTimestamp());
        T result = await operation();
        double seconds = Stopwatch.GetElapsedTime(started).TotalSeconds;
        Cost = new(Cost.CpuSeconds + cpuSeconds() - cpu, Cost.Seconds + seconds, Cost.Operations + 1);
        return result;
    }

    [LibraryImport("libc", EntryPoint = "getrusage")]
    private static partial int ReadUsage(int who, Span<long> usage);
}
