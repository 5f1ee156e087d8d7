namespace EtcdNet.Memory;

/// <summary>
/// The memory of one connection. Accounts take turns during a shortage, and the budget takes memory back by closing an
/// account's connection. Thread-safe.
/// </summary>
public sealed class MemoryAccount : IDisposable
{
    /// <summary>
    /// Sessions and buffers reach the budget's totals in whole steps of this size. A connection with a few small calls
    /// therefore always has room, and does not touch the counters that all processors share.
    /// </summary>
    public const int StepBytes = 16 << 10;

    private const int EssentialSessionsMax = 4;
    private const long Disposed = long.MinValue / 2;

    private readonly Action? _abort;
    private long _sessions;
    private long _watchers;
    private int _essentialSessions;
    private long _buffered;
    private long _shared;
    private long _transferred;
    private volatile bool _isClosing;

    internal MemoryAccount(MemoryBudget budget, long connectionBytes, Action? abort)
    {
        (Budget, ConnectionBytes, _abort) = (budget, connectionBytes, abort);
        Node = new LinkedListNode<MemoryAccount>(this);
    }

    /// <summary>The budget that this account draws on.</summary>
    public MemoryBudget Budget { get; }

    /// <summary>Whether a user has authenticated on the connection.</summary>
    public bool IsVerified { get; set; }

    /// <summary>
    /// Whether the budget is closing the connection. Its memory then counts as freed, so its work must not add more.
    /// </summary>
    public bool IsClosing => _isClosing;

    internal bool IsTrusted => IsVerified || !Budget.RequiresVerification();

    internal long ConnectionBytes { get; }

    internal bool HasSessions => Volatile.Read(ref _sessions) > 0;

    /// <summary>What closing the connection would free in the <see cref="SessionShare"/>.</summary>
    internal long SessionBytes => ConnectionBytes + InSteps(Volatile.Read(ref _sessions));

    /// <summary>The part of <see cref="SessionBytes"/> for watch streams.</summary>
    internal long WatcherBytes => InSteps(Volatile.Read(ref _watchers));

    internal long Buffered => InSteps(Volatile.Read(ref _buffered));

    // The streams of a connection may all report the same bytes, so their sum can be far too high.
    internal long Shared =>
        Math.Min(Volatile.Read(ref _shared), MemoryShares.Data.SharedPerAccount.Of(Budget.DataBytes));

    internal long Transferred => Volatile.Read(ref _transferred);

    // The remaining properties require the budget's lock.
    internal LinkedListNode<MemoryAccount> Node { get; }

    internal long AdmittedAt { get; set; }

    /// <summary>The number of open calls that keep the connection from being closed for newer ones.</summary>
    internal int Pins { get; set; }

    /// <summary>The reserved bytes that wait for the client.</summary>
    internal long PacedBytes { get; set; }

    /// <summary>The part of the buffered and paced bytes that waits for the budget instead of the client.</summary>
    internal long WaitingBytes { get; set; }

    /// <summary>The position of the account's last waiter in the <see cref="FairQueue"/>.</summary>
    internal long LastTurn { get; set; }

    /// <summary>The value of <see cref="Transferred"/> to reach, and the ticks that have passed without that.</summary>
    internal (long Target, int Ticks) Progress { get; set; }

    /// <summary>Counts long-lived state, such as an open call, until <see cref="RemoveSession"/>.</summary>
    /// <returns>False if there is no room. Waiting would need the same memory.</returns>
    public bool TryAddSession(long bytes)
    {
        if (AddSession(bytes) == 0 || Budget.Sessions.Permits(this, isWatch: false))
            return true;
        AddSession(-bytes);
        return false;
    }

    /// <summary>Ends a <see cref="TryAddSession"/>.</summary>
    public void RemoveSession(long bytes) => AddSession(-bytes);

