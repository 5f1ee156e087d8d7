using EtcdNet.Raft;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Progress;

namespace EtcdNet.Storage.WriteAhead;

/// <summary>
/// Reads and validates all WAL segments in order. An invalid frame counts as a torn write only if it is in the last
/// segment and no later frame records that its offset was synced. Anything else is corruption. The reader holds one
/// file window and the kept entries in memory.
/// </summary>
internal sealed class WalReader(IDisk disk, string directory, ulong fromIndex)
{
    private readonly List<Entry> _entries = [];
    private readonly List<EntryId> _termStarts = [];
    private WalMetadata? _metadata;
    private HardState _hardState;
    private ulong _start;
    private ulong _storedStart;
    private ulong _last;
    private long _tornBytes;
    private long _staleEnd;
    private long _appliedBytes;
    private long _unappliedBytes;
    private (WalSegmentHeader Header, long Capacity, long End, uint LastCrc) _tail;
    private WalSyncedPlace? _synced;
    private readonly WalUnsyncedTail _unsyncedTail = new();

    /// <summary>The last entry that a checkpoint contains. Entries before it are kept only as a cache.</summary>
    internal ulong AppliedIndex { get; init; }

    /// <summary>The approximate size limit for the cached entries up to <c>AppliedIndex</c>.</summary>
    internal long AppliedBytesMax { get; init; } = long.MaxValue;

    /// <summary>
    /// The approximate size limit for later entries. Beyond it, the committed ones are omitted, except for the last.
    /// </summary>
    internal long UnappliedBytesMax { get; init; } = long.MaxValue;

    /// <summary>Whether to rewrite unsynced frames. Without fsync, that would hold a whole segment in memory.</summary>
    internal bool RewritesUnsynced { get; init; } = true;

    /// <summary>Receives the progress of <see cref="ReadAll"/>; may be null.</summary>
    internal ProgressMeter? Progress { get; init; }

    internal List<WalSegmentFile> Segments { get; } = [];

    /// <summary>The positions of all entries, including those that are not kept in memory.</summary>
    internal WalIndex Index { get; } = new();

    /// <summary>A description of a problem that did not lose any data, or null.</summary>
    internal string? Problem { get; private set; }

    /// <summary>Reads the entire WAL.</summary>
    /// <exception cref="WalCorruptedException">Synced data is corrupt or missing.</exception>
    /// <exception cref="DataDirectoryException">A read failed.</exception>
    internal WalContents ReadAll()
    {
        try
        {
            return ReadSegments();
        }
        catch (IOException e)
        {
            throw new DataDirectoryException($"the write-ahead log cannot be read: {e.Message}. {RecoveryHints.Text}", e);
        }
    }

    private WalContents ReadSegments()
    {
        ListSegments();
        _synced = WalSyncedMark.Read(disk, directory, out string? problem);
        Problem = problem;
        if (Segments.Count == 0)
        {
            throw Damaged("*" + WalSegmentHeader.Suffix, 0, "the log of this member has no files" + (_synced is { } mark
                ? $", although segment {mark.Sequence:x16} was written to"
                : $", and {Path.Combine(directory, WalSyncedMark.FileName)} does not identify the last one"));
        }
        StartAfter(Segments[0].FirstIndex - 1);
        (WalSegmentHeader Header, string Name)? previous = null;
        Progress?.Begin("reading the WAL", disk.TotalLength(Segments.Select(s => Path.Combine(directory, s.Name))));
        using var window = new WalSegmentWindow();
        for (int i = 0; i < Segments.Count; i++)
        {
            bool last = i == Segments.Count - 1;
            WalSegmentHeader? next = last ? null : ReadHeader(Segments[i + 1].Name);
            ReadSegment(window, Segments[i].Name, previous?.Header, next);
            previous = (_tail.Header, Segments[i].Name);
            Segments[i] = Segments[i] with { Bytes = _tail.Capacity };
        }

        Index.Publish();
        return Result();
    }

