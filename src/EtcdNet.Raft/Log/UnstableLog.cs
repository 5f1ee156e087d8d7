namespace EtcdNet.Raft;

/// <summary>
/// Holds the entries, and possibly a preceding snapshot, that storage has not yet confirmed as durable. They are "in
/// progress" once they have been returned in a <see cref="Ready"/>. Array slots are written only once, so returned
/// slices stay valid.
/// </summary>
internal sealed class UnstableLog(ulong offset, RaftTrace trace)
{
    private const int MinCapacity = 64;

    // Slots cannot be cleared, so the array keeps its stable entries alive. It is replaced at this much payload.
    private const ulong StableBytesMax = 256 << 10;

    private Entry[] _buffer = [];
    private int _start;
    private ulong _stableBytes;

    /// <summary>
    /// The end of the array slots that this log owns. <c>TruncateAndAppend</c> may take over the array of a
    /// slice without copying it, and the slots after that slice may belong to another log.
    /// </summary>
    private int _end;

    /// <summary>The index of the first unstable entry, or of the next entry if there are no unstable entries.</summary>
    public ulong Offset { get; private set; } = offset;

    /// <summary>
    /// The index of the first entry that has not yet been returned in a Ready to be written; within [Offset, Offset +
    /// Count].
    /// </summary>
    public ulong OffsetInProgress { get; private set; } = offset;

    public int Count { get; private set; }

    /// <summary>A received snapshot that storage has not yet confirmed as durable.</summary>
    public Snapshot? Snapshot { get; private set; }

    public bool SnapshotInProgress { get; private set; }

    /// <summary>The snapshot to write next; null if there is none or it has already been returned in a Ready.</summary>
    public Snapshot? NextSnapshot => SnapshotInProgress ? null : Snapshot;

    public bool HasNextEntries => OffsetInProgress < Offset + (ulong)Count;

    /// <summary>The index of the last unstable entry or of the snapshot; 0 if there is neither.</summary>
    public ulong LastIndex => Count > 0 ? Offset + (ulong)Count - 1 : Snapshot?.Metadata.Index ?? 0;

    /// <summary>The index of the first entry after the unstable snapshot; 0 if there is no snapshot.</summary>
    public ulong FirstIndex => Snapshot is null ? 0 : Snapshot.Metadata.Index + 1;

    public bool TryTerm(ulong index, out ulong term)
    {
        term = 0;
        if (index < Offset)
        {
            if (Snapshot is null || Snapshot.Metadata.Index != index)
                return false;
            term = Snapshot.Metadata.Term;
            return true;
        }

        if (index - Offset >= (ulong)Count)
            return false;
        term = _buffer[_start + (int)(index - Offset)].Term;
        return true;
    }

    public EntrySlice NextEntries() => Slice(OffsetInProgress, Offset + (ulong)Count);

    /// <summary>
    /// Marks all entries and the snapshot as in progress, so that the next Ready does not return them again.
    /// </summary>
    public void AcceptInProgress()
    {
        OffsetInProgress = Offset + (ulong)Count;
        SnapshotInProgress = Snapshot is not null;
    }

    /// <summary>
    /// Marks the entries up to <paramref name="id"/> as durable. Does nothing if that entry has since been overwritten,
    /// because storage then holds an outdated entry (Raft paper §5.3).
    /// </summary>
    public void StableTo(EntryId id)
    {
        if (!TryTerm(id.Index, out var term))
        {
            trace.Write(RaftLogLevel.Info, $"entry at index {id.Index} missing from unstable log; ignoring");
            return;
        }

        if (id.Index < Offset)
        {
            trace.Write(RaftLogLevel.Info, $"entry at index {id.Index} matched unstable snapshot; ignoring");
            return;
        }

        if (term != id.Term)
        {
            trace.Write(RaftLogLevel.Info, $"entry at (index,term)=({id.Index},{id.Term}) mismatched with entry at ({id.Index},{term}) in unstable log; ignoring");
            return;
        }

        var stable = (int)(id.Index + 1 - Offset);
        Offset = id.Index + 1;
        OffsetInProgress = Math.Max(OffsetInProgress, Offset);
        _stableBytes += EntrySize.Payload(_buffer.AsSpan(_start, stable));
        _start += stable;
        Count -= stable;
        Shrink();
    }

