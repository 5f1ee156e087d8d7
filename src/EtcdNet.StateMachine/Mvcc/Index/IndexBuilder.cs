using EtcdNet.StateMachine.Errors;

namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>
/// Builds the key index from records that arrive in any order. Records are first stored as small structs in one linked
/// list per key. Each list is then sorted, stripped of duplicates and dead records, and converted to a key history.
/// </summary>
internal sealed class IndexBuilder(long currentRevision, long finishedCompactRevision)
{
    private readonly Dictionary<byte[], int> _keyNumbers = new(BytesComparer.Instance);
    private readonly ChunkedList<byte[]> _keys = new();
    private readonly ChunkedList<int> _newestOfKey = new();
    private readonly ChunkedList<Row> _rows = new();
    private readonly Dictionary<int, long> _leases = [];
    private readonly List<int> _chain = [];

    /// <summary>The number of live records found.</summary>
    public long RecordCount { get; private set; }

    /// <summary>The sum of the live records' checksums.</summary>
    public ulong RecordCrcSum { get; private set; }

    /// <summary>The sum of the checksums of the live records that are not tombstones.</summary>
    public ulong PutCrcSum { get; private set; }

    /// <summary>
    /// If set, receives the revisions of records that a finished compaction should have removed, and keys whose lease
    /// no longer exists are accepted. etcd databases can contain both. If null, such records are only skipped, which
    /// suits a backend that already knows that they are dead, and a missing lease counts as corruption.
    /// </summary>
    public ICollection<Revision>? Dead { get; init; }

    /// <summary>An index whose key arrays are reused instead of copying equal keys; may be null.</summary>
    public IndexNode? KeySource { get; set; }

    /// <summary>Adds a record from a backend scan.</summary>
    public void Add(Revision revision, RecordInfo info, ReadOnlySpan<byte> keyValue)
    {
        RecordFields fields = Read(revision, info, keyValue);
        if (revision.Main > currentRevision)
            throw new StateCorruptedException($"record {revision} is newer than the checkpoint's revision {currentRevision}");
        int number = KeyNumber(fields.Key);
        var packed = default(PackedVersion);
        KeyVersion version = info.Tombstone
            ? new KeyVersion(revision.Main, revision.Sub, 0, 0, false)
            : new KeyVersion(
                revision.Main, revision.Sub, fields.CreateRevision, fields.Version, fields.Lease != 0,
                keyValue.Length + info.OmittedBytes);
        if (!PackedVersion.CanHold(version))
            throw new BackendCorruptedException(revision, "its revision, create revision or version is out of range");
        packed.SetRest(version);
        packed.MainAndSize = PackedVersion.PackMain(version);
        if (fields.Lease != 0)
            _leases[_rows.Count] = fields.Lease;
        _rows.Add(new Row(packed, info.Crc, _newestOfKey[number]));
        _newestOfKey[number] = _rows.Count - 1;
    }

    private static RecordFields Read(Revision revision, RecordInfo info, ReadOnlySpan<byte> keyValue)
    {
        // etcd's "snapshot restore --bump-revision" advances the revision with an empty record. Treat it as a put of
        // the empty key, which no client can request.
        if (keyValue.IsEmpty && !info.Tombstone)
            return new RecordFields { CreateRevision = revision.Main, ModRevision = revision.Main, Version = 1 };
        if (!KeyValueCodec.TryDecode(keyValue, out RecordFields fields) || fields.Key.IsEmpty)
            throw new BackendCorruptedException(revision, "it is not a valid KeyValue");
        return info.Tombstone || (fields.ModRevision == revision.Main && fields.Version > 0 && fields.CreateRevision > 0)
            ? fields
            : throw new BackendCorruptedException(revision, "its revision or version fields are inconsistent");
    }

    /// <summary>Loads the store's index, attaches keys to their leases and fills the prune queue.</summary>
    public void Build(MvccStore store)
    {
        var histories = new List<KeyHistory>(_keys.Count);
        long keyBytes = 0;
        // Free each temporary table as soon as it is unused, because a member's memory use peaks during this method.
        _keyNumbers.Clear();
        _keyNumbers.TrimExcess();
        for (int number = 0; number < _keys.Count; number++)
        {
            if (BuildHistory(_keys[number], _newestOfKey[number], store) is not { } history)
                continue;
            histories.Add(history);
            keyBytes += history.Key.Length;
        }
        _rows.Clear();
        _keys.Clear();
        _newestOfKey.Clear();
        KeyHistory[] sorted = [.. histories];
        KeySort.Sort(sorted);
        store.Index.Load(BuildTree(sorted), sorted.Length, keyBytes);
    }

    private int KeyNumber(ReadOnlySpan<byte> key)
    {
        var lookup = _keyNumbers.GetAlternateLookup<ReadOnlySpan<byte>>();
        if (lookup.TryGetValue(key, out int number))
            return number;
        byte[] own = (KeySource is null ? null : IndexReader.Find(KeySource, key)?.Key) ?? key.ToArray();
        number = _keys.Count;
        _keys.Add(own);
        _keyNumbers.Add(own, number);
        _newestOfKey.Add(-1);
        return number;
    }

