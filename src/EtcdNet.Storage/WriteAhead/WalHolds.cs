namespace EtcdNet.Storage.WriteAhead;

/// <summary>
/// Decides which WAL segments are kept. A segment is removed when no checkpoint needs it and no <see cref="WalHold"/>
/// covers it. Holds are not persisted. Thread-safe; no method does I/O.
/// </summary>
public sealed class WalHolds
{
    private readonly Lock _gate = new();
    private readonly List<WalHold> _holds = [];
    private readonly List<WalSegmentFile> _segments;
    private readonly WalIndex _index;
    private ulong _neededByCheckpoints;
    private long _retainedBytes;

    internal WalHolds(IEnumerable<WalSegmentFile> segments, WalIndex index) =>
        (_segments, _index) = ([.. segments], index);

    /// <summary>The size of the segments that exist although no checkpoint needs them.</summary>
    public long RetainedBytes => Volatile.Read(ref _retainedBytes);

    /// <summary>The size of the segments that the next <see cref="Wal.ReleaseBefore"/> removes.</summary>
    public long ReleasableBytes
    {
        get
        {
            lock (_gate)
                return BytesOfOldest(CountReleasable());
        }
    }

    internal int SegmentCount
    {
        get
        {
            lock (_gate)
                return _segments.Count;
        }
    }

    /// <summary>
    /// Keeps the entries from an index on. Entries that are already gone stay gone, so check
    /// <see cref="WalEntryReader.FirstIndex"/> after this call.
    /// </summary>
    /// <param name="name">What the entries are kept for, for log messages.</param>
    /// <param name="from">The first entry to keep.</param>
    public WalHold Add(string name, ulong from)
    {
        var hold = new WalHold(this, name) { From = from };
        lock (_gate)
            _holds.Add(hold);
        return hold;
    }

    /// <summary>Drops the hold with the lowest index, if it keeps a segment that no checkpoint needs.</summary>
    /// <returns>The dropped hold, or null.</returns>
    public WalHold? DropOldest()
    {
        lock (_gate)
        {
            if (CountReleasable() == CountBefore(_neededByCheckpoints))
                return null;
            WalHold oldest = _holds.MinBy(static hold => hold.From)!;
            _holds.Remove(oldest);
            oldest.MarkDropped();
            return oldest;
        }
    }

    internal long BytesRetainedBy(WalHold hold)
    {
        lock (_gate)
            return Math.Max(0, _retainedBytes - BytesOfOldest(CountBefore(hold.From)));
    }

    internal void Move(WalHold hold, ulong from)
    {
        lock (_gate)
            hold.From = from;
    }

    internal void Remove(WalHold hold)
    {
        lock (_gate)
            _holds.Remove(hold);
    }

    internal void AddSegment(WalSegmentFile segment)
    {
        lock (_gate)
            _segments.Add(segment);
    }

    /// <summary>Takes the segments that are no longer needed out of the WAL. The caller deletes their files.</summary>
    internal List<WalSegmentFile> TakeReleasable(ulong neededByCheckpoints)
    {
        lock (_gate)
        {
            _neededByCheckpoints = Math.Max(_neededByCheckpoints, neededByCheckpoints);
            List<WalSegmentFile> released = _segments[..CountReleasable()];
            _segments.RemoveRange(0, released.Count);
            foreach (WalSegmentFile segment in released)
                _index.RemoveOldest(segment.Name);
            Volatile.Write(ref _retainedBytes, BytesOfOldest(CountBefore(_neededByCheckpoints)));
            return released;
        }
    }

    private long BytesOfOldest(int count) => _segments.Take(count).Sum(static segment => segment.Bytes);

    private int CountReleasable()
    {
        ulong held = _holds.Count > 0 ? _holds.Min(static hold => hold.From) : ulong.MaxValue;
        // Entries before a leader's snapshot can no longer be read, so a hold does not keep their segments.
        return CountBefore(Math.Min(_neededByCheckpoints, Math.Max(held, _index.FirstIndex)));
    }

    /// <summary>Counts the oldest segments whose entries are all below an index.</summary>
    private int CountBefore(ulong index)
    {
        int count = 0;
        while (count + 1 < _segments.Count && _segments[count + 1].FirstIndex <= index)
            count++;
        return count;
    }
}

/// <summary>Keeps the WAL entries from an index on, until it is disposed or dropped. Thread-safe.</summary>
public sealed class WalHold : IDisposable
{
    private readonly WalHolds _owner;
    private volatile bool _isDropped;

    internal WalHold(WalHolds owner, string name) => (_owner, Name) = (owner, name);

    /// <summary>What the entries are kept for.</summary>
    public string Name { get; }

    /// <summary>True if the hold was dropped to free disk space. A dropped hold never keeps anything again.</summary>
    public bool IsDropped => _isDropped;

    /// <summary>The size of the segments that this hold keeps although no checkpoint needs them.</summary>
    public long RetainedBytes => _owner.BytesRetainedBy(this);

    internal ulong From { get; set; }

    /// <summary>Sets the first entry to keep: 0 keeps all entries and <see cref="ulong.MaxValue"/> none.</summary>
    public void Move(ulong from) => _owner.Move(this, from);

    /// <summary>Releases the hold.</summary>
    public void Dispose() => _owner.Remove(this);

    internal void MarkDropped() => _isDropped = true;
}
