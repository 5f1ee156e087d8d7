namespace EtcdNet.Memory;

/// <summary>
/// The data that one piece of work holds in the <see cref="MemoryBudget"/>. Thread-safe. Once it is disposed, it counts
/// nothing, so work that outlives its call cannot leak a part of the budget.
/// </summary>
public sealed class MemoryReservation(MemoryAccount account) : IDisposable
{
    private bool _isPinned;

    /// <summary>The account that is charged.</summary>
    public MemoryAccount Account { get; } = account;

    /// <summary>The bytes that are held.</summary>
    public long Bytes { get; internal set; }

    /// <summary>
    /// Whether only the client's speed determines how long the bytes are held. A slow client then loses its connection
    /// if other work waits.
    /// </summary>
    public bool IsPacedByClient
    {
        get => IsPaced;
        set => Data.SetTransfer(this, isPaced: value);
    }

    /// <summary>
    /// The request bytes that the client can send into the transport's buffers during a wait. They limit how much work
    /// may wait.
    /// </summary>
    public long UnreadBytes { get; set; }

    /// <summary>
    /// The part of <see cref="Bytes"/> for a request that is arriving. The transport counts the same bytes as buffers,
    /// which must not be mistaken for an overdraft.
    /// </summary>
    public long ArrivingBytes
    {
        get => Arriving;
        set => Data.SetTransfer(this, arriving: value);
    }

    /// <summary>The part of <see cref="Bytes"/> in the totals, which is less for an oversized reservation.</summary>
    internal long Counted { get; set; }

    internal bool IsPaced { get; set; }

    internal long ReceivedBytes { get; set; }

    internal long Arriving { get; set; }

    /// <summary>Whether <see cref="Counted"/> is part of the total of the unauthenticated clients.</summary>
    internal bool IsAnonymous { get; set; }

    internal bool IsDisposed { get; set; }

    private DataShare Data => Account.Budget.Data;

    /// <summary>
    /// Records that more of a request has arrived. While that continues and <see cref="IsPacedByClient"/> is set, the
    /// client keeps its connection. Only the reader of the request may call it.
    /// </summary>
    public void AddReceived(long bytes)
    {
        if (!IsPaced || bytes <= 0)
            return;
        if (ReceivedBytes == 0)
            Data.BeginUpload(this);
        ReceivedBytes += bytes;
    }

    /// <summary>Adds bytes if they are available and no other work waits.</summary>
    public bool TryReserve(long bytes) => Data.TryReserve(this, bytes, Account.Budget.DataBytes);

    /// <summary>Adds bytes for a cache or another optional use, if half of the budget's data part stays free.</summary>
    public bool TryReserveSpare(long bytes) =>
        Data.TryReserve(this, bytes, MemoryShares.Data.Spare.Of(Account.Budget.DataBytes));

    /// <summary>
    /// Adds bytes, and waits for them if necessary. Reservations that exceed the budget are granted one at a time.
    /// </summary>
    /// <exception cref="MemoryBudgetException">
    /// There was no room within <see cref="MemoryBudget.WaitLimit"/>, or too much work waits already.
    /// </exception>
    public ValueTask ReserveAsync(long bytes, CancellationToken cancellation) =>
        TryReserve(bytes) ? default : Data.WaitAsync(this, bytes, canFail: true, cancellation);

    /// <summary>Like <see cref="ReserveAsync"/>, for work that must not fail and waits without a limit.</summary>
    public ValueTask WaitAsync(long bytes, CancellationToken cancellation) =>
        TryReserve(bytes) ? default : Data.WaitAsync(this, bytes, canFail: false, cancellation);

    /// <summary>
    /// Adds bytes that are already allocated, even if that overdraws the budget. A negative number releases bytes.
    /// </summary>
    public void Charge(long bytes) => Data.Change(this, bytes);

    /// <summary>Returns bytes to the budget, at most as many as are held.</summary>
    public void Release(long bytes) => Data.Change(this, -bytes);

    /// <summary>Hands all bytes to another reservation in the same budget, so that no waiter can take them.</summary>
    public void MoveTo(MemoryReservation target) => Data.Move(this, target);

    /// <summary>
    /// Keeps a user's connection from being closed for newer ones until the work ends, because that would cost the
    /// client a lease, a position in a queue or events. Without room for that, the work continues unprotected.
    /// </summary>
    public void PinConnection()
    {
        if (_isPinned || !Account.IsTrusted)
            return;
        lock (Account.Budget.Gate)
            _isPinned = _isPinned || (!IsDisposed && Account.Budget.Sessions.TryPin(Account));
    }

    /// <summary>Returns all bytes to the budget.</summary>
    public void Dispose()
    {
        Data.Close(this);
        if (Interlocked.Exchange(ref _isPinned, false))
            Account.Unpin();
    }
}
