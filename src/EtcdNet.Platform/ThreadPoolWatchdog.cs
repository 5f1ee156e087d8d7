using EtcdNet.Runtime;

namespace EtcdNet.Platform;

/// <summary>How much work waits for the thread pool.</summary>
internal enum PoolLoad
{
    /// <summary>The pool gets one thread per processor.</summary>
    Light,

    /// <summary>Several items wait. The pool may add threads as it sees fit.</summary>
    Queued,

    /// <summary>An item has waited too long. The pool gets spare threads at once.</summary>
    Delayed,
}

/// <summary>
/// Fits the thread pool to its load. The pool itself adds only about two threads per second when handlers block on disk
/// reads, but also tries out further threads when it needs none. Those cost up to a tenth more CPU time, because the
/// pool wakes them for work that a running thread would have taken.
/// </summary>
/// <param name="measure">Returns the current load.</param>
/// <param name="resize">Sets the number of threads for a load.</param>
internal sealed class ThreadPoolWatchdog(Func<PoolLoad> measure, Action<PoolLoad> resize)
{
    public const int SpareThreads = 6;

    /// <summary>The spare threads hide the cause of a delay, so they stay for this many checks after it.</summary>
    public const int ChecksAfterDelay = 100;

    /// <summary>The pool may grow for this many checks after it had a queue.</summary>
    public const int ChecksAfterQueue = 10;

    /// <summary>With a single thread, every disk read would delay all other calls.</summary>
    private const int ThreadsMin = 2;

    private static readonly TimeSpan s_intervalMax = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_delayMax = TimeSpan.FromMilliseconds(10);

    private PoolLoad _sizedFor;
    private int _delayChecksLeft;
    private int _queueChecksLeft;

    /// <summary>Watches the pool until the process exits. A timer would not do, because it runs on the pool.</summary>
    /// <param name="heartbeatInterval">The pool sends Raft's heartbeats, so it is checked at least as often.</param>
    public static void Start(TimeSpan heartbeatInterval)
    {
        ThreadPool.GetMinThreads(out int workers, out int ports);
        ThreadPool.GetMaxThreads(out int workersMax, out int portsMax);
        void Resize(PoolLoad load)
        {
            int threads = Math.Max(workers + (load == PoolLoad.Delayed ? SpareThreads : 0), ThreadsMin);
            ThreadPool.SetMaxThreads(workersMax, portsMax);
            ThreadPool.SetMinThreads(threads, ports);
            if (load != PoolLoad.Light)
                return;
            // The threads that are busy now may be blocked for a long time, so they do not count toward the limit.
            ThreadPool.GetAvailableThreads(out int available, out _);
            ThreadPool.SetMaxThreads(threads + (workersMax - available), portsMax);
        }

        Resize(PoolLoad.Light);
        var watchdog = new ThreadPoolWatchdog(MeasurePool, Resize);
        TimeSpan interval = heartbeatInterval < s_intervalMax ? heartbeatInterval : s_intervalMax;
        var thread = new Thread(() => watchdog.Run(interval)) { IsBackground = true, Name = "pool-watchdog" };
        if (!FailureScope.TryStartOptional(thread))
            Resize(PoolLoad.Delayed);
    }

    /// <summary>Sizes the pool for the highest load that it has had recently.</summary>
    public void Check()
    {
        PoolLoad now = measure();
        _delayChecksLeft = now == PoolLoad.Delayed ? ChecksAfterDelay : Math.Max(0, _delayChecksLeft - 1);
        _queueChecksLeft = now == PoolLoad.Queued ? ChecksAfterQueue : Math.Max(0, _queueChecksLeft - 1);
        PoolLoad recent =
            _delayChecksLeft > 0 ? PoolLoad.Delayed : _queueChecksLeft > 0 ? PoolLoad.Queued : PoolLoad.Light;
        if (recent != _sizedFor)
            resize(_sizedFor = recent);
    }

    /// <summary>Blocks while it finds out whether the pool's backlog keeps a new work item waiting.</summary>
    private static PoolLoad MeasurePool()
    {
        long pending = ThreadPool.PendingWorkItemCount;
        if (pending == 0)
            return PoolLoad.Light;
        var probe = new TaskCompletionSource();
        FailureScope.Queue(null, static probe => probe.SetResult(), probe);
        // A single item usually waits only for a thread to wake up.
        return !probe.Task.Wait(s_delayMax) ? PoolLoad.Delayed : pending > 1 ? PoolLoad.Queued : PoolLoad.Light;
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
