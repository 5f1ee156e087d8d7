using System.Collections.Concurrent;
using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;
using EtcdNet.Memory;

namespace EtcdNet.Epoll.Sockets;

/// <summary>
/// An event loop that waits for sockets, reads them and runs the received requests on one thread, so that no other
/// thread has to be woken. Responses that other threads have produced are written here too (see <see cref="Post"/>). A
/// standby thread acts as a watchdog. It takes over when a request stalls the loop, so that connections do not block
/// each other, and it joins in when the loop falls behind.
/// </summary>
internal sealed class SocketLoop : IDisposable
{
    /// <summary>The most threads that a loop starts, however many of them are stalled.</summary>
    public const int ThreadsMax = 32;

    private const int StandbyThreadsMax = 2;

    /// <summary>With this many busy threads the CPU is saturated, and more threads would not help.</summary>
    private static readonly int s_activeThreadsMax = 4 * Environment.ProcessorCount;

    /// <summary>
    /// How often the standby thread checks for stalls. It also starts to serve the loop when an event or work item has
    /// waited this long.
    /// </summary>
    private static readonly TimeSpan s_watchdogInterval = TimeSpan.FromMilliseconds(10);

    /// <summary>How often the standby thread checks for stalls while the loop is idle.</summary>
    private static readonly TimeSpan s_idle = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// The maximum delay of work from <see cref="PostLast"/>. It is about the duration of a write to a fast disk.
    /// </summary>
    private static readonly TimeSpan s_lastMax = TimeSpan.FromMicroseconds(300);

    /// <summary>
    /// The maximum delay of work from <see cref="PostLast"/> while consecutive epoll calls return a full batch. Reading
    /// one batch takes about this long.
    /// </summary>
    private static readonly TimeSpan s_lastMaxWhenBehind = TimeSpan.FromMicroseconds(1500);

    private readonly string _name;
    private readonly Action<Exception>? _onError;
    private readonly TimeProvider _time;
    private readonly Epoll _epoll = new();
    private readonly ConcurrentDictionary<long, SocketConnection> _connections = new();
    private readonly object _gate = new();
    private readonly List<LoopThread> _threads = [];
    private readonly LoopQueues _queues;
    private readonly LoopLoad _load;
    private readonly Queue<(IThreadPoolWorkItem Work, long At)> _posted = new();
    private readonly Queue<(IThreadPoolWorkItem Work, long At)> _postedLast = new();
    private bool _isCalled; // the thread in epoll_wait is being woken
    private bool _hasBacklog; // the last two polls returned full batches
    private int _resultCount;
    private int _resultsTaken;
    private long _resultsAt;
    private long _lastCheckAt;
    private int _standbyThreads;
    private int _activeThreads; // threads that were busy and making progress at the last check
    private bool _isAwaited; // a thread is in epoll_wait
    private bool _isWatched; // a standby thread is acting as the watchdog
    private bool _isIdle;
    private bool _isClosed;

    /// <param name="name">The name of the loop's threads.</param>
    /// <param name="onError">Receives the exceptions that close a connection. It must not throw.</param>
    /// <param name="time">The clock that measures delays; null for the system's.</param>
    public SocketLoop(string name, Action<Exception>? onError = null, TimeProvider? time = null)
    {
        (_name, _onError, _time) = (name, onError, time ?? TimeProvider.System);
        _queues = new LoopQueues(Post, PostLast);
        _load = new LoopLoad(_time);
        lock (_gate)
        {
            StartThread(standsBy: false);
            StartThread(standsBy: true);
        }
    }

    /// <summary>The scope of the embedded member that created the loop, or null.</summary>
    public FailureScope? Scope { get; } = FailureScope.Current;

    /// <summary>
    /// Whether work from <see cref="PostLast"/> waits until a poll finds no more input. If not, it waits only for the
    /// sockets that were ready together, which saves a system call but makes smaller batches.
    /// </summary>
    public bool PollsBeforeLast { get; init; } = true;

    /// <summary>Starts reading a connection.</summary>
    /// <exception cref="Win32Exception">The kernel cannot register the socket.</exception>
    public void Add(SocketConnection connection)
    {
        _connections[connection.Number] = connection;
        try
        {
            _epoll.Watch(connection.Socket.SafeHandle, connection.Number);
        }
        catch (Win32Exception)
        {
            Remove(connection);
            throw;
        }
    }

