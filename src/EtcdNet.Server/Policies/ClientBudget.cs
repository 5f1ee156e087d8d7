using EtcdNet.Server.Calls;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Server.Policies;

/// <summary>
/// The usage of one client on this member. Watches and leases are counted even while they are unlimited, because a
/// reload may add a limit. Thread-safe.
/// </summary>
public sealed class ClientBudget : IClientBudget
{
    private readonly Lock _gate = new();
    private readonly ClientLimiter _owner;
    private readonly string _subject;
    private readonly TokenBucket _requests = new();
    private readonly TokenBucket _bytes = new();

    // Deletions that free nothing have their own allowance, so that other requests cannot starve a retried deletion.
    private readonly TokenBucket _emptyDeletions = new();
    private readonly TokenBucket _emptyDeletionBytes = new();

    // Failed conditional deletions that read a key are counted apart, because only they can be rejected.
    private readonly TokenBucket _deletionReads = new();
    private readonly TokenBucket _deletionReadBytes = new();

    // Health checks list the alarms, so no other request may use up this allowance.
    private readonly TokenBucket _alarms = new();
    private ClientLimits _limits = new();
    private string _entry = Policy.DefaultEntry;
    private long _refilledAt;
    private double _rejectionBacklogSeconds;
    private long _watches;
    private long _leases;
    private int _calls;

    internal ClientBudget(ClientLimiter owner, string subject)
    {
        (_owner, _subject) = (owner, subject);
        _refilledAt = owner.Time.GetTimestamp();
    }

    /// <summary>The error to return instead of one that names the limit, or null.</summary>
    internal EtcdError? ErrorOverride { get; init; }

    /// <summary>How long a stream must pause to stay within the byte rate.</summary>
    public TimeSpan ByteDebt
    {
        get
        {
            lock (_gate)
            {
                Refill();
                return TimeSpan.FromSeconds(_bytes.DebtSeconds);
            }
        }
    }

    /// <summary>Whether the allowance for conditional deletions that read a key is not yet used up.</summary>
    public bool AllowsDeletionRead
    {
        get
        {
            lock (_gate)
            {
                Refill();
                return _deletionReads.Balance >= 1 && _deletionReadBytes.Balance > 0;
            }
        }
    }

    /// <summary>Whether the budget equals a new one, so that it can be dropped.</summary>
    internal bool IsIdle
    {
        get
        {
            lock (_gate)
            {
                Refill();
                return Volatile.Read(ref _calls) == 0 && _watches == 0 && _leases == 0
                    && _requests.IsFull && _bytes.IsFull && _emptyDeletions.IsFull && _emptyDeletionBytes.IsFull
                    && _deletionReads.IsFull && _deletionReadBytes.IsFull && _alarms.IsFull;
            }
        }
    }

    /// <inheritdoc/>
    public EtcdError? TryAdmit(long bytes)
    {
        lock (_gate)
        {
            Refill();
            if (_requests.Balance < 1)
                return Reject(LimitErrors.Requests, _limits.RequestsPerSecond);
            // A request may overdraw the budget. Otherwise one that exceeds the rate could never be served.
            if (_bytes.Balance <= 0)
                return Reject(LimitErrors.Bytes, _limits.BytesPerSecond);
            _requests.Take(1);
            _bytes.Take(bytes);
            return null;
        }
    }

    /// <summary>Charges the bytes of a response.</summary>
    public void Charge(long bytes)
    {
        lock (_gate)
        {
            Refill();
            _bytes.Take(bytes);
        }
    }

    /// <summary>Charges a deletion that freed nothing, and waits a bounded time for the debt to be repaid.</summary>
    /// <param name="bytes">The size of the request and the response.</param>
    /// <param name="mayRead">Whether the deletion can read a key, and so needs the allowance to be exempt.</param>
    /// <param name="timeLeft">The time until the deadline of the call, or null.</param>
    public Task ChargeEmptyDeletionAsync(long bytes, bool mayRead, TimeSpan? timeLeft)
    {
        double seconds;
        lock (_gate)
        {
            Refill();
            // The debt of requests that are never rejected would grow without bound, so it is capped.
            double debtSecondsMax = mayRead ? double.PositiveInfinity : RejectionPacer.DelaySecondsMax;
            (TokenBucket calls, TokenBucket sizes) =
                mayRead ? (_deletionReads, _deletionReadBytes) : (_emptyDeletions, _emptyDeletionBytes);
            calls.Take(1, debtSecondsMax);
            sizes.Take(bytes, debtSecondsMax);
            seconds = Math.Max(calls.DebtSeconds, sizes.DebtSeconds);
        }
        return _owner.Pacer.DelayAsync(Math.Min(seconds, RejectionPacer.DelaySecondsMax), bytes, timeLeft);
    }

