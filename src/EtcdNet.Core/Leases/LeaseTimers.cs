namespace EtcdNet.Core.Leases;

/// <summary>
/// A heap of the leader's leases, ordered by expiry. A renewal only updates the lease, which is requeued when its old
/// heap item comes due, so keep-alives need no heap operation. Guarded by the expirer's lock.
/// </summary>
internal sealed class LeaseTimers
{
    /// <summary>
    /// The heap is rebuilt when its size exceeds twice the number of live leases by more than this many items.
    /// </summary>
    private const int StaleMax = 1024;

    private readonly PriorityQueue<TimedLease, long> _heap = new();

    /// <summary>The number of heap items, including stale ones.</summary>
    public int Count => _heap.Count;

    /// <summary>Whether a heap has so many items of revoked leases that it must be rebuilt.</summary>
    public static bool IsMostlyStale(int items, int leases) => items > (2 * leases) + StaleMax;

    /// <summary>Sets the expiry of a live lease and schedules a check no later than that.</summary>
    public void Set(TimedLease lease, long expiry)
    {
        lease.Expiry = expiry;
        if (expiry < lease.NextCheck)
            ScheduleCheck(lease, expiry);
    }

    /// <summary>
    /// Returns the next expired lease, or null, and schedules another check of it at <paramref name="again"/>.
    /// </summary>
    public TimedLease? TakeExpired(long now, long again)
    {
        while (_heap.TryPeek(out TimedLease? lease, out long look) && look <= now)
        {
            _heap.Dequeue();
            if (!lease.Alive || lease.NextCheck != look)
                continue; // stale: the lease was revoked or has another heap item
            bool expired = lease.Expiry <= now;
            ScheduleCheck(lease, expired ? again : lease.Expiry);
            if (expired)
                return lease;
        }
        return null;
    }

    public void Clear() => _heap.Clear();

    /// <summary>Rebuilds the heap if most of its items belong to revoked leases.</summary>
    public void Tidy(Dictionary<long, TimedLease> alive)
    {
        if (!IsMostlyStale(_heap.Count, alive.Count))
            return;
        _heap.Clear();
        foreach (TimedLease lease in alive.Values)
            _heap.Enqueue(lease, lease.NextCheck);
    }

    private void ScheduleCheck(TimedLease lease, long moment)
    {
        lease.NextCheck = moment;
        _heap.Enqueue(lease, moment);
    }
}
