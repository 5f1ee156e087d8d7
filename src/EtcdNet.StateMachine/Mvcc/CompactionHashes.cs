namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// Keeps the hashes of the last ten compactions, as etcd does since 3.5.5, so that members can be compared at compacted
/// revisions. Each hash is the HashKV value at the compaction's revision just before it took effect, so it covers the
/// history that the previous compaction left. Thread-safe.
/// </summary>
public sealed class CompactionHashes
{
    private const int Kept = 10;

    private readonly Lock _gate = new();
    private readonly Queue<KvHashResult> _hashes = new();

    /// <summary>Returns the stored hash for exactly this revision, or null.</summary>
    public KvHashResult? Find(long revision)
    {
        lock (_gate)
        {
            foreach (KvHashResult hash in _hashes)
            {
                if (hash.Revision == revision)
                    return hash;
            }
            return null;
        }
    }

    /// <summary>Returns all stored hashes, newest first.</summary>
    public IReadOnlyList<KvHashResult> NewestFirst()
    {
        lock (_gate)
            return [.. _hashes.Reverse()];
    }

    internal void Add(KvHashResult hash)
    {
        lock (_gate)
        {
            _hashes.Enqueue(hash);
            if (_hashes.Count > Kept)
                _hashes.Dequeue();
        }
    }
}

/// <summary>
/// A compaction that has been applied but not yet physically carried out. The compactor waits until this object is
/// disposed, so that the state before the compaction can still be hashed.
/// </summary>
public sealed class ScheduledCompaction : IDisposable
{
    private readonly MvccStore _store;
    private readonly ReadPins.Pin _pin;
    private readonly long _before;
    private readonly ReadView _view;
    private readonly int _adoptions;

    internal ScheduledCompaction(MvccStore store, long revision, long before)
    {
        _store = store;
        Revision = revision;
        _before = before;
        _view = store.View;
        _adoptions = store.Adoptions;
        _pin = store.Pins.Add();
        _pin.Settle(before);
    }

    /// <summary>The compact revision.</summary>
    public long Revision { get; }

    /// <summary>
    /// Computes the hash and stores it for <see cref="MvccStore.Hash"/>. It reads every record that is live at the
    /// revision. Thread-safe.
    /// </summary>
    /// <exception cref="OperationCanceledException">Cancelled.</exception>
    /// <exception cref="BackendCorruptedException">A record is damaged or missing.</exception>
    public void Hash(CancellationToken cancellation) => _store.KeepHash(_view, _adoptions, Revision, _before, cancellation);

    /// <inheritdoc/>
    public void Dispose() => _pin.Dispose();
}
