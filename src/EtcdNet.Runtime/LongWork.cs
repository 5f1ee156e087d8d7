using System.Runtime.CompilerServices;

namespace EtcdNet.Runtime;

/// <summary>
/// Runs long work on a bounded number of threads outside the thread pool, so that lease renewals, health checks and
/// Raft messages never queue behind it. A method awaits a <see cref="Turn"/>, and then runs on such a thread until it
/// next has to wait. Thread-safe.
/// </summary>
/// <remarks>
/// Each lane has its own threads and serves its queue in order, so work waits only for work of a similar length. Code
/// on a lane may block on a disk, but never on other queued work. A lane belongs to the <see cref="WorkLanes"/> of a
/// member, and needs no shutdown: its threads start on demand and end when they are idle.
/// </remarks>
public sealed class LongWork
{
    /// <summary>Work on this many keys or similar items takes about a millisecond, and needs no lane.</summary>
    public const int ShortItemsMax = 1000;

    /// <summary>The most items for one turn in <see cref="WorkLanes.Medium"/>.</summary>
    public const int MediumItemsMax = 20_000;

    /// <summary>Copying this many bytes counts as one item.</summary>
    public const int BytesPerItem = 1 << 10;

    private const int IdleMilliseconds = 1000;

    [ThreadStatic]
    private static LongWork? s_current;

    private readonly string _name;
    private readonly bool _isForSteps;
    private readonly LinkedList<Waiter> _queue = []; // also the monitor
    private int _threads;
    private int _idleThreads;

    internal LongWork(string name, bool isForSteps = false)
    {
        _name = name;
        _isForSteps = isForSteps;
    }

    /// <summary>The threads of each lane. They outnumber the processors, because some may wait for a disk.</summary>
    public static int ThreadsMax => Environment.ProcessorCount + 2;

    /// <summary>The lane of the calling thread, or null.</summary>
    public static LongWork? Current => s_current;

    /// <summary>The number of turns that have not started yet.</summary>
    public int Waiting
    {
        get
        {
            lock (_queue)
                return _queue.Count;
        }
    }

    /// <summary>Continues in this lane. Medium work also stays in any other lane that it is in.</summary>
    public Turn EnterAsync(CancellationToken cancellation) =>
        new(s_current == this || (_isForSteps && s_current is not null) ? null : this, cancellation);

    /// <summary>Continues in this lane after the work that waits for it now. Call it between steps.</summary>
    public Turn YieldAsync(CancellationToken cancellation) =>
        new(s_current == this && Waiting == 0 ? null : this, cancellation);

    private void Add(Action resume, CancellationToken cancellation)
    {
        var waiter = new Waiter(resume);
        var node = new LinkedListNode<Waiter>(waiter);
        bool needsThread;
        lock (_queue)
        {
            _queue.AddLast(node);
            if (cancellation.CanBeCanceled)
                waiter.Registration = cancellation.UnsafeRegister(_ => MoveToPool(node), null);
            needsThread = _queue.Count > _idleThreads && _threads < ThreadsMax;
            _threads += needsThread ? 1 : 0;
            Monitor.Pulse(_queue);
        }
        if (needsThread && !FailureScope.TryStartOptional(new Thread(Run) { IsBackground = true, Name = _name }))
            OnThreadRefused();
    }

    // Without any thread, delaying short calls is better than not answering long ones.
    private void OnThreadRefused()
    {
        lock (_queue)
        {
            _threads--;
            while (_threads == 0 && _queue.First is { } node)
                MoveToPool(node);
        }
    }

    private void MoveToPool(LinkedListNode<Waiter> node)
    {
        lock (_queue)
        {
            if (node.List is null)
                return;
            _queue.Remove(node);
        }
        FailureScope.Queue(null, static waiter => waiter.Resume(), node.Value);
    }

    private void Run()
    {
        s_current = this;
        while (TryRunNext())
        {
        }
    }

    // A method of its own, so that an idle thread does not keep the last call and its response alive.
    [MethodImpl(MethodImplOptions.NoInlining)]
    private bool TryRunNext()
    {
        Waiter next;
        lock (_queue)
        {
            for (bool isWoken = true; _queue.Count == 0;)
            {
                if (!isWoken)
                {
                    _threads--;
                    return false;
                }
                _idleThreads++;
                isWoken = Monitor.Wait(_queue, IdleMilliseconds);
                _idleThreads--;
            }
            next = _queue.First!.Value;
            _queue.RemoveFirst();
        }
        next.Resume();
        return true;
    }

    /// <summary>An awaitable move to a lane. The default value continues at once.</summary>
    /// <param name="lane">The lane to queue for, or null to continue on the calling thread.</param>
    /// <param name="cancellation">Ends the wait at once with an <see cref="OperationCanceledException"/>.</param>
    public readonly struct Turn(LongWork? lane, CancellationToken cancellation) : INotifyCompletion
    {
        /// <summary>Whether the caller continues without a wait.</summary>
        public bool IsCompleted => lane is null;

        /// <summary>Supports <c>await</c>.</summary>
        public Turn GetAwaiter() => this;

        /// <summary>Queues the rest of an async method, which restores its own execution context.</summary>
        public void OnCompleted(Action continuation) => lane!.Add(continuation, cancellation);

        /// <summary>Throws if the work was cancelled.</summary>
        public void GetResult() => cancellation.ThrowIfCancellationRequested();
    }

    private sealed class Waiter(Action resume)
    {
        public CancellationTokenRegistration Registration { get; set; }

        public void Resume()
        {
            Registration.Unregister();
            resume();
        }
    }
}