    public void StableSnapshotTo(ulong index)
    {
        if (Snapshot is null || Snapshot.Metadata.Index != index)
            return;
        Snapshot = null;
        SnapshotInProgress = false;
    }

    /// <summary>Replaces all unstable entries with a snapshot.</summary>
    public void Restore(Snapshot snapshot)
    {
        Offset = OffsetInProgress = snapshot.Metadata.Index + 1;
        Release();
        Snapshot = snapshot;
        SnapshotInProgress = false;
    }

    /// <summary>Appends <paramref name="count"/> slots, which the caller must fill immediately.</summary>
    public Span<Entry> Extend(int count)
    {
        if (_start + Count + count > _end)
            Move(Count, count);
        var room = _buffer.AsSpan(_start + Count, count);
        Count += count;
        return room;
    }

    /// <summary>
    /// Appends entries, replacing any existing entries from their first index onward. If this log is empty, it adopts
    /// the slice without copying.
    /// </summary>
    public void TruncateAndAppend(EntrySlice entries)
    {
        var from = entries.Span[0].Index;
        if (from != Offset + (ulong)Count)
            Truncate(from);
        if (Count > 0)
            entries.Span.CopyTo(Extend(entries.Count));
        else
            (_buffer, _start, _end, Count) = (entries.Array, entries.Start, entries.Start + entries.Count, entries.Count);
    }

    public EntrySlice Slice(ulong low, ulong high)
    {
        Invariant.Holds(low <= high && low >= Offset && high <= Offset + (ulong)Count,
            $"unstable slice [{low},{high}) out of bound [{Offset},{Offset + (ulong)Count}]");
        return low == high ? EntrySlice.Empty : new EntrySlice(_buffer, _start + (int)(low - Offset), (int)(high - low));
    }

    private void Truncate(ulong from)
    {
        if (from <= Offset)
        {
            // Storage already has entries from this index onward. The next write overwrites them.
            trace.Write(RaftLogLevel.Info, $"replace the unstable entries from index {from}");
            Offset = OffsetInProgress = from;
            Release();
            return;
        }

        trace.Write(RaftLogLevel.Info, $"truncate the unstable entries before index {from}");
        Invariant.Holds(from <= Offset + (ulong)Count, $"append at {from} leaves a gap after {Offset + (ulong)Count - 1}");

        // Storage may still be writing the dropped entries, so leave their slots intact and continue in a new array.
        Move((int)(from - Offset), 0);
        OffsetInProgress = Math.Min(OffsetInProgress, from);
    }

    private void Move(int keep, int room)
    {
        var needed = keep + room;
        var moved = new Entry[Math.Max(MinCapacity, keep == 0 ? needed : 2 * needed)];
        _buffer.AsSpan(_start, keep).CopyTo(moved);
        (_buffer, _start, _end, Count, _stableBytes) = (moved, 0, moved.Length, keep, 0);
    }

    private void Release() => (_buffer, _start, _end, Count, _stableBytes) = ([], 0, 0, 0, 0);

    /// <summary>Releases the payloads of stable entries, at amortized constant cost per entry or byte.</summary>
    private void Shrink()
    {
        var holdsMuch = _stableBytes >= StableBytesMax + (256 * (ulong)Count);
        if (Count == 0 && (holdsMuch || 2 * _start >= _end))
            Release();
        else if (Count > 0 && (holdsMuch || (_start > MinCapacity && _start > 4 * Count)))
            Move(Count, 0);
    }
}
