namespace EtcdNet.Memory;

/// <summary>The part of the budget for reservations, which can wait, and transport buffers, which cannot.</summary>
internal sealed class DataShare(MemoryBudget budget)
{
    // If only much smaller work passes the first waiter for this many ticks, the largest holders lose their connections
    // even if they have traffic, unless it is an upload.
    private const int BlockedTicksMax = 30;

    // If a long job such as a backup blocks the first waiter, others that fit may pass it for this many ticks.
    private const int PassingTicks = 100;

    private readonly FairQueue _queue = new();
    private readonly Uploads _uploads = new();
    private long _reserved;
    private long _anonymous;
    private long _buffered;
    private long _arriving;
    private long _overdraftHandled;
    private int _blockedTicks;
    private int _passingTicksLeft;
    private long _blockedBytes;
    private long _turnsServed;

    public long Reserved => Volatile.Read(ref _reserved);

    public long Buffered => Volatile.Read(ref _buffered);

    public long Arriving => Volatile.Read(ref _arriving);

    public long TurnsServed => Volatile.Read(ref _turnsServed);

    private long Used => Reserved + Buffered;

    // The excess over what admitted work and its waiters may hold together.
    private long Overdraft => Used - Arriving - budget.DataBytes - MemoryShares.Data.Waiters.Of(budget.DataBytes);

    // The most that one reservation counts. Two such reservations do not fit, but small ones fit beside one.
    private long ReservationMax => MemoryShares.Data.Reservation.Of(budget.DataBytes);

    public bool TryReserve(MemoryReservation reservation, long bytes, long limit)
    {
        lock (budget.Gate)
        {
            if (reservation.Bytes + bytes > ReservationMax || Used + bytes > limit || NextWaiter() is not null
                || (!reservation.Account.IsTrusted && (_queue.Count > 0 || !FitsAnonymous(reservation, bytes))))
                return false;
            Add(reservation, bytes);
            return true;
        }
    }

    public async ValueTask WaitAsync(
        MemoryReservation reservation, long bytes, bool canFail, CancellationToken cancellation)
    {
        if (bytes <= 0)
            return;
        Waiter waiter = Enqueue(reservation, bytes, canFail);
        using (cancellation.UnsafeRegister(_ => Withdraw(waiter), null))
        {
            if (await waiter.Task.ConfigureAwait(false))
                return;
        }
        cancellation.ThrowIfCancellationRequested();
        budget.Report(Shortage.Rejected);
        throw new MemoryBudgetException();
    }

    public void Change(MemoryReservation reservation, long bytes)
    {
        lock (budget.Gate)
            Add(reservation, bytes);
        Changed(bytes);
    }

    public void Move(MemoryReservation source, MemoryReservation target)
    {
        lock (budget.Gate)
        {
            long bytes = source.Bytes;
            Add(source, -bytes);
            Add(target, bytes);
        }
    }

    public void Close(MemoryReservation reservation)
    {
        lock (budget.Gate)
        {
            Add(reservation, -reservation.Bytes);
            reservation.IsDisposed = true;
            EndUpload(reservation);
            Grant();
        }
    }

    public void SetTransfer(MemoryReservation reservation, bool? isPaced = null, long? arriving = null)
    {
        lock (budget.Gate)
        {
            AddTotals(reservation, -1);
            reservation.IsPaced = isPaced ?? reservation.IsPaced;
            reservation.Arriving = arriving ?? reservation.Arriving;
            AddTotals(reservation, 1);
            if (!reservation.IsPaced)
                EndUpload(reservation);
        }
    }

    public void BeginUpload(MemoryReservation reservation)
    {
        lock (budget.Gate)
        {
            if (!reservation.IsDisposed)
                _uploads.Add(reservation);
        }
    }

    public void AddBuffered(long bytes)
    {
        Interlocked.Add(ref _buffered, bytes);
        Changed(bytes);
    }

    /// <summary>Rejects overdue waiters and takes memory back from slow clients. Requires the budget's lock.</summary>
    public void Tick()
    {
        long now = budget.Time.GetTimestamp();
        HashSet<MemoryAccount> uploading = _uploads.Tick();
        // A user never waits for the upload of an unauthenticated client.
        if (_queue.FirstTrusted is not null)
            uploading.RemoveWhere(static account => !account.IsTrusted);
        // Uploads that do not fit together take turns, which can take as long as sharing a slow link would.
        if (uploading.Count > 0)
        {
            foreach (Waiter waiter in _queue.All.Where(static one => one is { UnreadBytes: > 0, Since: not null }))
                waiter.Since = now;
        }
        foreach (Waiter waiter in _queue.All.Where(IsOverdue).ToList())
            _queue.Complete(waiter, isGranted: false);
        Grant();
        if (_queue.Count == 0)
        {
            _blockedTicks = _passingTicksLeft = 0;
            return;
        }
        budget.ScheduleTick();
        // An unauthenticated client that has only reached its own limit must not close the connections of users.
        Waiter? next = NextWaiter();
        IEnumerable<MemoryAccount> holders = budget.Accounts.Where(account => next is not null || !account.IsTrusted);
        _blockedBytes = next?.Bytes ?? 0;
        SlowClients.CloseStalled(holders, uploading);
        if (_passingTicksLeft > 0)
            _passingTicksLeft--;
        if (_passingTicksLeft > 0 || ++_blockedTicks < BlockedTicksMax)
            return;
        _blockedTicks = 0;
        long missing = next is null ? 1 : Used + Growth(next) - budget.DataBytes;
        if (!SlowClients.CloseLargest(holders.Except(uploading), missing))
            _passingTicksLeft = PassingTicks;

        bool IsOverdue(Waiter waiter) =>
            waiter.Since is { } since && budget.Time.GetElapsedTime(since, now) >= MemoryBudget.WaitLimit;
    }