    /// <summary>Like <see cref="TryAddSession"/>, for a watch stream. It cannot take the room kept for calls.</summary>
    public bool TryAddWatch(long bytes)
    {
        if (AddWatch(bytes) == 0 || Budget.Sessions.Permits(this, isWatch: true))
            return true;
        AddWatch(-bytes);
        return false;
    }

    /// <summary>Ends a <see cref="TryAddWatch"/>.</summary>
    public void RemoveWatch(long bytes) => AddWatch(-bytes);

    /// <summary>
    /// Like <see cref="TryAddSession"/>, for lease renewals and health checks: the first few always have room.
    /// </summary>
    public bool TryAddEssentialSession(long bytes)
    {
        if (Interlocked.Increment(ref _essentialSessions) <= EssentialSessionsMax && bytes <= StepBytes)
        {
            AddSession(bytes);
            return true;
        }
        if (TryAddSession(bytes))
            return true;
        Interlocked.Decrement(ref _essentialSessions);
        return false;
    }

    /// <summary>Ends a <see cref="TryAddEssentialSession"/>.</summary>
    public void RemoveEssentialSession(long bytes)
    {
        Interlocked.Decrement(ref _essentialSessions);
        AddSession(-bytes);
    }

    /// <summary>
    /// Keeps the connection from being closed for newer ones until <see cref="Unpin"/>, because many clients
    /// cannot resume a watch.
    /// </summary>
    /// <returns>False if that would leave no room for new connections.</returns>
    public bool TryPin()
    {
        if (Budget.Sessions.TryPin(this))
            return true;
        Budget.Report(Shortage.Rejected);
        return false;
    }

    /// <summary>Ends a <see cref="TryPin"/>.</summary>
    public void Unpin() => Budget.Sessions.Unpin(this);

    /// <summary>Counts bytes that enter the transport's buffers or, if negative, leave them.</summary>
    public void AddBuffered(long bytes)
    {
        if (bytes > 0)
            AddTransferred(bytes);
        long total = Interlocked.Add(ref _buffered, bytes);
        if (InSteps(total) - InSteps(total - bytes) is not 0 and var change)
            Budget.Data.AddBuffered(change);
    }

    /// <summary>
    /// Records bytes that wait for this client but are reserved elsewhere, such as the events of many watchers. They
    /// count only in the choice of the slow clients to close. Negative when they no longer wait.
    /// </summary>
    public void AddShared(long bytes) => Interlocked.Add(ref _shared, bytes);

    /// <summary>Records traffic, which shows that the client is not slow. A lost update does no harm.</summary>
    public void AddTransferred(long bytes) => _transferred += bytes;

    /// <summary>Releases the connection and its buffers. Sessions and reservations count until they end.</summary>
    public void Dispose()
    {
        Budget.Data.AddBuffered(-InSteps(Interlocked.Exchange(ref _buffered, Disposed)));
        Budget.Sessions.Remove(this);
    }

    /// <summary>Closes the connection to free its memory. Requires the budget's lock.</summary>
    internal void Close()
    {
        _isClosing = true;
        Budget.Report(Shortage.ClosedConnection);
        // The caller may hold a lock of that connection.
        ThreadPool.UnsafeQueueUserWorkItem(static abort => abort?.Invoke(), _abort, preferLocal: true);
    }

    private static long InSteps(long bytes) => Math.Max(bytes, 0) & -StepBytes;

    private long AddWatch(long bytes)
    {
        long total = Interlocked.Add(ref _watchers, bytes);
        if (InSteps(total) - InSteps(total - bytes) is not 0 and var change)
            Budget.Sessions.AddPinned(change);
        return AddSession(bytes);
    }

    /// <summary>Returns the change of the budget's total.</summary>
    private long AddSession(long bytes)
    {
        long total = Interlocked.Add(ref _sessions, bytes);
        long change = InSteps(total) - InSteps(total - bytes);
        if (change != 0)
            Budget.Sessions.Add(change);
        return change;
    }
}