    private KeyHistory? BuildHistory(byte[] key, int newest, MvccStore store)
    {
        CollectChain(newest);
        int dead = DeadInChain();
        for (int i = 0; i < dead; i++)
            Dead?.Add(_rows[_chain[i]].Version.Revision);
        KeyHistory? history = null;
        for (int i = dead; i < _chain.Count; i++)
        {
            Row row = _rows[_chain[i]];
            KeyVersion version = row.Version;
            if (history is null)
            {
                history = new KeyHistory(key, version, store.VersionTable);
                history.Reserve(_chain.Count - dead);
            }
            else
            {
                history.Append(version);
            }

            RecordCount++;
            RecordCrcSum += row.Crc;
            PutCrcSum += version.IsTombstone ? 0 : row.Crc;
        }
        if (history is null)
            return null;
        if (history.Last.HasLease && (Dead is null || store.Leases.Contains(_leases[_chain[^1]])))
            Attach(store, _leases[_chain[^1]], key);
        store.QueueForPruning(history);
        return history;
    }

    /// <summary>
    /// Fills _chain with the indexes of a key's records in _rows, oldest first and without duplicates.
    /// </summary>
    private void CollectChain(int newest)
    {
        _chain.Clear();
        bool ordered = true;
        for (int row = newest; row >= 0; row = _rows[row].Next)
        {
            ordered &= _chain.Count == 0 || _rows[row].Version.Revision < _rows[_chain[^1]].Version.Revision;
            _chain.Add(row);
        }
        if (ordered)
        {
            _chain.Reverse();
            return;
        }
        _chain.Sort((left, right) => _rows[left].Version.Revision.CompareTo(_rows[right].Version.Revision));
        int kept = 0;
        for (int i = 0; i < _chain.Count; i++)
        {
            if (kept == 0 || _rows[_chain[i]].Version.Revision != _rows[_chain[kept - 1]].Version.Revision)
                _chain[kept++] = _chain[i];
        }
        _chain.RemoveRange(kept, _chain.Count - kept);
    }

    /// <summary>
    /// Returns how many of the oldest records in _chain the last finished compaction removed, using the same rule as
    /// <see cref="KeyHistory.PrunableAt(long)"/>.
    /// </summary>
    private int DeadInChain()
    {
        int newest = _chain.Count - 1;
        while (newest >= 0 && _rows[_chain[newest]].Version.Main > finishedCompactRevision)
            newest--;
        if (newest < 0)
            return 0;
        KeyVersion version = _rows[_chain[newest]].Version;
        return version.IsTombstone && version.Main < finishedCompactRevision ? newest + 1 : newest;
    }

    private static void Attach(MvccStore store, long lease, byte[] key)
    {
        try
        {
            store.Leases.Attach(lease, key);
        }
        catch (EtcdException)
        {
            throw new StateCorruptedException($"a key is attached to lease {lease:x16}, which does not exist");
        }
    }

    private static IndexNode BuildTree(KeyHistory[] sorted)
    {
        if (sorted.Length == 0)
            return new LeafNode();
        List<(IndexNode Node, byte[] Lower)> level = [];
        const int fill = IndexNode.Capacity * 7 / 8;
        for (int from = 0; from < sorted.Length; from += fill)
        {
            var leaf = new LeafNode();
            foreach (KeyHistory item in sorted.AsSpan(from, Math.Min(fill, sorted.Length - from)))
            {
                leaf.InsertAt(leaf.Count, item);
                KeyVersion last = item.Last;
                leaf.Live += last.IsTombstone ? 0 : 1;
                leaf.LastChange = Math.Max(leaf.LastChange, last.IsTombstone ? last.Main : last.Create);
            }
            level.Add((leaf, sorted[from].Key));
        }
        while (level.Count > 1)
        {
            List<(IndexNode Node, byte[] Lower)> upper = [];
            foreach ((IndexNode Node, byte[] Lower)[] part in level.Chunk(fill))
            {
                var inner = new InnerNode();
                inner.Append(Array.ConvertAll(part, static child => child.Node), Array.ConvertAll(part, static child => child.Lower));
                KeyIndex.Recount(inner);
                upper.Add((inner, part[0].Lower));
            }
            level = upper;
        }
        return level[0].Node;
    }

    private readonly record struct Row(PackedVersion Packed, uint Crc, int Next)
    {
        public KeyVersion Version => Packed.Unpack(Packed.MainAndSize);
    }

    /// <summary>Compares byte arrays by content and supports lookup by span.</summary>
    private sealed class BytesComparer : IEqualityComparer<byte[]>, IAlternateEqualityComparer<ReadOnlySpan<byte>, byte[]>
    {
        public static BytesComparer Instance { get; } = new();

        public bool Equals(byte[]? x, byte[]? y) => x.AsSpan().SequenceEqual(y);

        public int GetHashCode(byte[] obj) => GetHashCode(obj.AsSpan());

        public bool Equals(ReadOnlySpan<byte> alternate, byte[] other) => alternate.SequenceEqual(other);

        public int GetHashCode(ReadOnlySpan<byte> alternate)
        {
            var hash = new HashCode();
            hash.AddBytes(alternate);
            return hash.ToHashCode();
        }

        public byte[] Create(ReadOnlySpan<byte> alternate) => alternate.ToArray();
    }
}
