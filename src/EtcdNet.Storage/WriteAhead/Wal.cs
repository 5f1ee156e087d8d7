using System.Buffers.Binary;
using System.Diagnostics;
using EtcdNet.Memory;
using EtcdNet.Raft;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.WriteAhead;

/// <summary>
/// The write-ahead log (WAL): Raft's stable storage (Raft paper §5.1), kept in fixed-size segment files. Saving a batch
/// costs one write and one fdatasync, plus two writes for each entry of 64 KiB or more. Not thread-safe: only the WAL
/// writer may call it, except for members marked "Any thread".
/// </summary>
/// <remarks>
/// A batch stores its entries first and its hard state last. Recovery keeps a prefix of a torn batch, so the commit
/// index never exceeds the last entry.
/// </remarks>
public sealed partial class Wal : IDisposable
{
    // Every segment keeps this much space free for a seal or close frame.
    private const int ReservedBytes = 64;

    // A segment's overhead, rounded up: the header, the opening frames and the reserved end.
    private const int OpeningBytesMax = WalSegmentHeader.Bytes + ReservedBytes + 512;
    private const int BufferBytesInitial = 256 << 10;

    // A batch is written in pieces of about this size, which keeps the buffer within 1 MiB.
    private const int PieceBytes = 896 << 10;

    // For entries of this size or more, a separate write is cheaper than a copy.
    private const int OwnWriteBytesMin = 64 << 10;

    private readonly IDisk _disk;
    private readonly string _directory;
    private readonly WalOptions _options;
    private readonly WalMetadata _metadata;
    private readonly WalSegmentPreallocator _maker;
    private readonly WalSyncedMark _mark;
    private readonly WalIndex _index;
    private WalSegment _segment;
    private string _segmentName;
    private byte[] _buffer = new byte[BufferBytesInitial];
    private int _buffered;
    private HardState _hardState;
    private bool _hardStatePending;
    private ulong _lastIndex;
    private bool _broken;
    private long _writtenBytes;

    private Wal(
        IDisk disk, string directory, WalOptions options, WalMetadata metadata, WalSegment segment, WalSegmentPreallocator maker,
        WalSyncedMark mark, List<WalSegmentFile> segments, WalIndex index, HardState hardState, ulong lastIndex)
    {
        (_disk, _directory, _options, _metadata, _segment, _maker) = (disk, directory, options, metadata, segment, maker);
        (_mark, _index, _hardState, _lastIndex) = (mark, index, hardState, lastIndex);
        _segmentName = segments[^1].Name;
        Holds = new WalHolds(segments, index);
        Reader = new WalEntryReader(disk, directory, index);
    }

    /// <summary>The member and cluster that own the WAL.</summary>
    public WalMetadata Metadata => _metadata;

    /// <summary>Reads committed entries from the segment files. Thread-safe.</summary>
    public WalEntryReader Reader { get; }

    /// <summary>Keeps segments that <see cref="ReleaseBefore"/> would remove. Thread-safe.</summary>
    public WalHolds Holds { get; }

    /// <summary>Index of the last entry given to <see cref="Save"/>.</summary>
    public ulong LastIndex => _lastIndex;

    /// <summary>The hard state last given to <see cref="Save"/>.</summary>
    public HardState HardState => _hardState;

    /// <summary>Bytes written since the log was opened. Thread-safe.</summary>
    public long WrittenBytes => Volatile.Read(ref _writtenBytes);

    /// <summary>Whether released segments are still being deleted. Thread-safe.</summary>
    public bool IsReleasing => _maker.Recycler.IsBusy;

    /// <summary>The number of released segments that are kept for reuse. Thread-safe.</summary>
    public int SpareCount => _maker.Recycler.SpareCount;

    /// <summary>The current number of segment files.</summary>
    public int SegmentCount => Holds.SegmentCount;

    /// <summary>
    /// The maximum payload size of an entry. An entry that exceeds the configured segment size gets a larger segment.
    /// </summary>
    public int EntryBytesMax => Math.Max(_options.SegmentBytes, WalOptions.SegmentBytesDefault) - OpeningBytesMax;

    /// <summary>
    /// Stores a batch and returns when it is durable. Entries must be contiguous with the log. An entry with an
    /// existing index replaces that entry and all later ones. A change to only the commit index is deferred to the next
    /// batch or <see cref="SyncCommit"/>, because Raft can recover it.
    /// </summary>
    /// <exception cref="DiskFailedException">The WAL is unusable from now on, and the member must stop.</exception>
    public void Save(HardState? hardState, IReadOnlyList<Entry> entries)
    {
        ThrowIfBroken();
        _broken = true; // cleared on success: a partial batch must never be continued
        bool mustSync = entries.Count > 0;
        for (int i = 0; i < entries.Count; i++)
            AppendEntry(entries[i]);
        if (hardState is { } state && state != _hardState)
        {
            if (state.Term < _hardState.Term || (state.Term == _hardState.Term && _hardState.Vote != 0 && state.Vote != _hardState.Vote))
                throw new InvalidOperationException($"a vote would be forgotten: {state} must not follow {_hardState}");
            mustSync |= state.Term != _hardState.Term || state.Vote != _hardState.Vote;
            _hardState = state;
            _hardStatePending = true;
        }

        if (mustSync)
            Flush();
        _broken = false;
    }

