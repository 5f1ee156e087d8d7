using EtcdNet.StateMachine.Mvcc.Index;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>Hashing, and filling the store from a checkpoint or a leader's snapshot.</summary>
public sealed partial class MvccStore
{
    private int _adoptions;

    /// <summary>Hash of the key space at a revision (0: now), the number etcd gives. Any thread.</summary>
    /// <exception cref="Errors.EtcdException">Compacted, FutureRev.</exception>
    /// <exception cref="OperationCanceledException">Cancelled.</exception>
    public KvHashResult Hash(long revision, CancellationToken cancellation = default) =>
        revision > 0 && Hashes.Find(revision) is { } kept
            ? kept with { CurrentRevision = CurrentRevision }
            : new KvHash(this, _records).Hash(revision, cancellation);

    /// <summary>Hashes of compactions, for those whose past is gone.</summary>
    public CompactionHashes Hashes { get; } = new();

    /// <summary>How often a leader's state took the place of this one.</summary>
    internal int Adoptions => Volatile.Read(ref _adoptions);

    /// <summary>
    /// Hashes a revision of a view by the rule of a compact revision, whose records are all still there, and keeps the hash, unless a leader's
    /// state has taken the place of what is hashed since.
    /// </summary>
    internal void KeepHash(ReadView view, int adoptions, long revision, long compactRevision, CancellationToken cancellation)
    {
        if (Hash(new ReadView(view.Root, view.CurrentRevision, compactRevision), adoptions, revision, cancellation) is { } hash)
            Hashes.Add(new KvHashResult(hash, revision, compactRevision, view.CurrentRevision));
    }

    /// <summary>Hashes a revision of a view that is pinned; null when a leader's state has taken its place since.</summary>
    internal uint? Hash(ReadView view, int adoptions, long revision, CancellationToken cancellation)
    {
        Invariant.Check(view.CurrentRevision >= revision);
        try
        {
            uint hash = new KvHash(this, _records).Hash(view, revision, cancellation);
            return Adoptions == adoptions ? hash : null;
        }
        catch (BackendDamagedException) when (Adoptions != adoptions)
        {
            // What is missing in the leader's state was compacted.
            return null;
        }
    }

    /// <summary>Builds the index from the records of a checkpoint, and proves that they are those that it counted.</summary>
    internal void Load(StateImage image, long compactRevision, IRecordSource source)
    {
        IndexBuilder builder = BuildIndex(
            image, source, new IndexBuilder(image.Revision, image.FinishedCompactRevision));
        if (builder.RecordCount != image.RecordCount || builder.RecordCrcSum != image.RecordCrcSum)
        {
            throw new StateDamagedException(
                $"{builder.RecordCount} live records with checksum sum {builder.RecordCrcSum:x16} were found, "
                + $"{image.RecordCount} with {image.RecordCrcSum:x16} were written");
        }
        Settle(image, compactRevision, builder);
    }

    /// <summary>
    /// Builds the index from the records of an etcd, which counts nothing: what is there is taken for all. As etcd does at its start, keys
    /// whose lease is gone are kept, and what a compaction left behind is released.
    /// </summary>
    internal void Import(StateImage image, long compactRevision, IRecordSource source)
    {
        if (image.Revision > PackedVersion.MaxRevision)
            throw new StateDamagedException($"revision {image.Revision} exceeds {PackedVersion.MaxRevision}");
        var dead = new List<Revision>();
        IndexBuilder builder = BuildIndex(
            image, source, new IndexBuilder(image.Revision, image.FinishedCompactRevision) { Dead = dead });
        foreach (Revision revision in dead)
            _backend.Release(revision);
        Settle(image, compactRevision, builder);
    }

    private IndexBuilder BuildIndex(StateImage image, IRecordSource source, IndexBuilder builder)
    {
        source.Scan(builder.Add);
        builder.Build(this);
        return builder;
    }

    private void Settle(StateImage image, long compactRevision, IndexBuilder builder)
    {
        RecordCount = builder.RecordCount;
        RecordCrcSum = builder.RecordCrcSum;
        WorkingRevision = image.Revision;
        WorkingCompactRevision = compactRevision;
        PrunedTo = image.FinishedCompactRevision == 0 ? -1 : image.FinishedCompactRevision;
        Changed();
    }

    /// <summary>Goes on from another store that nothing was written to since it was loaded. Its records are in the backend already.</summary>
    internal void Adopt(MvccStore other)
    {
        PruneQueue.Clear();
        foreach (KeyHistory item in other.PruneQueue)
            PruneQueue.Enqueue(item);
        IsPruning = false;
        Index.Load(other.Index.Root, other.Index.KeyCount, other.Index.KeyBytes);
        VersionTable = other.VersionTable;
        (RecordCount, RecordCrcSum) = (other.RecordCount, other.RecordCrcSum);
        (WorkingRevision, WorkingCompactRevision, PrunedTo) = (other.WorkingRevision, other.WorkingCompactRevision, other.PrunedTo);
        _scheduled.Clear();
        Interlocked.Increment(ref _adoptions);
        Changed();
    }
}