    /// <summary>
    /// Opens the last segment for appending after its last valid frame. Zeroes torn and stale data, rewrites frames
    /// that may exist only in the page cache, and syncs the file, because these frames now count as durable.
    /// </summary>
    internal WalSegment OpenForAppend()
    {
        string path = Path.Combine(directory, Segments[^1].Name);
        IDiskFile file = disk.Open(path, DiskOpenMode.ReadWrite);
        file.DropCache(_unsyncedTail.Bytes.IsEmpty ? _tail.End : _unsyncedTail.Start);
        // Rewriting the unsynced frames is safe. After a power loss during the write, each sector has its old or its
        // rewritten contents, which at worst looks like a torn final write.
        if (!_unsyncedTail.Bytes.IsEmpty)
            file.Write(_unsyncedTail.Start, _unsyncedTail.Bytes);
        if (_tornBytes > 0)
            file.Write(_tail.End, new byte[_tornBytes]);
        var segment = new WalSegment(file, _tail.Header, _tail.Capacity, _tail.End, _tail.LastCrc)
        {
            StaleEnd = _staleEnd,
        };
        segment.EraseStale();
        file.Sync();
        return segment;
    }

    private WalContents Result()
    {
        WalMetadata metadata = _metadata ?? throw Damaged(Segments[0].Name, WalSegmentHeader.Bytes, "there is no metadata record");
        if (_hardState.Commit > _last)
            throw Damaged(Segments[^1].Name, _tail.End,
                $"commit index {_hardState.Commit} exceeds the last entry {_last}");
        // A torn write may have stored entries but not the hard state after them. In that case, take the term from the
        // last entry. The member cannot have sent a vote in a term that it had not stored.
        ulong lastTerm = _termStarts.Count > 0 ? _termStarts[^1].Term : 0;
        if (lastTerm > _hardState.Term)
            _hardState = new HardState(lastTerm, 0, _hardState.Commit);
        bool startsWithFirstSegment =
            Segments[0].Sequence > 0 && Segments[0].FirstIndex >= Math.Min(_storedStart, _last + 1);
        return new WalContents
        {
            Metadata = metadata,
            HardState = _hardState,
            Entries = _entries,
            FirstIndex = _entries.Count > 0 ? _start : _last + 1,
            TermStarts = _termStarts,
            AbsentSegment = startsWithFirstSegment ? Segments[0].Sequence - 1 : null,
            TornBytes = _tornBytes,
            EndFile = Path.Combine(directory, Segments[^1].Name),
            EndOffset = _tail.End,
        };
    }

    private void ListSegments()
    {
        foreach (string name in disk.List(directory))
        {
            if (!WalSegmentHeader.TryParseName(name, out ulong sequence, out ulong firstIndex))
                continue;
            if (sequence > WalRecord.PositionMax || firstIndex is 0 or > WalRecord.PositionMax)
                throw Damaged(name, 0, "the segment number or the first index is out of range");
            if (Segments.Count > 0 && sequence != Segments[^1].Sequence + 1)
                throw Damaged(name, 0, $"segment {Segments[^1].Sequence + 1:x16}, which comes before it, is missing");
            Segments.Add(new WalSegmentFile(sequence, firstIndex, name));
        }
    }

    private WalSegmentHeader ReadHeader(string name)
    {
        using IDiskFile file = disk.Open(Path.Combine(directory, name), DiskOpenMode.Read);
        Span<byte> bytes = stackalloc byte[WalSegmentHeader.Bytes];
        int read = file.Read(0, bytes);
        if (WalSegmentHeader.TryRead(bytes[..read], out WalSegmentHeader header) is { } wrong)
            throw Damaged(name, 0, wrong);
        if (header.FileName != name)
            throw Damaged(name, 0, $"its header belongs to {header.FileName}");
        return header;
    }