    private void EndUpload(MemoryReservation reservation)
    {
        _uploads.Remove(reservation);
        reservation.ReceivedBytes = 0;
    }

    private Waiter Enqueue(MemoryReservation reservation, long bytes, bool canFail)
    {
        lock (budget.Gate)
        {
            var waiter = new Waiter(reservation, bytes, canFail ? budget.Time.GetTimestamp() : null);
            _queue.Add(waiter);
            Grant();
            // Waiting work must not fill the budget that it waits for.
            while (_queue.HeldBytes > MemoryShares.Data.Waiters.Of(budget.DataBytes)
                && _queue.Reversed.FirstOrDefault(static w => w is { HeldBytes: > 0, Since: not null }) is { } last)
                _queue.Complete(last, isGranted: false);
            if (!waiter.Task.IsCompleted)
            {
                budget.Report(Shortage.Waited);
                budget.ScheduleTick();
            }
            return waiter;
        }
    }

    private void Withdraw(Waiter waiter)
    {
        lock (budget.Gate)
        {
            _queue.Complete(waiter, isGranted: false);
            Grant();
        }
    }

    private void Changed(long bytes)
    {
        if (bytes < 0 && _queue.Count > 0)
        {
            lock (budget.Gate)
                Grant();
        }
        // Closing takes a moment, so the accounts are examined again only if the overdraft has grown further.
        long step = MemoryShares.Data.OverdraftStep.Of(budget.DataBytes);
        long overdraft = Overdraft;
        if (overdraft <= 0 && _overdraftHandled > 0)
            _overdraftHandled = 0;
        if (overdraft <= _overdraftHandled + step)
            return;
        lock (budget.Gate)
        {
            // Without the lock, the totals may have been read in the middle of a change.
            overdraft = Overdraft;
            if (overdraft <= _overdraftHandled + step)
                return;
            _overdraftHandled = overdraft;
            SlowClients.CloseLargest(budget.Accounts, overdraft);
        }
    }

    private void Grant()
    {
        while (NextWaiter() is { } first
            && (Fits(first) ? first : _passingTicksLeft > 0 ? _queue.All.FirstOrDefault(Fits) : null) is { } next)
        {
            Add(next.Reservation, next.Bytes);
            _queue.Complete(next, isGranted: true);
            if (next.Bytes < _blockedBytes / 2)
                continue;
            _blockedTicks = 0;
            if (next == first)
                Interlocked.Increment(ref _turnsServed);
        }
    }

    private bool Fits(Waiter waiter) => Used + Growth(waiter) <= budget.DataBytes
        && (!waiter.IsAnonymous || FitsAnonymous(waiter.Reservation, waiter.Bytes));

    private Waiter? NextWaiter()
    {
        if (_queue.Count == 0)
            return null;
        (Waiter? trusted, Waiter? anonymous) = (_queue.FirstTrusted, _queue.FirstAnonymous);
        if (anonymous is null || !FitsAnonymous(anonymous.Reservation, anonymous.Bytes))
            return trusted;
        return trusted is not null && trusted.Position.Turn <= anonymous.Position.Turn ? trusted : anonymous;
    }

    // Together, the unauthenticated clients may hold as much as one reservation. What their waiters hold has its own
    // limit. If it counted here, two waiters that each need the maximum would block each other.
    private bool FitsAnonymous(MemoryReservation reservation, long bytes) =>
        _anonymous - _queue.AnonymousBytes + Growth(reservation, bytes) <= ReservationMax;

    private long Growth(Waiter waiter) => Growth(waiter.Reservation, waiter.Bytes);

    private long Growth(MemoryReservation reservation, long bytes) =>
        Math.Min(reservation.Bytes + bytes, ReservationMax) - reservation.Counted;

    private void Add(MemoryReservation reservation, long bytes)
    {
        if (reservation.IsDisposed)
            return;
        AddTotals(reservation, -1);
        reservation.Bytes = Math.Max(0, reservation.Bytes + bytes);
        long counted = Math.Min(reservation.Bytes, ReservationMax);
        Volatile.Write(ref _reserved, _reserved + counted - reservation.Counted);
        (reservation.Counted, reservation.IsAnonymous) = (counted, !reservation.Account.IsTrusted);
        AddTotals(reservation, 1);
    }

    private void AddTotals(MemoryReservation reservation, int sign)
    {
        _arriving += sign * Math.Min(reservation.Arriving, reservation.Counted);
        if (reservation.IsAnonymous)
            _anonymous += sign * reservation.Counted;
        if (reservation.IsPaced)
            reservation.Account.PacedBytes += sign * reservation.Counted;
    }
}
