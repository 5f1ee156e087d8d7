using EtcdNet.Memory;

namespace EtcdNet.Epoll.Sockets;

/// <summary>The state of one thread of a <see cref="SocketLoop"/>.</summary>
/// <param name="queues">The work queues of the loop.</param>
internal sealed class LoopThread(LoopQueues queues)
{
    /// <summary>The size of the receive buffer.</summary>
    public const int BufferBytes = 64 << 10;

    /// <summary>
    /// The response bytes that a thread may send directly while it handles one socket event or work item (an
    /// iteration). Sending them takes about a millisecond, and any single etcd value fits in the limit.
    /// </summary>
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

    /// <summary>Whether the calling thread is a loop thread, which a watchdog monitors for stalls.</summary>
    public static bool IsCurrent => s_current is not null;

    /// <summary>The work queues of the calling thread's loop, or null if it is not a loop thread.</summary>
    public static LoopQueues? CurrentQueues => s_current?._queues;

    /// <summary>Whether the thread is serving a connection or work item. Guarded by the loop's lock.</summary>
    public bool IsBusy { get; private set; }

    /// <summary>
    /// Whether no other thread could take over if this one stalled. In that case this thread only reads sockets, and
    /// the thread pool runs the resulting work.
    /// </summary>
    public bool IsIrreplaceable { get; set; }

    /// <summary>The receive buffer of this thread.</summary>
    public byte[] Buffer => _buffer ??= GC.AllocateUninitializedArray<byte>(BufferBytes, pinned: true);

    /// <summary>
    /// Schedules work that received bytes have triggered. A loop thread runs it after the current read; other threads
    /// queue it to the thread pool.
    /// </summary>
    public static void Run(IThreadPoolWorkItem work)
    {
        if (s_current is not { } thread || Interlocked.CompareExchange(ref thread._next, work, null) is not null)
            FailureScope.Queue(FailureScope.Current, work, preferLocal: true);
    }

    /// <summary>
    /// Schedules a short work item after the already queued work: on the calling thread's loop if it has one, and
    /// otherwise on the thread pool.
    /// </summary>
    public static void RunSoon(IThreadPoolWorkItem work)
    {
        if (CurrentQueues is { } queues)
            queues.Post(work);
        else
            FailureScope.Queue(FailureScope.Current, work);
    }

    /// <summary>
    /// Counts response bytes against the limit for the current socket event or work item (<c>TurnBytesMax</c>). Returns
    /// false if the limit is exceeded or the caller is not a loop thread.
    /// </summary>
    public static bool Spend(long bytes) => s_current is { } thread && (thread._turnBytes += bytes) <= TurnBytesMax;

    /// <summary>Binds this object to the calling thread.</summary>
    public void Enter() => s_current = this;

    /// <summary>
    /// Records that the thread starts its next socket event or work item (busy), or starts to wait. Either counts as
    /// progress and resets the count of response bytes. Requires the loop's lock.
    /// </summary>
    public void SetBusy(bool isBusy)
    {
        _turns++;
        _turnBytes = 0;
        IsBusy = isBusy;
    }

    /// <summary>Runs the work that <see cref="Run"/> has scheduled on this thread.</summary>
    public void RunNext()
    {
        while (Interlocked.Exchange(ref _next, null) is { } work)
            RunHere(work);
    }

    /// <summary>
    /// Runs a work item on this thread, unless <c>IsIrreplaceable</c> is set. If this thread stalls, another one
    /// may execute the same item concurrently (see <see cref="Relieve"/>).
    /// </summary>
    public void RunHere(IThreadPoolWorkItem work)
    {
        if (IsIrreplaceable)
        {
            FailureScope.Queue(FailureScope.Current, work);
            return;
        }
        Volatile.Write(ref _running, work);
        work.Execute();
        Volatile.Write(ref _running, null);
    }

    /// <summary>
    /// Whether the thread is busy and has made no progress since the last call. Requires the loop's lock.
    /// </summary>
    public bool IsHeldUp()
    {
        bool hasMoved = _turnsSeen != _turns;
        _turnsSeen = _turns;
        return IsBusy && !hasMoved;
    }

    /// <summary>
    /// Queues the running and the next work item of this stalled thread to the thread pool. The running item drains a
    /// queue, so a second thread can safely execute it at the same time and take over the rest of that queue.
    /// </summary>
    public void Relieve()
    {
        if (Volatile.Read(ref _running) is { } running)
            FailureScope.Queue(FailureScope.Current, running);
        if (Interlocked.Exchange(ref _next, null) is { } next)
            FailureScope.Queue(FailureScope.Current, next);
    }
}
