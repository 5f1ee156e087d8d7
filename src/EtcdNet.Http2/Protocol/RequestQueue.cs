using System.IO.Pipelines;
using EtcdNet.Http2.Sockets;

namespace EtcdNet.Http2.Protocol;

/// <summary>
/// Runs what the client's frames have set going: new requests, and handlers that waited for more of theirs. What arrived together is run one after the
/// other by one thread, and the answers leave together. That is the thread that has read the frames (<see cref="LoopThread"/>), where somebody notices when a
/// request takes long, and takes over what is left. A thread of the pool asks for another one beforehand.
/// </summary>
/// <param name="flush">Sends the responses of a batch.</param>
/// <param name="failed">Receives exceptions, which must not end the thread that other connections share.</param>
internal sealed class RequestQueue(Action flush, Action<Exception> failed) : PipeScheduler, IThreadPoolWorkItem
{
    [ThreadStatic]
    private static RequestQueue? s_running;

    /// <summary>More than any client has that waits for its answers.</summary>
    private const int WaitingMax = 1000;

    // Not a ConcurrentQueue, which takes a kilobyte of each idle connection.
    private readonly Queue<(Action<object?> Action, object? State)> _waiting = new();
    private readonly Lock _gate = new();
    private int _isAsked;
    private int _readingThread;

    /// <summary>Whether this thread runs requests of the connection now, and flushes when it is through.</summary>
    public bool IsRunning => ReferenceEquals(s_running, this);

    /// <summary>Adds a request; <see cref="Release"/> follows.</summary>
    public void Add(Http2Stream stream) => Add(static state => ((Http2Stream)state!).Run(), stream);

    /// <summary>Adds a handler that waited.</summary>
    public override void Schedule(Action<object?> action, object? state)
    {
        Add(action, state);
        // Deadlines and the end of the server wake handlers up too.
        if (Environment.CurrentManagedThreadId != Volatile.Read(ref _readingThread))
            Start();
    }

    /// <summary>This thread reads frames: what they set going waits for the last of them.</summary>
    public void Hold() => Volatile.Write(ref _readingThread, Environment.CurrentManagedThreadId);

    /// <summary>The frames have been read.</summary>
    public void Release()
    {
        Volatile.Write(ref _readingThread, 0);
        int count;
        lock (_gate)
            count = _waiting.Count;
        if (count == 0)
            return;
        Start();
        // Who sends more than can be run is held up by it. What waits behind a long request is taken over by whoever was asked.
        if (count > WaitingMax)
            Run();
    }

    void IThreadPoolWorkItem.Execute()
    {
        // A full fence: what is added while this is still 1 must be seen below, since nobody is asked for it.
        Interlocked.Exchange(ref _isAsked, 0);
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
        if (Interlocked.Exchange(ref _isAsked, 1) == 0)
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
            // What one leaves behind (the current activity) is not the next one's.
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
