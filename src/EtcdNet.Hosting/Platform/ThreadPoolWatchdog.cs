using EtcdNet.Memory;

namespace EtcdNet.Hosting.Platform;

/// <summary>
/// Gives the thread pool spare threads while its work is delayed, for example by handlers that block on disk reads. The
/// pool itself adds only about two threads per second. Permanent spare threads would cost up to a tenth more CPU time,
/// because the pool wakes them for work that a running thread would have taken.
/// </summary>
/// <param name="isDelayed">Returns whether queued work waits too long for a thread.</param>
/// <param name="setSpareThreads">Sets the number of threads that the pool has above its default minimum.</param>
internal sealed class ThreadPoolWatchdog(Func<bool> isDelayed, Action<int> setSpareThreads)
{
    public const int SpareThreads = 6;

    /// <summary>The spare threads hide the cause of a delay, so they stay for this many checks after it.</summary>
    public const int ChecksToHold = 100;

    private static readonly TimeSpan s_interval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_delayMax = TimeSpan.FromMilliseconds(10);

    private int _checksLeft;

    /// <summary>Watches the pool until the process exits. A timer would not do, because it runs on the pool.</summary>
    public static void Start()
    {
        ThreadPool.GetMinThreads(out int workers, out int ports);
        var watchdog = new ThreadPoolWatchdog(IsPoolDelayed, spare => ThreadPool.SetMinThreads(workers + spare, ports));
        FailureScope.TryStartOptional(new Thread(watchdog.Run) { IsBackground = true, Name = "pool-watchdog" });
    }

    /// <summary>Whether the pool has a backlog that keeps a new work item waiting. Blocks while it finds out.</summary>
    public static bool IsPoolDelayed()
    {
        if (ThreadPool.PendingWorkItemCount == 0)
            return false;
        var probe = new TaskCompletionSource();
        FailureScope.Queue(null, static probe => probe.SetResult(), probe);
        return !probe.Task.Wait(s_delayMax);
    }

    /// <summary>Adds or removes the spare threads.</summary>
    public void Check()
    {
        if (isDelayed())
        {
            _checksLeft = ChecksToHold;
            setSpareThreads(SpareThreads);
        }
        else if (_checksLeft > 0 && --_checksLeft == 0)
        {
            setSpareThreads(0);
        }
    }

    private void Run()
    {
        while (true)
        {
            Thread.Sleep(s_interval);
            Check();
        }
    }
}
