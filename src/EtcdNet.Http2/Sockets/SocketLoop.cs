using System.Collections.Concurrent;
using System.ComponentModel;
using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;

namespace EtcdNet.Http2.Sockets;

/// <summary>
/// Waits for sockets, reads them, and runs the requests that have come, on one thread: none has to be woken for them. Their answers are written there too,
/// when others have done the work (<see cref="Post"/>). Another thread stands by. It takes over when a request holds the first one up, so that no connection
/// waits for another's, and helps when that has much to do.
/// </summary>
internal sealed class SocketLoop : IDisposable
{
    /// <summary>The most threads that a loop starts, however many of them are stalled.</summary>
    public const int ThreadsMax = 32;

    private const int StandingByMax = 2;

    /// <summary>Where so many get on and things wait all the same, the processors have too much to do: more threads would not help.</summary>
    private static readonly int s_movingMax = 4 * Environment.ProcessorCount;

    /// <summary>How often who stands by looks after the others, and how long connections may have to wait for their turn without help.</summary>
    private static readonly TimeSpan s_patience = TimeSpan.FromMilliseconds(10);

    /// <summary>The same while they have nothing to do.</summary>
    private static readonly TimeSpan s_idle = TimeSpan.FromMilliseconds(100);

    /// <summary>How long what waits for all else may wait for it: about as long as a write to a fast disk takes.</summary>
    private static readonly TimeSpan s_lastMax = TimeSpan.FromMicroseconds(300);

    /// <summary>The same while one look after the other finds as many connections as it can show: reading those of one takes about as long.</summary>
    private static readonly TimeSpan s_lastMaxWhenBehind = TimeSpan.FromMicroseconds(1500);

    private readonly string _name;
    private readonly Action<Exception>? _onError;
    private readonly Epoll _epoll = new();
    private readonly ConcurrentDictionary<long, SocketConnection> _connections = new();
    private readonly object _gate = new();
    private readonly List<LoopThread> _threads = [];
    private readonly LoopQueues _queues;
    private readonly Queue<(IThreadPoolWorkItem Work, long At)> _posted = new();
    private readonly Queue<(IThreadPoolWorkItem Work, long At)> _postedLast = new();
    private bool _isAllRead; // by the last look, which found nothing
    private bool _isCalled; // the thread that waits for results is being woken
    private bool _hasBacklog; // the last two looks found as much as they can show
    private int _resultCount;
    private int _resultsTaken;
    private long _resultsAt;
    private long _lookedAt;
    private int _standingBy;
    private int _moving; // had something to do at the last look, and got on with it
    private bool _isAwaited; // a thread waits for results
    private bool _isWatched; // one looks after the others
    private bool _isIdle;
    private bool _isClosed;

    /// <param name="name">Of its threads.</param>
    /// <param name="onError">Receives the exceptions that close a connection. It must not throw.</param>
    public SocketLoop(string name, Action<Exception>? onError = null)
    {
        (_name, _onError) = (name, onError);
        _queues = new LoopQueues(Post, PostLast);
        lock (_gate)
        {
            StartThread(standsBy: false);
            StartThread(standsBy: true);
        }
    }

    /// <summary>Reads a connection from now on.</summary>
    /// <exception cref="Win32Exception">The kernel has no room for it.</exception>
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

    /// <summary>Forgets a connection, before its socket is closed.</summary>
    public void Remove(SocketConnection connection) => _connections.TryRemove(connection.Number, out _);

    /// <summary>
    /// Runs something short between two connections: a thread that is awake anyway does it. When it takes long it is executed once more, by another thread at
    /// the same time, and has to give that what is left. Any thread.
    /// </summary>
    public void Post(IThreadPoolWorkItem work) => Post(work, _posted);

    /// <summary>As <see cref="Post(IThreadPoolWorkItem)"/>, but runs it when everything is read that has come, or when it has waited for too long.</summary>
    public void PostLast(IThreadPoolWorkItem work) => Post(work, _postedLast);

    private void Post(IThreadPoolWorkItem work, Queue<(IThreadPoolWorkItem Work, long At)> queue)
    {
        lock (_gate)
        {
            if (!_isClosed)
            {
                queue.Enqueue((work, Stopwatch.GetTimestamp()));
                if (_isAwaited && !_isCalled)
                {
                    _isCalled = true;
                    _epoll.Call();
                }
                return;
            }
        }
        ThreadPool.UnsafeQueueUserWorkItem(work, preferLocal: false);
    }

