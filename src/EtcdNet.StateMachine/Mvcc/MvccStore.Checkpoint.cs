using EtcdNet.StateMachine.Mvcc.Index;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>Hashes the store, and loads it from a checkpoint or snapshot.</summary>
public sealed partial class MvccStore
{
    private int _adoptions;
    private IndexReader? _keySource;

    /// <summary>Makes the next load share long keys with the store that it will replace, to save memory.</summary>
    public void ShareKeysWith(MvccStore current) => _keySource = current.View.Index;

    /// <summary>
    /// Captures the index for a faster restart. Returns null while a compaction is removing versions, which a restart
    /// would need again. Call it on the applier thread, outside a batch.
    /// </summary>
    public IndexImage? CaptureIndex() => IsPruning ? null : Index.CaptureImage();

    /// <summary>Returns etcd's HashKV value at a revision, or at the current revision for 0. Thread-safe.</summary>
    /// <exception cref="Errors.EtcdException">Compacted, FutureRev.</exception>
    /// <exception cref="OperationCanceledException">Cancelled.</exception>
    public KvHashResult Hash(long revision, CancellationToken cancellation = default) =>
        revision > 0 && Hashes.Find(revision) is { } kept
            ? kept with { CurrentRevision = CurrentRevision }
            : new KvHash(this).Hash(revision, cancellation);

    /// <summary>Returns whether any key exists at a revision that is not compacted. Thread-safe.</summary>
    public bool HasKeysAt(long revision) => View.Index.Count(KeyRange.All, revision) > 0;

    /// <summary>
    /// The HashKV values at recent compact revisions. They are stored because compaction removes the records that they
    /// were computed from.
    /// </summary>
    public CompactionHashes Hashes { get; } = new();

    /// <summary>The number of times that a snapshot has replaced this store's state.</summary>
    internal int Adoptions => Volatile.Read(ref _adoptions);

    /// <summary>
    /// Hashes a view at a revision and stores the result, unless a snapshot has replaced the state in the meantime. All
    /// records that are live at the given compact revision must still exist.
    /// </summary>
    internal void KeepHash(ReadView view, int adoptions, long revision, long compactRevision, CancellationToken cancellation)
    {
        var before = new ReadView(view.Index, view.CurrentRevision, compactRevision, view.LiveKeys);
        if (Hash(before, adoptions, revision, cancellation) is { } hash)
            Hashes.Add(new KvHashResult(hash, revision, compactRevision, view.CurrentRevision));
    }

    /// <summary>
    /// Hashes a revision of a pinned view. Returns null if a snapshot has replaced the state in the meantime.
    /// </summary>
    internal uint? Hash(ReadView view, int adoptions, long revision, CancellationToken cancellation)
    {
        Invariant.Check(view.CurrentRevision >= revision);
        try
        {
            uint hash = new KvHash(this).Hash(view, revision, cancellation);
            return Adoptions == adoptions ? hash : null;
        }
        catch (BackendCorruptedException) when (Adoptions != adoptions)
        {
            // Not corruption: a snapshot has replaced the state, and the record was already compacted in that snapshot.
            return null;
        }
    }

    /// <summary>Builds the index from a checkpoint's records, and verifies their count and checksum sum.</summary>
    internal void Load(StateImage image, long compactRevision, IRecordSource source)
    {
        var builder = new IndexBuilder(image, source, Leases, _backend, _keySource);
        if (builder.RecordCount != image.RecordCount || builder.RecordCrcSum != image.RecordCrcSum)
        {
            throw new StateCorruptedException(
                $"{builder.RecordCount} live records with checksum sum {builder.RecordCrcSum:x16} were found, "
                + $"{image.RecordCount} with {image.RecordCrcSum:x16} were written");
        }
        Settle(image, compactRevision, builder);
    }

    /// <summary>
    /// Builds the index from the records of an etcd database, which has no count or checksum to verify.
    /// </summary>
    internal void Import(StateImage image, long compactRevision, IRecordSource source)
    {
        if (image.Revision > KeyVersion.MaxRevision)
            throw new StateCorruptedException($"revision {image.Revision} exceeds {KeyVersion.MaxRevision}");
        Settle(image, compactRevision, new IndexBuilder(image, source, Leases, _backend, _keySource));
    }

    private void Settle(StateImage image, long compactRevision, IndexBuilder builder)
    {
        (Index, _keySource) = (builder.Index, null);
        // The backend cannot know which of the received records are dead, and earlier releases stored wrong totals.
        _backend.SizeInUseInBytes = builder.RecordBytes;
        RecordCount = builder.RecordCount;
        RecordCrcSum = builder.RecordCrcSum;
        PutCrcSum = builder.PutCrcSum;
        WorkingRevision = image.Revision;
        WorkingCompactRevision = compactRevision;
        PrunedTo = image.FinishedCompactRevision == 0 ? -1 : image.FinishedCompactRevision;
        Changed();
    }

    /// <summary>
    /// Takes over the state of a freshly loaded, unmodified store. Its records must already be in the backend.
    /// </summary>
    internal void Adopt(MvccStore other)
    {
        IsPruning = false;
        other.Index.Generation = Index.Generation + 1;
        Index = other.Index;
        (RecordCount, RecordCrcSum, PutCrcSum) = (other.RecordCount, other.RecordCrcSum, other.PutCrcSum);
        (WorkingRevision, WorkingCompactRevision, PrunedTo) = (other.WorkingRevision, other.WorkingCompactRevision, other.PrunedTo);
        _scheduled.Clear();
        Interlocked.Increment(ref _adoptions);
        Changed();
        SizeObserver?.OnReplaced();
    }
}
