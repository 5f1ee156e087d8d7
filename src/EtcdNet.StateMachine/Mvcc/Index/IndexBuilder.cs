using EtcdNet.StateMachine.Leases;

namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>
/// Builds the key index from records that arrive in any order, including duplicates and dead ones. A dead version is
/// removed as soon as the record that ends it has arrived, so deleted keys do not accumulate in the index.
/// </summary>
internal sealed class IndexBuilder
{
    private readonly StateImage _state;
    private readonly IBackend _backend;
    private readonly CompactedDeletions _deletions = new();
    private readonly KeyIndex.PrunePass _pruning;
    private readonly long _firstAddress;

    /// <summary>Builds the index and attaches the keys to their leases.</summary>
    /// <param name="state">The state that the records belong to.</param>
    /// <param name="source">The records.</param>
    /// <param name="leases">The state's leases.</param>
    /// <param name="backend">The backend that stores the records.</param>
    /// <param name="keySource">An index whose long keys are reused instead of copied; may be null.</param>
    public IndexBuilder(
        StateImage state, IRecordSource source, LeaseStore leases, IBackend backend, IndexReader? keySource)
    {
        (_state, _backend, _firstAddress) = (state, backend, source.FirstAddress);
        Index = new KeyIndex(source.SavedIndex) { PacksKeys = true };
        _pruning = new KeyIndex.PrunePass(Index, state.FinishedCompactRevision, OnPruned);
        // A saved index may be older than the last compaction.
        Invariant.Check(!_pruning.Step(long.MaxValue));
        Index.ShareKeysWith(keySource);
        source.Scan(Add);
        Index.ShareKeysWith(null);
        Index.PacksKeys = false;
        foreach (KeyHistory item in Index.WorkingReader.Keys(KeyRange.All))
        {
            if (item.TryGetOnly(out KeyVersion newest))
                Count(newest, previous: default);
            else
                CountVersions(item);
            if (newest.HasLease)
                leases.Attach(newest.Lease, item.KeyToArray());
        }
    }

    /// <summary>The result, which is not published yet.</summary>
    public KeyIndex Index { get; }

    /// <summary>The number of live records found.</summary>
    public long RecordCount { get; private set; }

    /// <summary>The space that the live records take in the backend.</summary>
    public long RecordBytes { get; private set; }

    /// <summary>The sum of the live records' checksums.</summary>
    public ulong RecordCrcSum { get; private set; }

    /// <summary>The sum of the checksums of the live records that are not tombstones.</summary>
    public ulong PutCrcSum { get; private set; }

    private void Add(Revision revision, RecordInfo info, ReadOnlySpan<byte> keyValue)
    {
        KeyVersion version = StoredVersion.Parse(_state, revision, info, keyValue, out ReadOnlySpan<byte> key);
        if (version.Main > _state.FinishedCompactRevision)
            Index.Set(key, version);
        else if (!_deletions.Covers(key, revision))
            AddOld(key, version);
    }

    // Of the versions of a key up to the compact revision, only the newest one can be live.
    private void AddOld(ReadOnlySpan<byte> key, in KeyVersion version)
    {
        KeyVersion newest = Index.Newest(key);
        bool hasLater = newest.Main > _state.FinishedCompactRevision;
        if (hasLater)
            Index.Set(key, version);
        else if (newest.Revision <= version.Revision)
            Index.ReplaceNewest(key, version);
        if (hasLater || version.IsTombstone || (newest.Main > 0 && newest.IsTombstone))
            _pruning.Prune(key);
    }

    private void OnPruned(ReadOnlySpan<byte> key, in KeyVersion version)
    {
        if (version.IsTombstone)
            _deletions.Add(key, version.Revision);
    }

    private void CountVersions(in KeyHistory item)
    {
        VersionCursor versions = item.From(default);
        for (KeyVersion previous = default; versions.TryRead(out KeyVersion version); previous = version)
            Count(version, previous);
    }

    private void Count(in KeyVersion version, in KeyVersion previous)
    {
        if (version.Address < _firstAddress)
            throw new StateCorruptedException($"the saved index has an outdated address of record {version.Revision}");
        if (!version.IsTombstone && version.Create != version.Main && version.Create != previous.Create
            && version.Main > _state.CompactRevision)
            Index.CreatesFitFrom = Math.Max(Index.CreatesFitFrom, version.Main);
        RecordCount++;
        RecordBytes += _backend.StoredSizeOf(version.Size);
        RecordCrcSum += version.Crc;
        PutCrcSum += version.IsTombstone ? 0 : version.Crc;
    }
}