    /// <summary>Lets the threads end.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            if (_isClosed)
                return;
            _isClosed = true;
            while (_posted.TryDequeue(out (IThreadPoolWorkItem Work, long At) left) || _postedLast.TryDequeue(out left))
                ThreadPool.UnsafeQueueUserWorkItem(left.Work, preferLocal: false);
            Monitor.PulseAll(_gate);
            // The last thread to leave disposes of it.
            _epoll.Call();
        }
    }

    private void StartThread(bool standsBy)
    {
        var thread = new LoopThread(_queues);
        try
        {
            new Thread(() => Run(thread, standsBy)) { IsBackground = true, Name = _name }.UnsafeStart();
            _threads.Add(thread);
        }
        catch (OutOfMemoryException) when (_threads.Count > 0)
        {
            // The system has no thread left. The next one that has nothing to do stands by.
        }
    }

    private void Run(LoopThread thread, bool standsBy)
    {
        thread.Enter();
        while (TakeTurn(thread, standsBy, out IThreadPoolWorkItem? posted, out long name, out bool mayHaveEnded))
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

    /// <summary>Waits for something to do. False when the thread is not needed any more.</summary>
    /// <param name="thread">The calling one.</param>
    /// <param name="standsBy">Whether it leaves what there is to the others, until it is needed.</param>
    /// <param name="posted">Work to run; null for a connection to look at.</param>
    /// <param name="name">Of the connection.</param>
    /// <param name="mayHaveEnded">As in <see cref="Epoll.Result"/>.</param>
    private bool TakeTurn(LoopThread thread, bool standsBy, out IThreadPoolWorkItem? posted, out long name, out bool mayHaveEnded)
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
            thread.IsIrreplaceable = _standingBy == 0 && _threads.Count >= ThreadsMax;
            Monitor.Exit(_gate);
        }
    }

    private bool TryTakePosted([NotNullWhen(true)] out IThreadPoolWorkItem? work)
    {
        bool isLate = _postedLast.TryPeek(out (IThreadPoolWorkItem Work, long At) next)
            && Stopwatch.GetElapsedTime(next.At) > (_hasBacklog ? s_lastMaxWhenBehind : s_lastMax);
        bool isTaken = (!isLate && _posted.TryDequeue(out next)) || ((isLate || _isAllRead || _isAwaited) && _postedLast.TryDequeue(out next));
        work = isTaken ? next.Work : null;
        return isTaken;
    }

    private void WaitForResults()
    {
        _isAwaited = true;
        bool onlyLooks = _postedLast.Count > 0;
        Monitor.Exit(_gate);
        int count = _epoll.Wait(onlyLooks);
        Monitor.Enter(_gate);
        _isAllRead = count == 0;
        _hasBacklog = count == Epoll.ResultsMax && _resultCount == Epoll.ResultsMax;
        (_isAwaited, _isCalled, _resultsTaken, _resultCount, _resultsAt) = (false, false, 0, count, Stopwatch.GetTimestamp());
    }

    /// <summary>Waits until there is something to do for one more thread. False when enough others do.</summary>
    private bool StandBy()
    {
        if (_standingBy == StandingByMax)
            return false;
        _standingBy++;
        for (bool isNeeded = false; !isNeeded && !_isClosed;)
        {
            bool watches = !_isWatched;
            _isWatched = true;
            bool isWoken = Monitor.Wait(_gate, !watches ? Timeout.InfiniteTimeSpan : _isIdle ? s_idle : s_patience);
            _isWatched &= !watches;
            // Who is woken all the time looks after the others, too.
            bool isTimeToLook = !isWoken || Stopwatch.GetElapsedTime(_lookedAt) > s_patience;
            isNeeded = isTimeToLook && (AreHeldUp() || (_moving < s_movingMax && AreBehind()));
        }
        _isIdle = false;
        // Somebody has to look after this one, too.
        if (--_standingBy > 0)
            Monitor.Pulse(_gate);
        else if (!_isClosed && _threads.Count < ThreadsMax)
            StartThread(standsBy: true);
        return true;
    }

    /// <summary>Whether something has waited for its turn for long.</summary>
    private bool AreBehind() =>
        (_resultsTaken < _resultCount && Stopwatch.GetElapsedTime(_resultsAt) > s_patience)
        || IsLate(_posted) || IsLate(_postedLast);

    private static bool IsLate(Queue<(IThreadPoolWorkItem Work, long At)> queue) =>
        queue.TryPeek(out (IThreadPoolWorkItem Work, long At) next) && Stopwatch.GetElapsedTime(next.At) > s_patience;

    /// <summary>Whether nobody is left to wait for sockets.</summary>
    private bool AreHeldUp()
    {
        bool areHeldUp = false;
        _lookedAt = Stopwatch.GetTimestamp();
        (_isIdle, _moving) = (true, 0);
        foreach (LoopThread thread in _threads)
        {
            _isIdle &= !thread.IsBusy;
            if (!thread.IsHeldUp())
            {
                _moving += thread.IsBusy ? 1 : 0;
                continue;
            }
            areHeldUp = true;
            thread.Relieve();
        }
        return areHeldUp && !_isAwaited;
    }
}