    private void ReadSegment(WalSegmentWindow window, string name, WalSegmentHeader? previous, WalSegmentHeader? next)
    {
        WalSegmentHeader header = ReadHeader(name);
        if (previous is not null && header.FirstIndex != _last + 1)
            throw Damaged(name, 0, $"it begins at entry {header.FirstIndex}, but the one before ends at {_last}");
        using IDiskFile file = disk.Open(Path.Combine(directory, name), DiskOpenMode.Read);
        long capacity = file.Length;
        if (header.FileBytes != 0 && capacity < header.FileBytes)
            throw Damaged(name, capacity, $"the file ends here, but it was created with {header.FileBytes} bytes");
        // Ask before reading, because the zeros that the kernel reads ahead count as data.
        window.Attach(file, capacity, next is null ? file.FindDataEnd() : capacity);
        long offset = WalSegmentHeader.Bytes;
        uint crc = 0;
        WalRecordType lastType = default;
        _unsyncedTail.BeginSegment(_synced is { } mark && mark.Sequence == header.Sequence && mark.Seed == header.Seed ? mark.End : header.PreambleEnd);
        while (next is not { } n || offset < n.PreviousEnd)
        {
            ReadOnlySpan<byte> frame = window.ReadFrame(offset);
            if (frame.IsEmpty || !WalFrame.IsValid(frame, header.Seed) || WalFrame.PreviousCrc(frame) != crc)
                break;
            crc = WalFrame.Crc(frame);
            lastType = WalFrame.Type(frame);
            Accept(name, offset, lastType, WalFrame.Payload(frame));
            if (next is null && RewritesUnsynced)
                _unsyncedTail.Add(offset, frame);
            offset += frame.Length;
            Progress?.Add(frame.Length);
        }

        if (next is { } follower)
            CheckSealedEnd(name, offset, crc, follower);
        else
            ValidateTail(file, window, header, name, offset, lastType);
        _tail = (header, capacity, offset, crc);
    }

    private void CheckSealedEnd(string name, long offset, uint crc, in WalSegmentHeader next)
    {
        if (offset != next.PreviousEnd || crc != next.PreviousCrc)
            throw Damaged(name, offset, $"no valid record, although the next segment says that this one ends at {next.PreviousEnd}");
    }

    private void ValidateTail(
        IDiskFile file, WalSegmentWindow window, in WalSegmentHeader header, string name, long offset,
        WalRecordType lastType)
    {
        if (lastType == WalRecordType.Seal)
            throw Damaged(name, offset, $"segment {header.Sequence + 1:x16}, which follows it, is missing");
        if (offset < header.PreambleEnd)
            throw Damaged(name, offset, "no valid record in the part that is synced before the file gets its name");
        if (_synced is { } place)
            CompareWithMark(place, header, name, offset);
        long limit = file.Length;
        if (header.IsRecycled)
        {
            // The writer zeroes the rest of the last block. Beyond it, only valid frames can be told from stale bytes.
            _staleEnd = window.FindGarbageEnd(offset, limit);
            long framesEnd = new WalFrameSearch(file, header.Seed).FindLastEnd(offset, _staleEnd);
            limit = Math.Max(framesEnd, WalSegment.EndOfBlock(offset));
        }

        long syncedBefore = window.FindSyncedAfter(offset, header.Seed, out long garbageEnd, limit);
        if (syncedBefore > offset)
            throw Damaged(name, offset, $"no valid record, although a later one says that everything before {syncedBefore} was on the disk");
        _tornBytes = Math.Max(0, garbageEnd - offset);
    }

    private void CompareWithMark(in WalSyncedPlace place, in WalSegmentHeader header, string name, long offset)
    {
        string mark = Path.Combine(directory, WalSyncedMark.FileName);
        if (place.Sequence > header.Sequence)
            throw Damaged(name, offset, $"segment {place.Sequence:x16}, which follows it, is missing ({mark} says that it was written to)");
        if (place.Sequence < header.Sequence)
            return;
        if (place.Seed != header.Seed)
            throw Damaged(name, 0, $"{mark} belongs to another file of this name");
        if (place.End > offset)
            throw Damaged(name, offset, $"no valid record, although {mark} says that everything before {place.End} was on the disk");
    }

