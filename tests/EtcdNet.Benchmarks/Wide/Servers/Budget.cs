using System.Diagnostics;

namespace EtcdNet.Benchmarks.Wide.Servers;

/// <summary>
/// Hands out the numbers of operations until the time or the numbers run out. The clocks start with the first
/// operation, so that they exclude connecting. Thread-safe.
/// </summary>
internal sealed class Budget(Func<double> cpuSeconds, TimeSpan length, int first, int end)
{
    private readonly Lock _gate = new();
    private long _started;
    private double _cpuSecondsAtStart;

    /// <summary>The number of operations so far.</summary>
    public int Used { get; private set; }

    /// <summary>The time since the first operation.</summary>
    public TimeSpan Elapsed => Stopwatch.GetElapsedTime(_started);

    /// <summary>The servers' CPU time since the first operation.</summary>
    public double CpuSeconds => cpuSeconds() - _cpuSecondsAtStart;

    /// <summary>Returns the number of the next operation, or null at the end.</summary>
    public int? Next()
    {
        lock (_gate)
        {
            if (Used == 0)
                (_cpuSecondsAtStart, _started) = (cpuSeconds(), Stopwatch.GetTimestamp());
            return first + Used >= end || (Used > 0 && Elapsed > length) ? null : first + Used++;
        }
    }

    /// <summary>Repeats an operation in concurrent loops. It receives the loop's index and its own number.</summary>
    public Task RepeatAsync(int loops, Func<int, int, Task> operation) =>
        Task.WhenAll(Enumerable.Range(0, loops).Select(async loop =>
        {
            while (Next() is { } number)
                await operation(loop, number);
        }));
}
