using System.IO.Pipelines;
using EtcdNet.Epoll.Sockets;

namespace EtcdNet.Epoll.Protocol;

/// <summary>
/// Runs new requests, and resumes handlers that were waiting for request data. Work that arrived together runs in
/// sequence on one thread, and its responses are sent together. That thread is usually the <see cref="LoopThread"/>
/// that read the frames; if it stalls, the loop's watchdog hands the remaining work to another thread. A thread pool
/// thread has no watchdog, so before it runs an item, it schedules another thread for the remaining items.
/// </summary>
/// <param name="flush">Sends the responses of a batch.</param>
/// <param name="failed">Receives exceptions, which must not end the thread that other connections share.</param>
internal sealed class RequestQueue(Action flush, Action<Exception> failed) : PipeScheduler, IThreadPoolWorkItem
{
    [ThreadStatic]
    private static RequestQueue? s_running;

    /// <summary>
    /// The queue length above which the thread that reads frames runs the requests itself, and so stops reading. A
    /// client that waits for its responses does not reach this length.
    /// </summary>
    private const int WaitingMax = 1000;

    // Not a ConcurrentQueue, which would cost a kilobyte of memory for each idle connection.
    private readonly Queue<(Action<object?> Action, object? State)> _waiting = new();
    private readonly Lock _gate = new();
    private int _isScheduled;
    private int _readingThread;

    /// <summary>
    /// Whether the calling thread is running this queue's work, and will therefore flush the responses afterwards.
    /// </summary>
    public bool IsRunning => ReferenceEquals(s_running, this);

    /// <summary>Queues a request. The caller must then call <see cref="Release"/>.</summary>
    public void Add(Http2Stream stream) => Add(static state => ((Http2Stream)state!).Run(), stream);

    /// <summary>Queues the continuation of a handler.</summary>
    public override void Schedule(Action<object?> action, object? state)
    {
        Add(action, state);
        // The reading thread starts the queue in Release. Deadlines and shutdown resume handlers from other threads,
        // which must start it here.
        if (Environment.CurrentManagedThreadId != Volatile.Read(ref _readingThread))
            Start();
    }

    /// <summary>Defers queued work until the calling thread has read the current batch of frames.</summary>
    public void Hold() => Volatile.Write(ref _readingThread, Environment.CurrentManagedThreadId);

    /// <summary>Starts the deferred work after a batch of frames has been read.</summary>
    public void Release()
    {
        Volatile.Write(ref _readingThread, 0);
        int count;
        lock (_gate)
            count = _waiting.Count;
        if (count == 0)
            return;
        Start();
        // The reading thread runs a long queue itself, which stops it from reading more. If a request blocks it, the
        // work item that Start has just queued runs the remaining requests on another thread.
        if (count > WaitingMax)
            Run();
    }

    void IThreadPoolWorkItem.Execute()
    {
        // Clear the flag with a full fence. Work that was added while the flag was set has scheduled no run of its own,
        // so this run must see it in the queue.
        Interlocked.Exchange(ref _isScheduled, 0);
        Run();
    }

    private void Add(Action<object?> action, object? state)
    {
        lock (_gate)
            _waiting.Enqueue((action, state));
    }

    private bool TryTake(out (Action<object?> Action, object? State) work, out bool isLast)
    {
        lock (_gate)
        {
            bool isTaken = _waiting.TryDequeue(out work);
            isLast = _waiting.Count == 0;
            return isTaken;
        }
    }

    private void Start()
    {
        if (Interlocked.Exchange(ref _isScheduled, 1) == 0)
            LoopThread.Run(this);
    }

    private void Run()
    {
        ExecutionContext? context = ExecutionContext.Capture();
        s_running = this;
        while (TryTake(out (Action<object?> Action, object? State) work, out bool isLast))
        {
            if (!isLast && !LoopThread.IsCurrent)
                Start();
            Invoke(work.Action, work.State);
            // Ambient state, such as the current activity, must not leak into the next request.
            if (context is not null)
                ExecutionContext.Restore(context);
        }
        s_running = null;
        Invoke(static state => ((Action)state!)(), flush);
    }

    private void Invoke(Action<object?> action, object? state)
    {
        try
        {
            action(state);
        }
        catch (Exception error)
        {
            failed(error);
        }
    }
}
