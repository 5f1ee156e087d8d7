namespace EtcdNet.Storage.WriteAhead;

/// <summary>A segment file of the WAL.</summary>
/// <param name="Sequence">Its number.</param>
/// <param name="FirstIndex">The index that followed the last entry when the segment was created.</param>
/// <param name="Name">Its file name.</param>
/// <param name="Bytes">Its file size.</param>
internal readonly record struct WalSegmentFile(ulong Sequence, ulong FirstIndex, string Name, long Bytes = 0);

/// <summary>
/// Consecutive entries in one segment: [<paramref name="First"/>, <paramref name="End"/>), starting at a file offset.
/// </summary>
internal readonly record struct WalExtent(string Segment, long Offset, ulong First, ulong End);

/// <summary>
/// A sparse index from entry indexes to file positions. It has a position for the first entry of each segment, for
/// each entry that overwrites earlier ones, and for one entry in every <see cref="SpacingBytes"/>. The entries between
/// two positions are therefore consecutive and were not overwritten. One thread writes; any thread may read.
/// </summary>
internal sealed class WalIndex
{
    private const int SpacingBytes = 256 << 10;

    private readonly Lock _gate = new();
    private readonly List<(ulong Index, string Segment, long Offset)> _positions = [];

    // Only the writing thread uses _newest and _lastAdded.
    private (string? Segment, long Offset) _newest;
    private ulong _lastAdded;
    private ulong _lastDurable;

    /// <summary>The lowest index that can be located, or <see cref="LastIndex"/> + 1 if the WAL is empty.</summary>
    public ulong FirstIndex
    {
        get
        {
            lock (_gate)
                return _positions.Count > 0 ? Math.Min(_positions[0].Index, LastIndex + 1) : LastIndex + 1;
        }
    }

    /// <summary>The highest index that is durable.</summary>
    public ulong LastIndex => Volatile.Read(ref _lastDurable);

    /// <summary>Records where an entry is written. An existing index replaces that entry and all later ones.</summary>
    public void Add(ulong index, string segment, long offset)
    {
        bool isConsecutive = index == _lastAdded + 1;
        _lastAdded = index;
        if (isConsecutive && segment == _newest.Segment && offset - _newest.Offset < SpacingBytes)
            return;
        _newest = (segment, offset);
        lock (_gate)
        {
            while (_positions.Count > 0 && _positions[^1].Index >= index)
                _positions.RemoveAt(_positions.Count - 1);
            _positions.Add((index, segment, offset));
            Volatile.Write(ref _lastDurable, Math.Min(_lastDurable, index - 1));
        }
    }

    /// <summary>Makes the entries that were added visible to readers. Call when they are durable.</summary>
    public void Publish() => Volatile.Write(ref _lastDurable, _lastAdded);

    /// <summary>Forgets all entries. The next entry will be <paramref name="lastIndex"/> + 1.</summary>
    public void Reset(ulong lastIndex)
    {
        (_newest, _lastAdded) = (default, lastIndex);
        lock (_gate)
        {
            _positions.Clear();
            Publish();
        }
    }

    /// <summary>Forgets the entries of the oldest segment.</summary>
    public void RemoveOldest(string segment)
    {
        lock (_gate)
        {
            int kept = _positions.FindIndex(position => position.Segment != segment);
            _positions.RemoveRange(0, kept < 0 ? _positions.Count : kept);
        }
    }

    /// <summary>Returns the extent that contains an entry, or null if the entry is no longer in the WAL.</summary>
    public WalExtent? Locate(ulong index)
    {
        lock (_gate)
        {
            // Binary search for the first position after the entry.
            int low = 0, high = _positions.Count;
            while (low < high)
            {
                int middle = (low + high) / 2;
                (low, high) = _positions[middle].Index <= index ? (middle + 1, high) : (low, middle);
            }

            if (low == 0)
                return null;
            (ulong first, string segment, long offset) = _positions[low - 1];
            ulong end = low < _positions.Count ? _positions[low].Index : ulong.MaxValue;
            return new WalExtent(segment, offset, first, end);
        }
    }
}
