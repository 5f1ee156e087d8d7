using System.Diagnostics.CodeAnalysis;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.StateMachine.Leases;

/// <summary>
/// Holds the leases and their attached keys: the replicated part of etcd's lessor. Expiry is decided in EtcdNet.Core,
/// by the leader's clock. Only the applier thread modifies the store; any thread may read it.
/// </summary>
/// <remarks>
/// Data from etcd can have keys whose lease does not exist. Such a key joins a later lease with the same ID at once.
/// A restart would attach it too, so members would otherwise disagree about the keys that a revocation deletes.
/// </remarks>
public sealed class LeaseStore(long minTtl)
{
    /// <summary>The largest TTL that a client may request, in seconds.</summary>
    public const long MaxTtl = 9_000_000_000;

    private const int KeysPerBatch = 256;

    // A lease and the timer that the server keeps for it.
    private const int LeaseBytes = 200;

    private readonly Lock _gate = new();
    private readonly Dictionary<long, Lease> _leases = [];
    private LeasedKeys _keys = new();

    // Placeholders that hold the keys of leases that do not exist.
    private Dictionary<long, Lease> _missing = [];

    /// <summary>Optional observer of grants, revocations and checkpoints. It is called on the applier thread.</summary>
    public ILeaseObserver? Observer { get; set; }

    /// <summary>Called with the ID of each lease that has ended, but not of one that a snapshot retains.</summary>
    public Action<long>? Removed { get; set; }

    /// <summary>
    /// Called when a lease has ended that had keys from before its grant (true), or may have had some (false).
    /// </summary>
    public Action<bool>? RemovedWithOlderKeys { get; set; }

    /// <summary>Number of leases.</summary>
    public int Count
    {
        get
        {
            lock (_gate)
                return _leases.Count;
        }
    }

    /// <summary>The number of leases and the memory of their keys. Read without the lock, so approximate.</summary>
    internal (int Leases, long KeyBytes, long CopyBytes, long ListBytes) Totals =>
        (_leases.Count, _keys.UsedBytes, _keys.CopyBytes, _keys.ListBytes);

    /// <summary>The number of keys whose lease does not exist, and one of them.</summary>
    public (long Count, ReadOnlyMemory<byte> Example) KeysWithoutLease
    {
        get
        {
            lock (_gate)
            {
                return _missing.Count == 0
                    ? default
                    : (_missing.Values.Sum(static lease => (long)lease.KeyCount), _keys.Of(_missing.Values.First())[0]);
            }
        }
    }

    /// <summary>The approximate memory of the leases and their keys.</summary>
    internal long HeapBytes => _keys.UsedBytes + ((long)_leases.Count * LeaseBytes);

    /// <summary>Creates a lease. A TTL below the minimum is raised to the minimum.</summary>
    /// <exception cref="EtcdException">LeaseNotFound for id 0, LeaseExist, LeaseTTLTooLarge.</exception>
    public Lease Grant(long id, long ttl)
    {
        if (id == 0)
            throw EtcdError.LeaseNotFound.ToException();
        if (ttl > MaxTtl)
            throw EtcdError.LeaseTTLTooLarge.ToException();
        var lease = new Lease(id, Math.Max(ttl, minTtl), remainingTtl: 0);
        lock (_gate)
        {
            if (!_leases.TryAdd(id, lease))
                throw EtcdError.LeaseExist.ToException();
            lease.HasOlderKeys = _missing.Remove(id, out Lease? held);
            if (held is not null)
                (lease.KeyCount, lease.ListBytes, lease.LongKeys) = (held.KeyCount, held.ListBytes, held.LongKeys);
        }
        Observer?.OnGranted(lease);
        return lease;
    }

    /// <summary>Restores a lease, before its keys. A TTL below the minimum is raised to the minimum.</summary>
    public void Restore(long id, long ttl, long remainingTtl)
    {
        var lease = new Lease(id, Math.Max(ttl, minTtl), remainingTtl);
        lock (_gate)
            _leases.Add(id, lease);
        Observer?.OnGranted(lease);
    }

    /// <summary>True when the lease exists.</summary>
    public bool Contains(long id)
    {
        lock (_gate)
            return _leases.ContainsKey(id);
    }

    /// <summary>Looks up a lease by ID.</summary>
    public bool TryGet(long id, [NotNullWhen(true)] out Lease? lease)
    {
        lock (_gate)
            return _leases.TryGetValue(id, out lease);
    }

    /// <summary>Returns all leases in unspecified order.</summary>
    public Lease[] Snapshot()
    {
        lock (_gate)
            return [.. _leases.Values];
    }

    /// <summary>Attaches a key to a lease, which need not exist. The key must not be modified afterwards.</summary>
    public void Attach(long id, ReadOnlyMemory<byte> key)
    {
        lock (_gate)
        {
            if (!_leases.TryGetValue(id, out Lease? lease) && !_missing.TryGetValue(id, out lease))
                _missing[id] = lease = new Lease(id, ttl: 0, remainingTtl: 0);
            _keys.Add(lease, key);
        }
    }

