using EtcdNet.Memory;

namespace EtcdNet.AspNetCore.Platform;

/// <summary>
/// Gives the thread pool spare threads while its work is delayed, for example by handlers that block on disk reads. The
/// pool itself adds only about two threads per second. At other times it is limited to one thread per processor. More
/// would cost up to a tenth more CPU time, because the pool wakes them for work that a running thread would have taken.
/// </summary>
/// <param name="isDelayed">Returns whether queued work waits too long for a thread.</param>
/// <param name="setSpareThreads">Sets the number of threads that the pool has above its usual minimum.</param>
internal sealed class ThreadPoolWatchdog(Func<bool> isDelayed, Action<int> setSpareThreads)
{
    public const int SpareThreads = 6;

    /// <summary>The spare threads hide the cause of a delay, so they stay for this many checks after it.</summary>
    public const int ChecksToHold = 100;

    /// <summary>With a single thread, every disk read would delay all other calls.</summary>
    private const int ThreadsMin = 2;

    private static readonly TimeSpan s_intervalMax = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_delayMax = TimeSpan.FromMilliseconds(10);

    private int _checksLeft;

    /// <summary>Watches the pool until the process exits. A timer would not do, because it runs on the pool.</summary>
    /// <param name="heartbeatInterval">The pool sends Raft's heartbeats, so it is checked at least as often.</param>
    public static void Start(TimeSpan heartbeatInterval)
    {
        ThreadPool.GetMinThreads(out int workers, out int ports);
        ThreadPool.GetMaxThreads(out int workersMax, out int portsMax);
        void SetSpareThreads(int spare)
        {
            int threads = Math.Max(workers + spare, ThreadsMin);
            ThreadPool.SetMaxThreads(workersMax, portsMax);
            ThreadPool.SetMinThreads(threads, ports);
            if (spare > 0)
                return;
            // The threads that are busy now may be blocked for a long time, so they do not count toward the limit.
            ThreadPool.GetAvailableThreads(out int available, out _);
            ThreadPool.SetMaxThreads(threads + (workersMax - available), portsMax);
        }

        SetSpareThreads(0);
        var watchdog = new ThreadPoolWatchdog(IsPoolDelayed, SetSpareThreads);
        TimeSpan interval = heartbeatInterval < s_intervalMax ? heartbeatInterval : s_intervalMax;
        var thread = new Thread(() => watchdog.Run(interval)) { IsBackground = true, Name = "pool-watchdog" };
        if (!FailureScope.TryStartOptional(thread))
            SetSpareThreads(SpareThreads);
    }

    /// <summary>Adds the spare threads if work is delayed, or removes them when the last delay is old.</summary>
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

    /// <summary>Whether the pool has a backlog that keeps a new work item waiting. Blocks while it finds out.</summary>
    private static bool IsPoolDelayed()
    {
        if (ThreadPool.PendingWorkItemCount == 0)
            return false;
        var probe = new TaskCompletionSource();
        FailureScope.Queue(null, static probe => probe.SetResult(), probe);
        return !probe.Task.Wait(s_delayMax);
    }

    private void Run(TimeSpan interval)
    {
        while (true)
        {
            Thread.Sleep(interval);
            Check();
        }
    }
}
