using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Leases;
using Serilog;

namespace EtcdNet.Core.Leases;

/// <summary>
/// Tracks lease expiry on the leader. When a lease expires, the leader proposes its revocation, and applying that entry
/// removes the lease. A member that loses leadership discards all expiry times. Thread-safe.
/// </summary>
/// <remarks>
/// A lease never expires early. A new leader starts with the full TTL (or the remainder from the last checkpoint) plus
/// the election timeout. Before it proposes revocations, it confirms with a quorum that it still leads in the same
/// term. Otherwise a deposed leader's proposal could reach the new leader and revoke a lease that was renewed there.
/// </remarks>
public sealed partial class LeaseExpirer : ILeaseObserver, IDisposable
{
    private readonly Lock _gate = new();
    private readonly Dictionary<long, TimedLease> _leases = [];
    private readonly LeaseTimers _timers = new();
    private readonly IProposer _proposer;
    private readonly IReadIndexGate _readIndex;
    private readonly IConsensusStatus _status;
    private readonly LeaseClock _clock;
    private readonly LeaseExpirerOptions _options;
    private readonly ILogger _log;
    private readonly ITimer _scan;
    private CancellationTokenSource? _leading;
    private int _revokesInFlight;
    private bool _isShuttingDown;

    /// <summary>Loads the existing leases and subscribes to the store. Call it before any entry is applied.</summary>
    public LeaseExpirer(
        LeaseStore store, IProposer proposer, IReadIndexGate readIndex, IConsensusStatus status, TimeProvider time,
        LeaseExpirerOptions options, ILogger log)
    {
        _proposer = proposer;
        _readIndex = readIndex;
        _status = status;
        _clock = new LeaseClock(time, options.Timestamps);
        _options = options;
        _log = log;
        Store = store;
        store.Observer = this;
        foreach (Lease lease in store.Snapshot())
            _leases.Add(lease.Id, new TimedLease(lease));
        _scan = time.CreateTimer(_ => Scan(), null, options.ScanInterval, options.ScanInterval);
    }

    /// <summary>The replicated lease store.</summary>
    public LeaseStore Store { get; }

    /// <summary>Whether this member tracks lease expiry.</summary>
    public bool IsPrimary
    {
        get
        {
            lock (_gate)
                return _leading is not null;
        }
    }

    /// <summary>Whether the leader skips the checkpoints that are due.</summary>
    internal bool PausesCheckpoints { get; set; }

    /// <summary>The number of leases granted (etcd_debugging_lease_granted_total).</summary>
    public long GrantedTotal { get; private set; }

    /// <summary>The number of leases revoked (etcd_debugging_lease_revoked_total).</summary>
    public long RevokedTotal { get; private set; }

    /// <summary>The number of successful keep-alives (etcd_debugging_lease_renewed_total).</summary>
    public long RenewedTotal { get; private set; }

    /// <summary>
    /// The number of revocations proposed for expired leases (etcd_debugging_server_lease_expired_total).
    /// </summary>
    public long ExpiredTotal { get; private set; }

    /// <summary>
    /// The size of the expiry heap, including stale items. At most twice the number of leases plus a constant.
    /// </summary>
    public int TimerHeapSize
    {
        get
        {
            lock (_gate)
                return _timers.Count;
        }
    }

