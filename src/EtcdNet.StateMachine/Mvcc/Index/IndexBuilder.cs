using EtcdNet.StateMachine.Leases;

namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>Builds the key index from records that arrive in any order, including duplicates and dead ones.</summary>
internal sealed class IndexBuilder
{
    private readonly StateImage _state;
    private readonly IBackend? _imported;
    private readonly long _firstAddress;

    /// <summary>Builds the index and attaches the keys to their leases.</summary>
    /// <param name="state">The state that the records belong to.</param>
    /// <param name="source">The records.</param>
    /// <param name="leases">The state's leases.</param>
    /// <param name="imported">
    /// The backend, if its records come from an etcd database. Records that a finished compaction should have removed
    /// are then released, and keys whose lease no longer exists are accepted. Otherwise the backend already knows that
    /// such records are dead, and a missing lease counts as corruption.
    /// </param>
    /// <param name="keySource">An index whose long keys are reused instead of copied; may be null.</param>
    public IndexBuilder(
        StateImage state, IRecordSource source, LeaseStore leases, IBackend? imported, IndexReader? keySource)
    {
        (_state, _imported, _firstAddress) = (state, imported, source.FirstAddress);
        Index = new KeyIndex(source.SavedIndex);
        Index.ShareKeysWith(keySource);
        source.Scan(Add);
        Index.ShareKeysWith(null);
        var pass = new KeyIndex.PrunePass(Index, state.FinishedCompactRevision, Discard);
        Invariant.Check(!pass.Step(long.MaxValue));
        foreach (KeyHistory item in Index.WorkingReader.Keys(KeyRange.All))
        {
            if (item.TryGetOnly(out KeyVersion newest))
                Count(newest);
            else
                CountVersions(item);
            // As in etcd, a key whose lease no longer exists is kept.
            if (newest.HasLease && leases.Contains(newest.Lease))
                leases.Attach(newest.Lease, item.KeyToArray());
        }
    }

    /// <summary>The result, which is not published yet.</summary>
    public KeyIndex Index { get; }

    /// <summary>The number of live records found.</summary>
    public long RecordCount { get; private set; }

    /// <summary>The sum of the live records' checksums.</summary>
    public ulong RecordCrcSum { get; private set; }

    /// <summary>The sum of the checksums of the live records that are not tombstones.</summary>
    public ulong PutCrcSum { get; private set; }

    private void Add(Revision revision, RecordInfo info, ReadOnlySpan<byte> keyValue)
    {
        KeyVersion version = StoredVersion.Parse(_state, revision, info, keyValue, out ReadOnlySpan<byte> key);
        // Most dead records are recognized here and never take memory. The final pass removes the others.
        long compacted = _state.FinishedCompactRevision;
        KeyVersion newest = version.Main <= compacted ? Index.Newest(key) : default;
        if (newest.Main == 0 || newest.Main > compacted || newest.Revision == revision)
        {
            Index.Set(key, version);
            return;
        }
        Discard(newest.Revision < revision ? newest : version);
        if (newest.Revision < revision)
            Index.ReplaceNewest(key, version);
    }

    private void Discard(in KeyVersion version) => _imported?.Release(version.Location);

    private void CountVersions(in KeyHistory item)
    {
        VersionCursor versions = item.From(default);
        while (versions.TryRead(out KeyVersion version))
            Count(version);
    }

    private void Count(in KeyVersion version)
    {
        if (version.Address < _firstAddress)
            throw new StateCorruptedException($"the saved index has an outdated address of record {version.Revision}");
        RecordCount++;
        RecordCrcSum += version.Crc;
        PutCrcSum += version.IsTombstone ? 0 : version.Crc;
    }
}