    /// <summary>Makes a deferred commit index durable. It does no I/O if the index is already stored.</summary>
    /// <exception cref="DiskFailedException">The WAL is unusable from now on, and the member must stop.</exception>
    public void SyncCommit()
    {
        ThrowIfBroken();
        _broken = true;
        if (_hardStatePending)
            Flush();
        _broken = false;
    }

    /// <summary>
    /// Drops all entries and restarts the log after a leader's snapshot (Raft paper §7). The snapshot's checkpoint must
    /// already be durable. Returns when the reset is durable.
    /// </summary>
    public void SaveSnapshot(WalSnapshotMark mark, HardState hardState)
    {
        ThrowIfBroken();
        _broken = true;
        WalRecord.Write(Reserve(WalRecord.SnapshotBytes), mark);
        Finish(WalRecord.SnapshotBytes, WalRecordType.Snapshot);
        _lastIndex = mark.Index;
        _index.Reset(mark.Index);
        _hardState = hardState;
        _hardStatePending = true;
        Flush();
        _broken = false;
    }

    /// <summary>
    /// Removes the segments whose entries are all below an index. Pass the applied index of the older checkpoint plus
    /// one. A segment that a hold in <see cref="Holds"/> still needs is kept. It is removed by the first call after the
    /// hold has advanced or ended, whatever index that call passes.
    /// </summary>
    /// <returns>The number of segments removed or queued for removal (see <see cref="IsReleasing"/>).</returns>
    public int ReleaseBefore(ulong index)
    {
        ThrowIfBroken();
        List<WalSegmentFile> released = Holds.TakeReleasable(index);
        foreach (WalSegmentFile segment in released)
            _maker.Recycler.Remove(segment.Name);
        return released.Count;
    }

    /// <summary>Deletes spares and released files without pauses, because space is low. Thread-safe.</summary>
    public void HurryRelease() => _maker.Recycler.Hurry();

    /// <summary>Deletes the spares unless the volume has plenty of space. Thread-safe.</summary>
    public void TrimSpares() => _maker.Recycler.TrimSpares();

    /// <summary>
    /// Closes the WAL cleanly. Writes any pending hard state and a close frame, which lets recovery distinguish
    /// corruption from a torn write.
    /// </summary>
    /// <exception cref="DiskFailedException">The close frame was not written. No saved data is lost.</exception>
    public void Dispose()
    {
        try
        {
            Close();
        }
        finally
        {
            _maker.Dispose();
            _mark.Dispose();
            _segment.Dispose();
        }
    }

    private void Close()
    {
        if (!_broken)
        {
            _broken = true;
            EncodeHardState();
            ReserveInBuffer(0);
            Finish(0, WalRecordType.Close);
            WriteLast();
            // Otherwise, a restart with fsync would hold the whole segment in memory to rewrite it.
            if (_options.UnsafeNoSync)
                Sync();
            _mark.Sync();
        }
    }

    private void ThrowIfBroken()
    {
        if (_broken)
            throw new InvalidOperationException("the write-ahead log failed or was closed; it accepts no more writes");
    }

    private void AppendEntry(in Entry entry)
    {
        if (entry.Index == 0 || entry.Index > _lastIndex + 1)
            throw new InvalidOperationException($"entry {entry.Index} does not follow entry {_lastIndex}");
        if (entry.Index <= _hardState.Commit && entry.Index <= _lastIndex)
            throw new InvalidOperationException($"entry {entry.Index} would replace a committed one (commit index {_hardState.Commit})");
        int payloadBytes = WalRecord.EntryHeaderBytes + entry.Data.Length;
        EnsureSegmentSpace(payloadBytes);
        _index.Add(entry.Index, _segmentName, _segment.End + _buffered);
        if (entry.Data.Length < OwnWriteBytesMin)
        {
            WalRecord.Write(ReserveInBuffer(payloadBytes), entry);
            Finish(payloadBytes, WalRecordType.Entry);
            if (_buffered >= PieceBytes)
                WriteBuffered();
        }
        else
        {
            AppendLarge(entry, payloadBytes);
        }
        _lastIndex = entry.Index;
    }

    // Writes the entry's data without copying it, after the buffered part of the batch. One sync covers all writes.
    private void AppendLarge(in Entry entry, int payloadBytes)
    {
        const int BeginBytes = WalFrame.HeaderBytes + WalRecord.EntryHeaderBytes;
        ReadOnlySpan<byte> data = entry.Data.Span;
        ReadOnlySpan<byte> padding = stackalloc byte[8];
        padding = padding[..(WalFrame.SizeOf(payloadBytes) - WalFrame.HeaderBytes - payloadBytes)];
        Span<byte> begin = ReserveBytes(BeginBytes);
        WalRecord.WriteHeader(begin[WalFrame.HeaderBytes..], entry);
        _segment.LastCrc = WalFrame.Finish(
            begin, data, padding, payloadBytes, WalRecordType.Entry, (uint)_segment.SyncedEnd, _segment.LastCrc, _segment.Header.Seed);
        _buffered += BeginBytes;
        WriteBuffered();
        Write(data);
        padding.CopyTo(ReserveBytes(padding.Length));
        _buffered += padding.Length;
    }