    private void Accept(string name, long offset, WalRecordType type, ReadOnlySpan<byte> payload)
    {
        if (WalRecord.FindProblem(type, payload) is { } problem)
            throw Damaged(name, offset, problem);
        switch (type)
        {
            case WalRecordType.Metadata:
                WalMetadata metadata = WalRecord.ReadMetadata(payload);
                if (_metadata is { } known && known != metadata)
                    throw Damaged(name, offset, "it belongs to another member or cluster than the segments before it");
                _metadata = metadata;
                break;
            case WalRecordType.Entry:
                AcceptEntry(name, offset, payload);
                break;
            case WalRecordType.HardState:
                _hardState = WalRecord.ReadHardState(payload);
                break;
            case WalRecordType.Snapshot:
                StartAfter(WalRecord.ReadSnapshot(payload).Index);
                break;
            default:
                break; // seal and close frames carry no state
        }
    }

    private void StartAfter(ulong index)
    {
        _entries.Clear();
        _termStarts.Clear();
        (_last, _storedStart, _start) = (index, index + 1, Math.Max(fromIndex, index + 1));
        Index.Reset(_last);
    }

    private void AcceptEntry(string name, long offset, ReadOnlySpan<byte> payload)
    {
        ulong index = WalRecord.ReadEntryIndex(payload);
        if (index == 0 || index > _last + 1)
            throw Damaged(name, offset, $"entry {index} follows entry {_last}");
        _last = index;
        Index.Add(index, name, offset);
        TrackTerm(new EntryId(WalRecord.ReadEntryTerm(payload), index));
        if (index < _start)
        {
            _entries.Clear();
            return;
        }

        int position = (int)(index - _start);
        if (position < _entries.Count)
            _entries.RemoveRange(position, _entries.Count - position);
        _entries.Add(WalRecord.ReadEntry(payload));
        if (index <= AppliedIndex && (_appliedBytes += payload.Length) > AppliedBytesMax)
            DropOldestEntries();
        if (index > AppliedIndex && (_unappliedBytes += payload.Length) > UnappliedBytesMax)
            DropCommittedEntries();
    }

    private void TrackTerm(EntryId entry)
    {
        while (_termStarts.Count > 0 && _termStarts[^1].Index >= entry.Index)
            _termStarts.RemoveAt(_termStarts.Count - 1);
        if (entry.Index >= _storedStart && (_termStarts.Count == 0 || _termStarts[^1].Term != entry.Term))
            _termStarts.Add(entry);
    }

    // Committed entries are never overwritten, so they can be read again from the files.
    private void DropCommittedEntries()
    {
        if (_hardState.Commit <= Math.Max(_start, AppliedIndex) || _hardState.Commit > _last)
            return;
        _entries.RemoveRange(0, (int)(_hardState.Commit - _start));
        (_start, _unappliedBytes) = (_hardState.Commit, 0);
    }

    // Shrinks the cache of applied entries to half of AppliedBytesMax. It always keeps the newest entry, which may be
    // the checkpoint's last entry and is needed to check its term.
    private void DropOldestEntries()
    {
        int first = _entries.Count - 1;
        _appliedBytes = _entries[first].Data.Length;
        while (first > 0 && _appliedBytes + _entries[first - 1].Data.Length <= AppliedBytesMax / 2)
            _appliedBytes += _entries[--first].Data.Length;
        _entries.RemoveRange(0, first);
        _start += (ulong)first;
    }

    private WalCorruptedException Damaged(string name, long offset, string found) => new(Path.Combine(directory, name), offset, found);
}
