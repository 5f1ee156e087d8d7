namespace EtcdNet.Http2.Sockets;

/// <summary>A thread of a <see cref="SocketLoop"/>, as others see it.</summary>
/// <param name="queues">Of the loop.</param>
internal sealed class LoopThread(LoopQueues queues)
{
    /// <summary>What is read at a time.</summary>
    public const int BufferBytes = 64 << 10;

    /// <summary>What answers may take of one turn: about a millisecond, and any single value.</summary>
    private const int TurnBytesMax = 2 << 20;

    [ThreadStatic]
    private static LoopThread? s_current;

    private readonly LoopQueues _queues = queues;
    private byte[]? _buffer;
    private IThreadPoolWorkItem? _next;
    private IThreadPoolWorkItem? _running;
    private long _turns;
    private long _turnsSeen;
    private long _turnBytes;

    /// <summary>Whether this thread is one: somebody notices when it is held up.</summary>
    public static bool IsCurrent => s_current is not null;

    /// <summary>Where work waits for this thread and those beside it; null when it is none.</summary>
    public static LoopQueues? CurrentQueues => s_current?._queues;

    /// <summary>Whether it is with a connection now. Under the lock of the loop.</summary>
    public bool IsBusy { get; private set; }

    /// <summary>
    /// Whether no thread could take over if this one stalled. It then only reads, and the thread pool runs the work.
    /// </summary>
    public bool IsIrreplaceable { get; set; }

    /// <summary>For what this thread receives.</summary>
    public byte[] Buffer => _buffer ??= GC.AllocateUninitializedArray<byte>(BufferBytes, pinned: true);

    /// <summary>Runs what the bytes of a connection have set going: on this thread when it has read them, if it is one that reads, and else on one of the pool.</summary>
    public static void Run(IThreadPoolWorkItem work)
    {
        if (s_current is not { } thread || Interlocked.CompareExchange(ref thread._next, work, null) is not null)
            ThreadPool.UnsafeQueueUserWorkItem(work, preferLocal: true);
    }

    /// <summary>Runs something short after what is there to do already: on this thread if it is one that reads, and else on one of the pool.</summary>
    public static void RunSoon(IThreadPoolWorkItem work)
    {
        if (CurrentQueues is { } queues)
            queues.Post(work);
        else
            ThreadPool.UnsafeQueueUserWorkItem(work, preferLocal: false);
    }

    /// <summary>Counts bytes of answers. False when other connections have waited for long enough, or this thread is none.</summary>
    public static bool Spend(long bytes) => s_current is { } thread && (thread._turnBytes += bytes) <= TurnBytesMax;

    /// <summary>This thread is it from now on.</summary>
    public void Enter() => s_current = this;

    /// <summary>It begins with the next connection, or waits for one. Under the lock of the loop.</summary>
    public void SetBusy(bool isBusy)
    {
        _turns++;
        _turnBytes = 0;
        IsBusy = isBusy;
    }

    /// <summary>Runs what has been set going.</summary>
    public void RunNext()
    {
        while (Interlocked.Exchange(ref _next, null) is { } work)
            RunHere(work);
    }

    /// <summary>Runs work of which another thread can take a part (<see cref="Relieve"/>).</summary>
    public void RunHere(IThreadPoolWorkItem work)
    {
        if (IsIrreplaceable)
        {
            ThreadPool.UnsafeQueueUserWorkItem(work, preferLocal: false);
            return;
        }
        Volatile.Write(ref _running, work);
        work.Execute();
        Volatile.Write(ref _running, null);
    }

    /// <summary>Whether it is where it was the last time that this was asked. Under the lock of the loop.</summary>
    public bool IsHeldUp()
    {
        bool hasMoved = _turnsSeen != _turns;
        _turnsSeen = _turns;
        return IsBusy && !hasMoved;
    }

    /// <summary>Has the thread pool do what waits behind the request that holds it up. What is running is a queue that is emptied: two can do that.</summary>
    public void Relieve()
    {
        if (Volatile.Read(ref _running) is { } running)
            ThreadPool.UnsafeQueueUserWorkItem(running, preferLocal: false);
        if (Interlocked.Exchange(ref _next, null) is { } next)
            ThreadPool.UnsafeQueueUserWorkItem(next, preferLocal: false);
    }
}