    /// <summary>
    /// Starts tracking expiry. Call it when this member is the leader and has applied all entries of earlier terms.
    /// Every lease is extended by <paramref name="extend"/> (the election timeout), because clients could not renew
    /// during the election. With <paramref name="ignoresCheckpoints"/>, every lease gets its full TTL.
    /// </summary>
    /// <returns>
    /// False if this member no longer leads in that term. <see cref="Demote"/> may already have run on another thread
    /// in that case.
    /// </returns>
    public bool Promote(ulong term, TimeSpan extend, bool ignoresCheckpoints = false)
    {
        lock (_gate)
        {
            ConsensusStatus status = _status.Current;
            if (!status.IsLeader || status.Term != term)
                return false;
            DemoteUnderLock();
            _leading = new CancellationTokenSource();
            long now = _clock.Now;
            long from = _clock.After(now, extend);
            var leases = new TimedLease[_leases.Count];
            _leases.Values.CopyTo(leases, 0);
            var expiries = Array.ConvertAll(
                leases, lease => _clock.After(from, ignoresCheckpoints ? lease.Lease.Ttl : SecondsOf(lease.Lease)));
            Array.Sort(expiries, leases);
            Spread(expiries, now);
            for (int i = 0; i < leases.Length; i++)
                StartUnderLock(leases[i], expiries[i], now);
            return true;
        }
    }

    /// <summary>
    /// Stops tracking expiry. Call it after the consensus status shows that this member is not the leader.
    /// </summary>
    public void Demote()
    {
        lock (_gate)
            DemoteUnderLock();
    }

    /// <summary>
    /// Stops revoking expired leases, permanently. Clients cannot renew leases at a member that is shutting down, and
    /// the next leader extends every lease anyway.
    /// </summary>
    public void StopExpiring()
    {
        lock (_gate)
            _isShuttingDown = true;
    }

    /// <summary>
    /// Resets a lease to its full TTL. If the lease has expired but is not revoked yet, waits for the revocation
    /// instead. The entry that clears its checkpoint also clears those of the <paramref name="following"/> renewals.
    /// </summary>
    /// <returns>The TTL in seconds, or null if the lease does not exist.</returns>
    /// <exception cref="EtcdException">NotLeader, or the renewal's checkpoint could not be replicated.</exception>
    public async ValueTask<long?> RenewAsync(
        long id, IEnumerable<LeaseKeepAliveRequest> following, CancellationToken cancellation)
    {
        while (true)
        {
            (long? ttl, Task? wait) = BeginRenewal(id);
            if (wait is null)
                return ttl;
            await wait.WaitAsync(cancellation);
            if (ttl is null)
                continue;
            await ClearAsync(WithCheckpoints(following.Select(static next => next.ID).Prepend(id)), cancellation);
            return Store.TryGet(id, out Lease? lived) ? lived.Ttl : null;
        }
    }

    /// <summary>Renews a single lease.</summary>
    public ValueTask<long?> RenewAsync(long id, CancellationToken cancellation) => RenewAsync(id, [], cancellation);

    /// <summary>Renews a lease, and returns what the renewal must wait for, if anything.</summary>
    internal (long? Ttl, Task? Wait) BeginRenewal(long id)
    {
        lock (_gate)
        {
            if (_leading is null)
                throw EtcdError.NotLeader.ToException();
            if (!_leases.TryGetValue(id, out TimedLease? lease))
                return (null, null);
            long now = _clock.Now;
            if (lease.Expiry <= now || lease.Revoking)
            {
                lease.Gone ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                return (null, lease.Gone.Task);
            }
            _timers.Set(lease, _clock.After(now, lease.Lease.Ttl));
            lease.NextCheckpoint = _clock.After(now, _options.CheckpointInterval);
            RenewedTotal++;
            Task? checkpoint = lease.Checkpointing ?? (lease.MayHaveCheckpoint ? Task.CompletedTask : null);
            return (lease.Lease.Ttl, checkpoint);
        }
    }

    /// <summary>Gets a lease's remaining time, which is never negative. Returns false for an unknown lease.</summary>
    /// <exception cref="EtcdException">NotLeader.</exception>
    public bool TryGetRemaining(long id, out TimeSpan remaining, out long grantedTtl)
    {
        lock (_gate)
        {
            if (_leading is null)
                throw EtcdError.NotLeader.ToException();
            if (!_leases.TryGetValue(id, out TimedLease? lease))
            {
                remaining = default;
                grantedTtl = 0;
                return false;
            }
            TimeSpan left = _clock.Between(_clock.Now, lease.Expiry);
            remaining = left < TimeSpan.Zero ? TimeSpan.Zero : left;
            grantedTtl = lease.Lease.Ttl;
            return true;
        }
    }

