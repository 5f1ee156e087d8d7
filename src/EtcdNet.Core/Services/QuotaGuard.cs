using System.Diagnostics.CodeAnalysis;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Capacity;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Core.Services;

/// <summary>
/// Rejects a write before it is proposed if the store's quota, the memory quota or the disk has no space for it, and
/// raises the NOSPACE alarm, which keeps every member from growing until it is disarmed.
/// </summary>
/// <param name="size">The quota for the store.</param>
/// <param name="memory">The quota for memory.</param>
/// <param name="space">The disk reserve that must stay free.</param>
/// <param name="pendingBytes">Bytes of the admitted writes that are not in the store yet.</param>
/// <param name="raiseAlarm">Proposes the NOSPACE alarm and logs the reason; called for each rejected write.</param>
/// <param name="time">Clock.</param>
[SuppressMessage("Design", "CA1001", Justification = "A SemaphoreSlim without a wait handle holds nothing.")]
internal sealed class QuotaGuard(
    StoreQuota size, MemoryQuota memory, DiskSpaceGuard space, Func<long> pendingBytes, Action<string> raiseAlarm,
    TimeProvider time)
{
    // etcd's estimates of the overhead of a key and the size of a lease.
    private const int KeyOverheadBytes = 256;
    private const int LeaseBytes = 64;

    // Every byte is written to both the WAL and the store.
    private const int WritesPerByte = 2;

    // A compaction frees its records some time after it was acknowledged. Until then, the quotas are relaxed: new
    // writes wait only when usage is 1/16 above a quota. Writes that are already in flight, or that come through other
    // members, raise the alarm only when usage is 1/8 above it.
    private const double WaitForCompactionAbove = 1 + (1.0 / 16);
    private const double AlarmDuringCompactionAbove = 1 + (1.0 / 8);

    // How long a write waits for space. This is well below the request timeout, but long enough for a checkpoint, which
    // takes about 0.1 s on the small volumes where writes have to wait.
    private static readonly TimeSpan s_waitLimit = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan s_interval = TimeSpan.FromMilliseconds(10);

    // The writer that holds this semaphore checks for free space; other writers wait in FIFO order.
    private readonly SemaphoreSlim _turn = new(1, 1);
    private long _passedBytes;
    private long _passedAt;

    /// <summary>The store's quota in bytes; negative for no limit.</summary>
    public long QuotaBytes => size.Bytes;

    /// <summary>The quota for memory.</summary>
    public MemoryQuota Memory { get; } = memory;

    /// <summary>
    /// Returns whether disk space is about to be reclaimed automatically. Writes then wait briefly instead of failing:
    /// under load the WAL can grow faster than checkpoints release it, although the disk is not really full.
    /// </summary>
    public required Func<bool> IsReclaimPending { get; init; }

    /// <summary>Returns whether a compaction has yet to release its records.</summary>
    public required Func<bool> IsCompacting { get; init; }

    /// <summary>
    /// The used fraction of the store quota or the memory quota, whichever is fuller, after a write of this size.
    /// </summary>
    public double UsedFraction(long cost) => Math.Max(size.UsedFraction(cost), Memory.UsedFraction);

    /// <exception cref="EtcdException">NoSpace, or RequestTooManyRequests if space is not freed in time.</exception>
    public ValueTask CheckPutAsync(PutRequest request, CallContext call) => CheckAsync(CostOf(request), call);

    /// <exception cref="EtcdException">As for a put, if the transaction could put something.</exception>
    public ValueTask CheckTxnAsync(TxnRequest request, CallContext call)
    {
        long cost = CostOf(request);
        return cost > 0 ? CheckAsync(cost, call) : ValueTask.CompletedTask;
    }

    /// <exception cref="EtcdException">NoSpace, or RequestTooManyRequests if space is not freed in time.</exception>
    public ValueTask CheckLeaseGrantAsync(CallContext call)
    {
        Memory.WarnWhenNearlyFull();
        return CheckAsync(LeaseBytes, call);
    }

    private static long CostOf(PutRequest request) => KeyOverheadBytes + request.Key.Length + request.Value.Length;

    private static long CostOf(TxnRequest request) =>
        Math.Max(CostOf(request.Success.AsSpan()), CostOf(request.Failure.AsSpan()));

    private static long CostOf(ReadOnlySpan<RequestOp> branch)
    {
        long cost = 0;
        foreach (RequestOp op in branch)
        {
            cost += op.RequestCase switch
            {
                RequestOp.RequestOneofCase.RequestPut => CostOf(op.RequestPut),
                RequestOp.RequestOneofCase.RequestTxn => CostOf(op.RequestTxn),
                _ => 0,
            };
        }
        return cost;
    }

    /// <summary>
    /// Raises the alarm if this member is out of space after the WAL or the store grew. The writes may have come
    /// through a member with a larger disk or quota.
    /// </summary>
    /// <param name="unappliedBytes">The size of the WAL entries that are not in the store yet.</param>
    public void CheckGrowth(long unappliedBytes)
    {
        Memory.WarnWhenNearlyFull();
        // Writes that are proposed but not yet applied are not added here: they were admitted against the same free
        // space, and may already be in the WAL.
        string? shortage = space.FindShortage(unappliedBytes)?.ToString();
        if ((FindQuotaExcess(0, AlarmDuringCompactionAbove) ?? shortage) is { } excess)
            raiseAlarm(excess);
    }

    private ValueTask CheckAsync(long cost, CallContext call)
    {
        bool isAboveQuota = UsedFraction(cost) > 1;
        if (isAboveQuota)
            ThrowIfQuotaIsUsedUp(cost);
        return isAboveQuota || _turn.CurrentCount == 0 || IsTight(cost)
            ? WaitForSpaceAsync(cost, call.Cancellation)
            : ValueTask.CompletedTask;
    }

    private async ValueTask WaitForSpaceAsync(long cost, CancellationToken cancellation)
    {
        long began = time.GetTimestamp();
        await _turn.WaitAsync(cancellation).ConfigureAwait(false);
        try
        {
            bool shouldWait;
            while ((shouldWait = ShouldWait(cost)) && time.GetElapsedTime(began) < s_waitLimit)
                await Task.Delay(s_interval, time, cancellation).ConfigureAwait(false);
            // Space is still being reclaimed, so return a retryable error instead of raising the alarm.
            if (shouldWait && MustWaitForCompaction(cost))
                throw EtcdError.TooManyRequests(Limit.SpaceReclaim);
            ThrowIfQuotaIsUsedUp(cost);
            if (FindShortage(cost) is { } shortage)
                throw shouldWait ? EtcdError.TooManyRequests(Limit.SpaceReclaim) : Reject(shortage);
            (_passedBytes, _passedAt) = (JustPassed() + cost, time.GetTimestamp());
        }
        finally
        {
            _turn.Release();
        }
    }

    // A write waits while a compaction or reclamation is about to free space. It also waits if it would fit without the
    // pending writes, because those are counted at their worst-case size and may turn out to need less.
    private bool ShouldWait(long cost) =>
        MustWaitForCompaction(cost)
        || (IsTight(JustPassed() + cost) && IsReclaimPending())
        || (FindShortage(cost) is not null && space.FindShortage(WritesPerByte * cost) is null);

    /// <summary>
    /// Returns the bytes of writes that were admitted so recently that they may not have been proposed yet, and so may
    /// be missing from the pending bytes.
    /// </summary>
    private long JustPassed() => time.GetElapsedTime(_passedAt) < s_interval ? _passedBytes : 0;

    private EtcdException Reject(string reason)
    {
        raiseAlarm(reason);
        return EtcdError.NoSpace.ToException();
    }

    private bool MustWaitForCompaction(long cost) => IsCompacting() && UsedFraction(cost) > WaitForCompactionAbove;

    private void ThrowIfQuotaIsUsedUp(long cost)
    {
        if (FindQuotaExcess(cost, double.PositiveInfinity) is { } excess)
            throw Reject(excess);
    }

    private string? FindQuotaExcess(long cost, double limitDuringCompaction)
    {
        // Call IsCompacting before reading the usage, so that a compaction that finishes in between cannot cause an
        // alarm.
        double limit = IsCompacting() ? limitDuringCompaction : 1;
        return size.UsedFraction(cost) > limit ? size.DescribeExcess()
            : Memory.UsedFraction > limit ? Memory.DescribeExcess()
            : null;
    }

    // Neither the WAL nor the store may ever hit a full disk, so the disk reserve is enforced like the quota.
    private string? FindShortage(long cost) => space.FindShortage(InFlightBytes(cost))?.ToString();

    // Writes start waiting a little before free space drops to the reserve. Otherwise an admitted write could still
    // raise the alarm when CheckGrowth checks it again after it reaches the WAL.
    private bool IsTight(long cost) => space.IsTight(InFlightBytes(cost));

    private long InFlightBytes(long cost) => WritesPerByte * (pendingBytes() + cost);
}
