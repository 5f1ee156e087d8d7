using System.Diagnostics;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Testing.Load;

/// <summary>Tracks the progress of the load clients. Thread-safe.</summary>
public sealed class LoadProgress
{
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(60);
    private long _reads;
    private long _writes;
    private long _lastWrite = Stopwatch.GetTimestamp();
    private long _longestGap;

    /// <summary>The number of completed reads.</summary>
    public long Reads => Interlocked.Read(ref _reads);

    /// <summary>The number of acknowledged writes.</summary>
    public long Writes => Interlocked.Read(ref _writes);

    /// <summary>The longest time without a successful write.</summary>
    public TimeSpan LongestGap => Stopwatch.GetElapsedTime(0, Interlocked.Read(ref _longestGap));

    /// <summary>Records a successful operation.</summary>
    public void Acknowledged(bool isWrite)
    {
        if (!isWrite)
        {
            Interlocked.Increment(ref _reads);
            return;
        }

        Interlocked.Increment(ref _writes);
        long now = Stopwatch.GetTimestamp();
        long gap = now - Interlocked.Exchange(ref _lastWrite, now);
        long longest;
        while (gap > (longest = Interlocked.Read(ref _longestGap)) && Interlocked.CompareExchange(ref _longestGap, gap, longest) != longest)
        {
        }
    }

    /// <summary>
    /// Waits for the given number of additional acknowledged writes, which shows that the cluster is available.
    /// </summary>
    /// <exception cref="TimeoutException">The writes did not complete within a minute.</exception>
    public async Task MoreWritesAsync(int count)
    {
        long wanted = Writes + count;
        await Deadline.UntilAsync(() => Task.FromResult(Writes >= wanted), _limit);
    }
}