    /// <summary>Reports an unexpected exception on one of the connections.</summary>
    public void Report(Exception error) => _onError?.Invoke(error);

    /// <summary>Unregisters a connection. Call this before its socket is closed.</summary>
    public void Remove(SocketConnection connection) => _connections.TryRemove(connection.Number, out _);

    /// <summary>
    /// Queues a short work item, which a loop thread runs between two socket events without waking the thread pool. If
    /// the item stalls, a second thread executes it concurrently, and the item must let that thread take over the
    /// remaining work. Any thread may call this.
    /// </summary>
    public void Post(IThreadPoolWorkItem work) => Post(work, _posted);

    /// <summary>
    /// Like <see cref="Post(IThreadPoolWorkItem)"/>, but runs the item after all available input has been read, or
    /// after a maximum delay.
    /// </summary>
    public void PostLast(IThreadPoolWorkItem work) => Post(work, _postedLast);

    private void Post(IThreadPoolWorkItem work, Queue<(IThreadPoolWorkItem Work, long At)> queue)
    {
        lock (_gate)
        {
            if (_isClosed)
            {
                FailureScope.Queue(Scope, work);
                return;
            }
            queue.Enqueue((work, _time.GetTimestamp()));
            if (!_isAwaited || _isCalled)
                return;
            _isCalled = true;
        }
        try
        {
            // Wake the thread after releasing the lock, which is the first thing that it needs.
            _epoll.Call();
        }
        catch (ObjectDisposedException)
        {
            // The loop has stopped in the meantime, and has run the item or moved it to the thread pool.
        }
    }

