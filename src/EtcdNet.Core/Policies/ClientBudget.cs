using EtcdNet.Core.Calls;
using EtcdNet.Memory;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Policies;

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

    // Indexed by Allowance.
    private readonly Buckets[] _allowances =
        Array.ConvertAll(Enum.GetValues<Allowance>(), static _ => new Buckets(new TokenBucket(), new TokenBucket()));

    private ClientLimits _limits = new();
    private string _entry = Policy.DefaultEntry;
    private long _refilledAt;
    private double _rejectionBacklogSeconds;
    private long _watches;
    private long _leases;
    private int _calls;

    internal ClientBudget(ClientLimiter owner, string subject)
    {
        (_owner, _subject, Pacer) = (owner, subject, owner.Pacer);
        _refilledAt = owner.Time.GetTimestamp();
    }

    /// <summary>The error to return instead of one that names the limit, or null.</summary>
    internal EtcdError? ErrorOverride { get; init; }

    /// <summary>Delays calls, within a memory limit that most budgets share.</summary>
    internal RejectionPacer Pacer { get; init; }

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

    /// <summary>Whether the budget equals a new one, so that it can be dropped.</summary>
    internal bool IsIdle
    {
        get
        {
            lock (_gate)
            {
                Refill();
                return Volatile.Read(ref _calls) == 0 && _watches == 0 && _leases == 0
                    && _requests.IsFull && _bytes.IsFull
                    && Array.TrueForAll(_allowances, static buckets => buckets.Calls.IsFull && buckets.Bytes.IsFull);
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

    /// <summary>Returns whether an allowance is not yet used up.</summary>
    public bool Allows(Allowance allowance)
    {
        lock (_gate)
        {
            Refill();
            return _allowances[(int)allowance] is { Calls.Balance: >= 1, Bytes.Balance: > 0 };
        }
    }

    /// <summary>Charges an allowance, and returns its debt in seconds.</summary>
    public double Charge(Allowance allowance, int calls, long bytes)
    {
        // The debt of requests that are never rejected would grow without bound, so it is capped.
        double debtSecondsMax = allowance is Allowance.EmptyDeletions or Allowance.Alarms
            ? RejectionPacer.DelaySecondsMax
            : double.PositiveInfinity;
        Buckets buckets = _allowances[(int)allowance];
        lock (_gate)
        {
            Refill();
            buckets.Calls.Take(calls, debtSecondsMax);
            buckets.Bytes.Take(bytes, debtSecondsMax);
            if (calls > 0 && (buckets.Calls.Balance < 0 || buckets.Bytes.Balance < 0))
                _owner.Delayed?.Invoke(buckets.Calls.Balance < 0 ? LimitErrors.Requests : LimitErrors.Bytes, _entry);
            return Math.Max(buckets.Calls.DebtSeconds, buckets.Bytes.DebtSeconds);
        }
    }

    /// <summary>Charges a call to an allowance, and waits a bounded time for the debt to be repaid.</summary>
    /// <param name="allowance">The kind of call.</param>
    /// <param name="bytes">The size of the request, and of the response if there is one yet.</param>
    /// <param name="timeLeft">The time until the deadline of the call, or null.</param>
    public Task PaceAsync(Allowance allowance, long bytes, TimeSpan? timeLeft) => Pacer.DelayAsync(
        Math.Min(Charge(allowance, calls: 1, bytes), RejectionPacer.DelaySecondsMax), bytes, timeLeft);

    /// <summary>Waits until the <see cref="ByteDebt"/> is repaid.</summary>
    public async Task WaitForByteRateAsync(CancellationToken cancellation)
    {
        for (TimeSpan debt = ByteDebt; debt > TimeSpan.Zero; debt = ByteDebt)
        {
            _owner.Delayed?.Invoke(LimitErrors.Bytes, _entry);
            // Check at least once a second, because a reload may raise the limit.
            var pause = TimeSpan.FromMilliseconds(Math.Clamp(debt.TotalMilliseconds, 10, 1000));
            await Task.Delay(pause, _owner.Time, cancellation).ConfigureAwait(false);
        }
    }

    /// <inheritdoc/>
    public async ValueTask<EtcdError?> AdmitWatchAsync(long bytes, CancellationToken cancellation)
    {
        // A watch with an invalid token fails in any case, so it must not wait behind a flood.
        if (ErrorOverride is not null)
            return TryAdmit(bytes) ?? TryAddWatch();
        var pause = TimeSpan.FromSeconds(Charge(Allowance.WatchCreations, calls: 1, bytes: 0));
        long held = 0;
        try
        {
            if (bytes > RejectionPacer.CallBytes && pause + ByteDebt > TimeSpan.Zero)
                held = Pacer.TryHold(bytes) ? bytes : throw new MemoryBudgetException();
            await Task.Delay(pause, _owner.Time, cancellation).ConfigureAwait(false);
            await WaitForByteRateAsync(cancellation).ConfigureAwait(false);
        }
        catch
        {
            // Without the refund, abandoned streams could build up an unbounded debt.
            Charge(Allowance.WatchCreations, calls: -1, bytes: 0);
            throw;
        }
        finally
        {
            Pacer.Release(held);
        }
        Charge(bytes);
        return TryAddWatch();
    }

    /// <summary>Counts a watch until <see cref="RemoveWatch"/>. Returns null, or the error if it is rejected.</summary>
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
        return Pacer.DelayAsync(seconds, bytes, timeLeft);
    }

    /// <summary>Ends the call for which the <see cref="ClientLimiter"/> returned this budget.</summary>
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
            foreach (Buckets buckets in _allowances)
            {
                buckets.Calls.Configure(limits.RequestsPerSecond, limits.Burst);
                buckets.Bytes.Configure(limits.BytesPerSecond, limits.BytesPerSecond);
            }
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
        foreach (Buckets buckets in _allowances)
        {
            buckets.Calls.Refill(seconds);
            buckets.Bytes.Refill(seconds);
        }
        _rejectionBacklogSeconds = Math.Max(0, _rejectionBacklogSeconds - seconds);
    }

    private readonly record struct Buckets(TokenBucket Calls, TokenBucket Bytes);
}
