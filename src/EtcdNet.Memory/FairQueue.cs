namespace EtcdNet.Memory;

/// <summary>A reservation that waits for more bytes. The result is false if it is rejected.</summary>
internal sealed class Waiter(MemoryReservation reservation, long bytes, long? since)
    : TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously)
{
    public MemoryReservation Reservation { get; } = reservation;

    public long Bytes { get; } = bytes;

    /// <summary>When the time limit of the wait began, or null if it has none.</summary>
    public long? Since { get; set; } = since;

    public bool IsAnonymous { get; } = !reservation.Account.IsTrusted;

    public long UnreadBytes { get; } = reservation.UnreadBytes;

    /// <summary>The memory that stays in use during the wait.</summary>
    public long HeldBytes { get; } = reservation.UnreadBytes + reservation.Counted;

    public long AnonymousBytes { get; } = reservation.IsAnonymous ? reservation.Counted : 0;

    public long PacedBytes { get; } = reservation.IsPaced ? reservation.Counted : 0;

    public (long Turn, long Sequence) Position { get; set; }
}

/// <summary>
/// Orders waiters by weighted fair queueing: all accounts receive bytes at the same rate, so a small request does not
/// wait behind many large ones, and a large one is not postponed forever. Requires the budget's lock.
/// </summary>
internal sealed class FairQueue
{
    private static readonly Comparer<Waiter> s_order =
        Comparer<Waiter>.Create(static (left, right) => left.Position.CompareTo(right.Position));

    private readonly SortedSet<Waiter> _trusted = new(s_order);
    private readonly SortedSet<Waiter> _anonymous = new(s_order);
    private long _turn;
    private long _lastTurn;
    private long _sequence;
    private volatile int _count;

    /// <summary>The number of waiters. It can be read without the lock.</summary>
    public int Count => _count;

    /// <summary>The sum of <see cref="Waiter.HeldBytes"/> over all waiters.</summary>
    public long HeldBytes { get; private set; }

    /// <summary>The bytes that unauthenticated waiters have reserved already.</summary>
    public long AnonymousBytes { get; private set; }

    public Waiter? FirstTrusted => _trusted.Min;

    public Waiter? FirstAnonymous => _anonymous.Min;

    public IEnumerable<Waiter> All => _trusted.Concat(_anonymous);

    /// <summary>The waiters with the weakest claim first.</summary>
    public IEnumerable<Waiter> Reversed => _anonymous.Reverse().Concat(_trusted.Reverse());

    public void Add(Waiter waiter)
    {
        MemoryAccount account = waiter.Reservation.Account;
        account.LastTurn = Math.Max(account.LastTurn, _turn) + waiter.Bytes;
        _lastTurn = Math.Max(_lastTurn, account.LastTurn);
        // Work that already holds memory skips its account's other waiters, which may be waiting for that memory.
        waiter.Position = (waiter.Reservation.Bytes > 0 ? _turn + waiter.Bytes : account.LastTurn, _sequence++);
        (waiter.IsAnonymous ? _anonymous : _trusted).Add(waiter);
        AddTotals(waiter, 1);
    }

    /// <summary>Removes and completes a waiter, unless that has already happened.</summary>
    public void Complete(Waiter waiter, bool isGranted)
    {
        if (!(waiter.IsAnonymous ? _anonymous : _trusted).Remove(waiter))
            return;
        if (isGranted)
            _turn += waiter.Bytes / _count;
        else
            waiter.Reservation.Account.LastTurn -= waiter.Bytes;
        AddTotals(waiter, -1);
        if (_count == 0)
            _turn = Math.Max(_turn, _lastTurn);
        waiter.SetResult(isGranted);
    }

    private void AddTotals(Waiter waiter, int sign)
    {
        _count += sign;
        AnonymousBytes += sign * waiter.AnonymousBytes;
        HeldBytes += sign * waiter.HeldBytes;
        waiter.Reservation.Account.WaitingBytes += sign * (waiter.UnreadBytes + waiter.PacedBytes);
    }
}