    /// <summary>Detaches a key from a lease, if it is attached.</summary>
    public void Detach(long id, ReadOnlyMemory<byte> key)
    {
        lock (_gate)
        {
            if (!_leases.TryGetValue(id, out Lease? lease) && !_missing.TryGetValue(id, out lease))
                return;
            _keys.Remove(lease, key);
            if (lease.KeyCount == 0)
                _missing.Remove(id);
        }
    }

    /// <summary>Returns the keys of a lease in byte order, or an empty array if the lease does not exist.</summary>
    public ReadOnlyMemory<byte>[] KeysOf(long id)
    {
        lock (_gate)
            return _leases.TryGetValue(id, out Lease? lease) && lease.KeyCount > 0 ? _keys.Of(lease) : [];
    }

    /// <summary>Returns the keys that would join a new lease with this ID.</summary>
    public ReadOnlyMemory<byte>[] KeysOfMissing(long id)
    {
        lock (_gate)
            return _missing.TryGetValue(id, out Lease? lease) ? _keys.Of(lease) : [];
    }

    /// <summary>
    /// Returns the keys of a lease in any order, copying only a few at a time. The result includes every key that stays
    /// attached during the enumeration.
    /// </summary>
    public IEnumerable<ReadOnlyMemory<byte>> EnumerateKeys(long id)
    {
        ReadOnlyMemory<byte> last = default;
        for (bool hasMore = true; hasMore;)
        {
            foreach (ReadOnlyMemory<byte> key in KeysAfter(id, last.Span, out hasMore))
                yield return last = key;
        }
    }

    /// <summary>Returns the memory of the result of <see cref="KeysOf"/>, plus an amount for each key.</summary>
    public long ListBytesOf(long id, long extraBytesPerKey) =>
        TryGet(id, out Lease? lease) ? lease.ListBytes + (lease.KeyCount * extraBytesPerKey) : 0;

    /// <summary>Removes a lease whose keys have been deleted.</summary>
    /// <exception cref="EtcdException">LeaseNotFound.</exception>
    public void Remove(long id)
    {
        Lease? lease;
        lock (_gate)
        {
            if (!_leases.Remove(id, out lease))
                throw EtcdError.LeaseNotFound.ToException();
            foreach (ReadOnlyMemory<byte> key in _keys.Of(lease))
                _keys.Remove(lease, key);
        }
        Observer?.OnRevoked(id);
        Removed?.Invoke(id);
        if (lease.HasOlderKeys != false)
            RemovedWithOlderKeys?.Invoke(lease.HasOlderKeys == true);
    }

    /// <summary>
    /// Records the remaining TTL of a lease, so that a new leader does not restart the full TTL. Ignores unknown
    /// leases.
    /// </summary>
    public void Checkpoint(long id, long remainingTtl)
    {
        Lease? lease;
        lock (_gate)
        {
            if (!_leases.TryGetValue(id, out lease))
                return;
            lease.RemainingTtl = remainingTtl;
        }
        Observer?.OnCheckpointed(lease);
    }

    /// <summary>Replaces all leases and attached keys with the contents of another store.</summary>
    internal void Adopt(LeaseStore other)
    {
        Lease[] adopted = other.Snapshot();
        long[] gone;
        lock (_gate)
        {
            gone = [.. _leases.Keys];
            _leases.Clear();
            (_keys, _missing) = (other._keys, other._missing);
            foreach (Lease lease in adopted)
                _leases.Add(lease.Id, lease);
        }
        foreach (long id in gone)
        {
            Observer?.OnRevoked(id);
            if (Removed is { } removed && !Contains(id))
                removed(id);
        }
        foreach (Lease lease in adopted)
            Observer?.OnGranted(lease);
    }

    // The last batch also has the long keys, which need no copies.
    private ReadOnlyMemory<byte>[] KeysAfter(long id, ReadOnlySpan<byte> after, out bool hasMore)
    {
        lock (_gate)
        {
            hasMore = false;
            if (!_leases.TryGetValue(id, out Lease? lease))
                return [];
            var keys = new ReadOnlyMemory<byte>[Math.Min(lease.KeyCount, KeysPerBatch)];
            int count = _keys.CopyShortKeys(lease, after, keys);
            hasMore = count == KeysPerBatch;
            return hasMore || count == lease.KeyCount ? keys : [.. keys.AsSpan(0, count), .. lease.LongKeys ?? []];
        }
    }
}

/// <summary>Receives lease changes, for the component that tracks expiry.</summary>
public interface ILeaseObserver
{
    /// <summary>Called when a lease is granted or restored.</summary>
    void OnGranted(Lease lease);

    /// <summary>Called when a lease is removed.</summary>
    void OnRevoked(long id);

    /// <summary>Called when a lease's remaining TTL has been replicated.</summary>
    void OnCheckpointed(Lease lease);
}