    /// <summary>Charges an Alarm request, and waits a bounded time for the debt to be repaid.</summary>
    /// <param name="bytes">The size of the request.</param>
    /// <param name="timeLeft">The time until the deadline of the call, or null.</param>
    public Task ChargeAlarmAsync(long bytes, TimeSpan? timeLeft)
    {
        double seconds;
        lock (_gate)
        {
            Refill();
            _alarms.Take(1, RejectionPacer.DelaySecondsMax);
            seconds = _alarms.DebtSeconds;
        }
        return _owner.Pacer.DelayAsync(Math.Min(seconds, RejectionPacer.DelaySecondsMax), bytes, timeLeft);
    }

    /// <inheritdoc/>
    public EtcdError? TryAddWatch()
    {
        lock (_gate)
        {
            if (_watches >= _limits.Watches)
                return Reject(LimitErrors.Watches, _limits.Watches);
            _watches++;
            return null;
        }
    }

    /// <inheritdoc/>
    public void RemoveWatch()
    {
        lock (_gate)
            _watches--;
    }

    /// <inheritdoc/>
    public void ReserveLease()
    {
        EtcdError error;
        lock (_gate)
        {
            if (_leases < _limits.Leases)
            {
                _leases++;
                return;
            }
            error = Reject(LimitErrors.Leases, _limits.Leases);
        }
        throw error.ToException();
    }

    /// <inheritdoc/>
    public void SettleLease(long id)
    {
        if (id == 0 || !_owner.TryAssignLease(id, this))
            RemoveLease();
    }

    /// <inheritdoc/>
    public Task PaceRejectionAsync(long bytes, TimeSpan? timeLeft)
    {
        double seconds;
        lock (_gate)
        {
            Refill();
            seconds = _rejectionBacklogSeconds;
            _rejectionBacklogSeconds =
                Math.Min(seconds + RejectionPacer.IntervalSeconds, RejectionPacer.DelaySecondsMax);
        }
        return _owner.Pacer.DelayAsync(seconds, bytes, timeLeft);
    }

    /// <summary>Ends the call for which <see cref="ClientLimiter.EnterAsync"/> returned this budget.</summary>
    public void Leave() => Interlocked.Decrement(ref _calls);

    internal ClientBudget Enter()
    {
        Interlocked.Increment(ref _calls);
        return this;
    }

    internal void RemoveLease()
    {
        lock (_gate)
            _leases--;
    }

    /// <summary>Applies the limits of a policy entry and keeps the current usage.</summary>
    internal void Configure(string entry, ClientLimits limits)
    {
        lock (_gate)
        {
            Refill();
            (_entry, _limits) = (entry, limits);
            _requests.Configure(limits.RequestsPerSecond, limits.Burst);
            _bytes.Configure(limits.BytesPerSecond, limits.BytesPerSecond);
            _emptyDeletions.Configure(limits.RequestsPerSecond, limits.Burst);
            _emptyDeletionBytes.Configure(limits.BytesPerSecond, limits.BytesPerSecond);
            _alarms.Configure(limits.RequestsPerSecond, limits.Burst);
            _deletionReads.Configure(limits.RequestsPerSecond, limits.Burst);
            _deletionReadBytes.Configure(limits.BytesPerSecond, limits.BytesPerSecond);
        }
    }

    private EtcdError Reject(string limit, long value)
    {
        _owner.Rejected(limit, _entry);
        return ErrorOverride ?? LimitErrors.Exceeded(limit, value, _subject);
    }

    private void Refill()
    {
        long now = _owner.Time.GetTimestamp();
        double seconds = (double)(now - _refilledAt) / _owner.Time.TimestampFrequency;
        _refilledAt = now;
        _requests.Refill(seconds);
        _bytes.Refill(seconds);
        _emptyDeletions.Refill(seconds);
        _emptyDeletionBytes.Refill(seconds);
        _alarms.Refill(seconds);
        _deletionReads.Refill(seconds);
        _deletionReadBytes.Refill(seconds);
        _rejectionBacklogSeconds = Math.Max(0, _rejectionBacklogSeconds - seconds);
    }
}
