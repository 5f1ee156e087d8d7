namespace EtcdNet.Memory;

/// <summary>How the <see cref="MemoryBudget"/> has responded to a shortage.</summary>
public enum Shortage
{
    /// <summary>Work had to wait.</summary>
    Waited,

    /// <summary>Work was rejected.</summary>
    Rejected,

    /// <summary>A connection was closed to free its memory.</summary>
    ClosedConnection,
}

/// <summary>
/// Bounds the memory of all work in flight. One half is for sessions, which last as long as a client wants, and the
/// other for data, which is released as requests finish. Sessions can therefore never block all data. They may borrow
/// further memory that the process does not use. Thread-safe.
/// </summary>
public sealed class MemoryBudget
{
    /// <summary>How long <see cref="MemoryReservation.ReserveAsync"/> waits.</summary>
    public static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(5);

    /// <summary>How often a shortage is examined. No timer runs while there is none.</summary>
    public static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(100);

    private readonly long[] _shortages = new long[(int)Shortage.ClosedConnection + 1];
    private ITimer? _timer;
    private long _bytes;
    private long _dataBytes;
    private long _sessionBytes;

    /// <param name="bytes">The size of the budget.</param>
    /// <param name="requiresVerification">
    /// Returns whether clients must authenticate. If not, all accounts count as verified.
    /// </param>
    /// <param name="time">The clock.</param>
    public MemoryBudget(long bytes, Func<bool> requiresVerification, TimeProvider time)
    {
        (RequiresVerification, Time) = (requiresVerification, time);
        Resize(bytes);
        Sessions = new SessionShare(this);
        Data = new DataShare(this);
        Internal = new MemoryAccount(this, connectionBytes: 0, abort: null) { IsVerified = true };
    }

    /// <summary>A budget that always has room, for work that must not be limited.</summary>
    public static MemoryBudget Unlimited { get; } = new(1L << 56, static () => false, TimeProvider.System);

    /// <summary>The size of the budget without borrowed memory.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>The part for reservations and the transport's buffers.</summary>
    public long DataBytes => Volatile.Read(ref _dataBytes);

    /// <summary>The part for connections, open calls and watchers.</summary>
    public long SessionBytes => Volatile.Read(ref _sessionBytes);

    /// <summary>The bytes that connections, open calls and watchers use.</summary>
    public long UsedBySessions => Sessions.Used;

    /// <summary>The bytes that reservations hold.</summary>
    public long Reserved => Data.Reserved;

    /// <summary>The part of <see cref="Reserved"/> that arrives in the transport's buffers.</summary>
    public long Arriving => Data.Arriving;

    /// <summary>The bytes in the transport's buffers.</summary>
    public long Buffered => Data.Buffered;

    /// <summary>
    /// Grows while waiting work is admitted in order, so that every waiter's turn will come. Work that passes a blocked
    /// waiter, or is much smaller, does not count.
    /// </summary>
    public long TurnsServed => Data.TurnsServed;

    /// <summary>The account of work that belongs to no client.</summary>
    public MemoryAccount Internal { get; }

    /// <summary>Receives each shortage. It can run under a lock, so it must not block or use the budget.</summary>
    public Action<Shortage>? LimitReached { get; set; }

    internal Lock Gate { get; } = new();

    internal Func<bool> RequiresVerification { get; }

    internal TimeProvider Time { get; }

    internal SessionShare Sessions { get; }

    internal DataShare Data { get; }

    /// <summary>The accounts of the open connections, oldest first. Requires <see cref="Gate"/>.</summary>
    internal LinkedList<MemoryAccount> Accounts { get; } = [];

    /// <summary>Returns how often a kind of shortage has occurred.</summary>
    public long CountOf(Shortage shortage) => Volatile.Read(ref _shortages[(int)shortage]);

    /// <summary>Changes the size. Work that was already admitted continues.</summary>
    /// <param name="bytes">The size of both halves.</param>
    /// <param name="loanBytes">What sessions may use beyond their half.</param>
    /// <param name="withheldBytes">What data must leave unused of its half.</param>
    public void Resize(long bytes, long loanBytes = 0, long withheldBytes = 0)
    {
        Volatile.Write(ref _bytes, bytes);
        Volatile.Write(ref _dataBytes, (bytes / 2) - withheldBytes);
        Volatile.Write(ref _sessionBytes, (bytes / 2) + loanBytes);
    }

    /// <summary>Closes connections until the sessions fit in a size. Only for a process that lacks memory.</summary>
    public void ReclaimSessions(long bytes)
    {
        lock (Gate)
            Sessions.Reclaim(bytes);
    }

    /// <summary>Admits a connection. If there is no room, it waits until other connections were closed.</summary>
    /// <param name="connectionBytes">The memory of the connection itself.</param>
    /// <param name="abort">Closes the connection. It runs on the thread pool and must not throw.</param>
    /// <param name="cancellation">Ends the wait.</param>
    public async ValueTask<MemoryAccount> OpenAccountAsync(
        long connectionBytes, Action abort, CancellationToken cancellation)
    {
        var account = new MemoryAccount(this, connectionBytes, abort);
        try
        {
            await Sessions.AdmitAsync(account).WaitAsync(cancellation).ConfigureAwait(false);
            return account;
        }
        catch (OperationCanceledException)
        {
            account.Dispose();
            throw;
        }
    }

    internal void Report(Shortage shortage)
    {
        Interlocked.Increment(ref _shortages[(int)shortage]);
        LimitReached?.Invoke(shortage);
    }

    /// <summary>Requests one more tick. Requires <see cref="Gate"/>.</summary>
    internal void ScheduleTick() => _timer ??= Time.CreateTimer(
        static budget => ((MemoryBudget)budget!).Tick(), this, TickInterval, Timeout.InfiniteTimeSpan);

    private void Tick()
    {
        lock (Gate)
        {
            _timer!.Dispose();
            _timer = null;
            Sessions.Tick();
            Data.Tick();
        }
    }
}
