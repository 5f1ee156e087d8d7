using EtcdNet.StateMachine.Mvcc.Index;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// Performs physical compaction: it prunes key histories and releases their records in small steps, on the applier
/// thread between batches of entries. This does not affect readers, for whom the compaction took effect when its entry
/// was applied.
/// <para>
/// A pass visits each key with old versions once and prunes it up to a target: the compact revision at the start of
/// the pass. The next pass handles all compactions that were applied in the meantime. An unfinished pass starts over
/// after a restart.
/// </para>
/// </summary>
public sealed class Compactor
{
    private readonly MvccStore _store;
    private readonly IBackend _backend;
    private long _target;
    private KeyIndex.PrunePass? _pass;
    private long _passCount;
    private ulong _passCrcSum;
    private ulong _passPutCrcSum;
    private long _passBytes;
    private long _finished;

    internal Compactor(MvccStore store, IBackend backend)
    {
        _store = store;
        _backend = backend;
    }

    /// <summary>The latest compact revision whose dead records have all been released, or 0. Thread-safe.</summary>
    public long FinishedRevision
    {
        get => Interlocked.Read(ref _finished);
        private set => Interlocked.Exchange(ref _finished, value);
    }

    /// <summary>
    /// True while a pass is in progress. The index has then dropped records that still count as live at
    /// <see cref="FinishedRevision"/>, so the backend must not collect garbage, and a checkpoint must include
    /// <see cref="PassBytes"/>. Applier thread only.
    /// </summary>
    public bool IsRunning => _store.IsPruning;

    /// <summary>
    /// The bytes of records that the compaction pass in progress has released so far. If the member restarts before the
    /// pass ends, the pass starts over and releases them again. Applier thread only.
    /// </summary>
    internal long PassBytes => IsRunning ? _passBytes : 0;

    /// <summary>True if an applied compaction still has records to release. Thread-safe.</summary>
    public bool IsPending => _store.CompactRevision > FinishedRevision;

    /// <summary>
    /// True if the compactor can make progress. Any thread may read it, but it is exact only on the applier thread.
    /// </summary>
    public bool HasWork => IsRunning || CanStart;

    // A pass waits until no read is pinned below the compact revision. Reads that start later already see the
    // compaction, so they cannot need the records that it removes.
    private bool CanStart => IsPending && _store.Pins.Oldest >= _store.CompactRevision;

    /// <summary>The number of records released since startup.</summary>
    public long ReleasedTotal { get; private set; }

    /// <summary>Resets the compactor for a new state, abandoning any pass in progress.</summary>
    internal void Reset(long finishedRevision)
    {
        _pass = null;
        FinishedRevision = finishedRevision;
    }

    /// <summary>
    /// Removes a limited amount of compacted history. Call it on the applier thread, between batches of entries.
    /// </summary>
    /// <param name="budget">
    /// The combined limit on keys visited and records released. A long history takes several steps.
    /// </param>
    /// <returns>True if more work remains.</returns>
    public bool Step(int budget)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(budget);
        // The compaction must be visible to readers before anything is removed.
        Invariant.Check(_store.IsPublished);
        if (!IsRunning && !TryStart())
            return false;
        bool hasMore = _pass!.Step(budget);
        _store.Index.Publish();
        if (!hasMore)
            Finish();
        return HasWork;
    }

    private bool TryStart()
    {
        if (!CanStart)
            return false;
        _store.IsPruning = true;
        _target = _store.CompactRevision;
        _store.PrunedTo = _target;
        _pass = new KeyIndex.PrunePass(_store.Index, _target, Release);
        _passCount = 0;
        _passCrcSum = 0;
        _passPutCrcSum = 0;
        _passBytes = 0;
        return true;
    }

    private void Release(ReadOnlySpan<byte> key, in KeyVersion version)
    {
        _backend.Release(version.Location);
        _passBytes += _backend.StoredSizeOf(version.Size);
        _passCrcSum += version.Crc;
        _passPutCrcSum += version.IsTombstone ? 0 : version.Crc;
        _passCount++;
        ReleasedTotal++;
    }

    private void Finish()
    {
        (_store.IsPruning, _pass) = (false, null);
        _store.RecordCount -= _passCount;
        _store.RecordCrcSum -= _passCrcSum;
        _store.PutCrcSum -= _passPutCrcSum;
        FinishedRevision = _target;
    }
}