    /// <summary>Returns all lease IDs, earliest expiry first. On a follower they are ordered by ID.</summary>
    public long[] IdsByExpiry()
    {
        (long Expiry, long Id)[] ids;
        lock (_gate)
            ids = [.. _leases.Values.Select(static lease => (lease.Expiry, lease.Lease.Id))];
        Array.Sort(ids);
        return Array.ConvertAll(ids, static one => one.Id);
    }

    /// <inheritdoc/>
    public void OnGranted(Lease lease)
    {
        lock (_gate)
        {
            if (_leases.Remove(lease.Id, out TimedLease? old))
                EndUnderLock(old);
            var timed = new TimedLease(lease);
            _leases.Add(lease.Id, timed);
            GrantedTotal++;
            _mayHaveCheckpoints |= lease.RemainingTtl != 0;
            if (_leading is null)
                return;
            long now = _clock.Now;
            StartUnderLock(timed, _clock.After(now, SecondsOf(lease)), now);
        }
    }

    /// <inheritdoc/>
    public void OnRevoked(long id)
    {
        lock (_gate)
        {
            if (!_leases.Remove(id, out TimedLease? lease))
                return;
            EndUnderLock(lease);
            RevokedTotal++;
            _timers.Tidy(_leases);
            TidyCheckpointsUnderLock();
        }
    }

    /// <inheritdoc/>
    public void OnCheckpointed(Lease lease)
    {
        // The next leader reads the checkpointed TTL in Promote, and the current one has a more accurate expiry time.
        lock (_gate)
            _mayHaveCheckpoints |= lease.RemainingTtl != 0;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _scan.Dispose();
        Demote();
    }

    private static long SecondsOf(Lease lease) => lease.RemainingTtl > 0 ? lease.RemainingTtl : lease.Ttl;

    private static void EndUnderLock(TimedLease lease)
    {
        lease.Alive = false;
        lease.Gone?.TrySetResult();
    }

    /// <summary>
    /// Postpones some of the sorted expiry times so that leases expire at no more than three quarters of the maximum
    /// revocation rate. Otherwise many leases would expire at once, because a leader change gives them the same
    /// remaining time.
    /// </summary>
    private void Spread(long[] expiries, long now)
    {
        if (expiries.Length <= _options.RevokesPerSecondMax)
            return;
        long pace = _clock.After(now, TimeSpan.FromSeconds(4.0 / (3.0 * _options.RevokesPerSecondMax))) - now;
        for (int i = 1; i < expiries.Length; i++)
        {
            long earliest = Math.Min(expiries[i - 1], TimedLease.Never - 1 - pace) + pace;
            expiries[i] = Math.Max(expiries[i], earliest);
        }
    }

    private void StartUnderLock(TimedLease lease, long expiry, long now)
    {
        _timers.Set(lease, expiry);
        if (_options.Checkpoints && lease.Lease.Ttl > _options.CheckpointInterval.TotalSeconds)
        {
            lease.NextCheckpoint = _clock.After(now, _options.CheckpointInterval);
            _checkpoints.Enqueue(lease, lease.NextCheckpoint);
        }
    }

    private void DemoteUnderLock()
    {
        if (_leading is null)
            return;
        _leading.Cancel();
        _leading = null;
        _timers.Clear();
        _checkpoints.Clear();
        foreach (TimedLease lease in _leases.Values)
        {
            lease.Expiry = TimedLease.Never;
            lease.NextCheck = TimedLease.Never;
            lease.NextCheckpoint = TimedLease.Never;
            lease.Revoking = false;
            lease.Gone?.TrySetResult(); // the waiting renewal retries and gets NotLeader
            lease.Gone = null;
        }
    }
}