    private void EncodeHardState()
    {
        if (!_hardStatePending)
            return;
        WalRecord.Write(Reserve(WalRecord.HardStateBytes), _hardState);
        Finish(WalRecord.HardStateBytes, WalRecordType.HardState);
        _hardStatePending = false;
    }

    private void Flush()
    {
        EncodeHardState();
        WriteAndSync();
        _index.Publish();
        if (_segment.End > _segment.Capacity / 2)
            _maker.Prepare();
    }

    // Writes a seal or close frame, and leaves only zeros after it, as in a segment that was not recycled.
    private void WriteLast()
    {
        WriteBuffered();
        _segment.EraseStale();
        WriteAndSync();
    }

    private void WriteAndSync()
    {
        WriteBuffered();
        if (!_options.UnsafeNoSync)
            Sync();
    }

    private void Sync()
    {
        int unsynced = (int)(_segment.End - _segment.SyncedEnd);
        if (unsynced == 0)
            return;
        long start = Stopwatch.GetTimestamp();
        _segment.Sync();
        _options.Observer?.OnSync(Stopwatch.GetTimestamp() - start, unsynced);
        _mark.Note(new WalSyncedPlace(_segment.Header.Sequence, _segment.SyncedEnd, _segment.Header.Seed));
    }

    private void WriteBuffered()
    {
        if (_buffered == 0)
            return;
        Write(_buffer.AsSpan(0, _buffered));
        _buffered = 0;
    }

    private void Write(ReadOnlySpan<byte> frames)
    {
        long begun = Stopwatch.GetTimestamp();
        _segment.Write(frames);
        _options.Observer?.OnWrite(Stopwatch.GetTimestamp() - begun);
        Volatile.Write(ref _writtenBytes, _writtenBytes + frames.Length);
    }

    // Reserves buffer space for one frame, and starts a new segment if the frame does not fit.
    private Span<byte> Reserve(int payloadBytes)
    {
        EnsureSegmentSpace(payloadBytes);
        return ReserveInBuffer(payloadBytes);
    }

    private void EnsureSegmentSpace(int payloadBytes)
    {
        if (_segment.End + _buffered + WalFrame.SizeOf(payloadBytes) > _segment.Capacity - ReservedBytes)
        {
            if (payloadBytes > EntryBytesMax)
                throw new ArgumentException($"a record of {payloadBytes} bytes is too large for the log, which takes {EntryBytesMax}");
            Cut(WalFrame.SizeOf(payloadBytes) + OpeningBytesMax);
        }
    }

    // Reserves buffer space for a frame and zeroes its padding. It does not check that the frame fits in the segment,
    // so that a seal or close frame can use the segment's last ReservedBytes.
    private Span<byte> ReserveInBuffer(int payloadBytes)
    {
        Span<byte> frame = ReserveBytes(WalFrame.SizeOf(payloadBytes));
        frame[(WalFrame.HeaderBytes + payloadBytes)..].Clear();
        return frame[WalFrame.HeaderBytes..];
    }

    private Span<byte> ReserveBytes(int count)
    {
        if (_buffered + count > _buffer.Length)
            LargeObjects.Grow(ref _buffer, Math.Max(_buffer.Length * 2, _buffered + count));
        return _buffer.AsSpan(_buffered, count);
    }

    private void Finish(int payloadBytes, WalRecordType type)
    {
        int frameBytes = WalFrame.SizeOf(payloadBytes);
        _segment.LastCrc = WalFrame.Finish(
            _buffer.AsSpan(_buffered, frameBytes), payloadBytes, type, (uint)_segment.SyncedEnd, _segment.LastCrc, _segment.Header.Seed);
        _buffered += frameBytes;
    }

    // Starts a new segment. The old segment is synced first, and is sealed only after the new one exists.
    private void Cut(int bytesMin)
    {
        WriteAndSync();
        WalSegment old = _segment;
        (WalSegment next, string name) = Begin(
            _disk, _directory, _maker, bytesMin, _metadata, _hardState, old.Header.Sequence + 1, _lastIndex + 1, old);
        BinaryPrimitives.WriteUInt64LittleEndian(ReserveInBuffer(sizeof(ulong)), next.Header.Sequence);
        Finish(sizeof(ulong), WalRecordType.Seal);
        WriteLast();
        old.Dispose();
        (_segment, _segmentName) = (next, name);
        Holds.AddSegment(new WalSegmentFile(next.Header.Sequence, next.Header.FirstIndex, name, next.Capacity));
    }
}