    /// <summary>Stops the threads. Queued work moves to the thread pool.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            if (_isClosed)
                return;
            _isClosed = true;
            while (_posted.TryDequeue(out (IThreadPoolWorkItem Work, long At) left) || _postedLast.TryDequeue(out left))
                FailureScope.Queue(Scope, left.Work);
            Monitor.PulseAll(_gate);
            // The last thread to exit disposes of the epoll instance.
            _epoll.Call();
        }
    }

    private void StartThread(bool standsBy)
    {
        var thread = new LoopThread(_queues);
        var runner = new Thread(() => RunGuarded(thread, standsBy)) { IsBackground = true, Name = _name };
        if (_threads.Count == 0)
            runner.UnsafeStart();
        else if (!FailureScope.TryStartOptional(runner))
            return; // the next idle thread becomes the standby
        _threads.Add(thread);
    }

    private void RunGuarded(LoopThread thread, bool standsBy)
    {
        while (true)
        {
            try
            {
                Scope?.Enter();
                Run(thread, standsBy);
                return;
            }
            catch (Exception error) when (Scope is not null)
            {
                // The member stops, but it needs the loop to close its connections.
                Scope.Fail(error);
                standsBy = false;
            }
        }
    }

    private void Run(LoopThread thread, bool standsBy)
    {
        thread.Enter();
        while (TakeWork(thread, standsBy, out IThreadPoolWorkItem? posted, out long name, out bool mayHaveEnded))
        {
            standsBy = false;
            if (posted is not null)
                thread.RunHere(posted);
            else if (_connections.TryGetValue(name, out SocketConnection? connection))
                connection.Changed(mayHaveEnded, thread.Buffer);
            thread.RunNext();
        }
        lock (_gate)
        {
            _threads.Remove(thread);
            if (_isClosed && _threads.Count == 0)
                _epoll.Dispose();
        }
    }

    /// <summary>
    /// Waits for the next work item or socket event. Returns false if the thread is no longer needed.
    /// </summary>
    /// <param name="thread">The calling thread.</param>
    /// <param name="standsBy">Whether the thread starts as a standby.</param>
    /// <param name="posted">The work item to run, or null for a socket event.</param>
    /// <param name="name">The number of the connection that has the event.</param>
    /// <param name="mayHaveEnded">See <see cref="Epoll.Result"/>.</param>
    private bool TakeWork(LoopThread thread, bool standsBy, out IThreadPoolWorkItem? posted, out long name, out bool mayHaveEnded)
    {
        (posted, name, mayHaveEnded) = (null, 0, false);
        Monitor.Enter(_gate);
        try
        {
            thread.SetBusy(false);
            if (standsBy && !StandBy())
                return false;
            while (!_isClosed)
            {
                if (TryTakePosted(out posted))
                {
                    thread.SetBusy(true);
                    return true;
                }
                if (_resultsTaken < _resultCount)
                {
                    (name, mayHaveEnded) = _epoll.Result(_resultsTaken++);
                    thread.SetBusy(true);
                    return true;
                }
                if (!_isAwaited)
                    WaitForResults();
                else if (!StandBy())
                    return false;
            }
            return false;
        }
        finally
        {
            thread.IsIrreplaceable = _standbyThreads == 0 && _threads.Count >= ThreadsMax;
            Monitor.Exit(_gate);
        }
    }

    private bool TryTakePosted([NotNullWhen(true)] out IThreadPoolWorkItem? work)
    {
        bool isLate = _postedLast.TryPeek(out (IThreadPoolWorkItem Work, long At) next)
            && _time.GetElapsedTime(next.At) > (_hasBacklog ? s_lastMaxWhenBehind : s_lastMax);
        bool isAllRead = _resultCount == (PollsBeforeLast ? 0 : _resultsTaken);
        bool isTaken = (!isLate && _posted.TryDequeue(out next))
            || ((isLate || isAllRead || _isAwaited) && _postedLast.TryDequeue(out next));
        work = isTaken ? next.Work : null;
        return isTaken;
    }

    private void WaitForResults()
    {
        _isAwaited = true;
        bool isPoll = _postedLast.Count > 0;
        Monitor.Exit(_gate);
        long start = _time.GetTimestamp();
        int count = _epoll.Wait(isPoll);
        Monitor.Enter(_gate);
        _hasBacklog = count == Epoll.ResultsMax && _resultCount == Epoll.ResultsMax;
        (_isAwaited, _isCalled, _resultsTaken, _resultCount, _resultsAt) =
            (false, false, 0, count, _time.GetTimestamp());
        _load.AddWait(isPoll ? _resultsAt : start, _resultsAt);
    }

    /// <summary>
    /// Waits as a standby until another thread is needed. Returns false if there are enough standbys already.
    /// </summary>
    private bool StandBy()
    {
        if (_standbyThreads == StandbyThreadsMax)
            return false;
        _standbyThreads++;
        for (bool isNeeded = false; !isNeeded && !_isClosed;)
        {
            bool watches = !_isWatched;
            _isWatched = true;
            bool isWoken =
                Monitor.Wait(_gate, !watches ? Timeout.InfiniteTimeSpan : _isIdle ? s_idle : s_watchdogInterval);
            _isWatched &= !watches;
            // A thread that is woken constantly must still run the watchdog check. A timeout can be slightly early.
            bool isTimeToLook = _time.GetElapsedTime(_lastCheckAt) > s_watchdogInterval / (isWoken ? 1 : 2);
            isNeeded = isTimeToLook && (AreThreadsStalled() || (_activeThreads < s_activeThreadsMax && AreBehind()));
        }
        _isIdle = false;
        // This thread becomes active, so another one must act as the watchdog.
        if (--_standbyThreads > 0)
            Monitor.Pulse(_gate);
        else if (!_isClosed && _threads.Count < ThreadsMax)
            StartThread(standsBy: true);
        return true;
    }

    /// <summary>Whether an event or work item has waited too long.</summary>
    private bool AreBehind() =>
        (_resultsTaken < _resultCount && _time.GetElapsedTime(_resultsAt) > s_watchdogInterval)
        || IsLate(_posted) || IsLate(_postedLast);

    private bool IsLate(Queue<(IThreadPoolWorkItem Work, long At)> queue) =>
        queue.TryPeek(out (IThreadPoolWorkItem Work, long At) next)
            && _time.GetElapsedTime(next.At) > s_watchdogInterval;

    /// <summary>
    /// Moves the work of stalled threads to the thread pool. Returns true if a thread is stalled and no other thread is
    /// waiting for socket events.
    /// </summary>
    private bool AreThreadsStalled()
    {
        bool areHeldUp = false;
        _lastCheckAt = _time.GetTimestamp();
        (_isIdle, _activeThreads) = (true, 0);
        foreach (LoopThread thread in _threads)
        {
            _isIdle &= !thread.IsBusy;
            if (!thread.IsHeldUp())
            {
                _activeThreads += thread.IsBusy ? 1 : 0;
                continue;
            }
            areHeldUp = true;
            thread.Relieve();
        }
        return areHeldUp && !_isAwaited;
    }
}
