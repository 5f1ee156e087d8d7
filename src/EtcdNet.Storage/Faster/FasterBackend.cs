using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using EtcdNet.Memory;
using EtcdNet.Runtime;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Records;
using FASTER.core;
using RecordInfo = EtcdNet.StateMachine.RecordInfo;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// The revision store: records in FASTER's hybrid log, located by the addresses in the key index. It is never
/// the source of truth. At startup it is rebuilt from a checkpoint and the WAL, which are both verified. One thread
/// (the applier) writes. Readers may run on any thread and never wait for the writer.
/// </summary>
public sealed partial class FasterBackend : IBackend, IRecordSource, IDisposable
{
    private const int WriteBytes = 128 << 10;

    private readonly Task<FasterKV<RevisionKey, SpanByte>> _opening;
    private readonly StoreDevice _device;
    private readonly SplitRecords _split;
    private readonly HybridLogTotals _totals;
    private FasterKV<RevisionKey, SpanByte>? _opened;
    private StoreReader? _ownReader;
    private readonly ConcurrentBag<StoreReader> _readers = [];
    private readonly byte[] _scratch = GC.AllocateUninitializedArray<byte>(RecordCodec.HeaderBytes + RecordCodec.PartBytesMax, pinned: true);
    private long _sizeInUse;
    private long _handedOver;

    private FasterBackend(
        string directory, FasterOptions options, StoreDevice device, Task<FasterKV<RevisionKey, SpanByte>> opening,
        SplitRecords split, HybridLogTotals totals, Checkpoint? recovered)
    {
        _totals = totals;
        (Directory, Options, _device, _opening, _split) = (directory, options, device, opening, split);
        _sizeInUse = recovered?.LiveBytes ?? 0;
        RecoveredRecords = this;
    }

    /// <summary>The directory of this generation of the store.</summary>
    public string Directory { get; }

    /// <summary>The effective settings.</summary>
    public FasterOptions Options { get; }

    /// <inheritdoc/>
    public long SizeInBytes => Store.Log.TailAddress - Store.Log.BeginAddress;

    /// <inheritdoc/>
    public long SizeInUseInBytes
    {
        get => Interlocked.Read(ref _sizeInUse);
        set => Interlocked.Exchange(ref _sizeInUse, value);
    }

    /// <summary>Bytes of dead records, which the store's garbage collection can reclaim. Writer thread only.</summary>
    public long ReclaimableBytes => SizeInBytes - SizeInUseInBytes - _totals.PaddingBytes;

    /// <summary>
    /// Number of records in the store, including dead ones that are not yet reclaimed. Writer thread only.
    /// </summary>
    public long StoredRecords => _totals.Records;

    /// <summary>Bytes appended since the store was created, by writes and by collection.</summary>
    public long AppendedBytes => TailAddress;

    /// <summary>The size of the files on disk, including data that only older checkpoints need.</summary>
    public long FileBytes => _device.FileBytes;

    /// <summary>Bytes of records that are in memory and not in the files yet.</summary>
    public long UnwrittenBytes => Math.Max(0, TailAddress - _device.WrittenUntil);

    /// <summary>
    /// The records that recovery found, possibly without their values (see <see cref="RecordInfo.OmittedBytes"/>).
    /// Scan them once, before any write. A new store has no such records.
    /// </summary>
    public IRecordSource RecoveredRecords { get; private set; }

    /// <summary>The address below which a saved key index describes the records; 0 without a usable one.</summary>
    public long SavedIndexTail { get; internal set; }

    /// <summary>The number of records that were stored after the saved key index. Writer thread only.</summary>
    internal long RecordsAfterSavedIndex { get; set; }

    internal StoreDevice Device => _device;

    internal long BeginAddress => Store.Log.BeginAddress;

    internal long TailAddress => Store.Log.TailAddress;

    // Recovery opens FASTER in the background, and the first access waits for it.
    private FasterKV<RevisionKey, SpanByte> Store => _opened ??= _opening.GetAwaiter().GetResult();

    private StoreReader Writer => _ownReader ??= NewReader();

    /// <inheritdoc/>
    public long StoredSizeOf(int keyValueBytes) => RecordSize.Of(keyValueBytes);

    /// <inheritdoc/>
    public RecordInfo Put(Revision revision, bool tombstone, ReadOnlySpan<byte> keyValue)
    {
        _device.ThrowIfFailed();
        int parts = RecordCodec.PartCount(keyValue.Length);
        uint crc = 0;
        for (int part = 0; part < parts; part++)
        {
            ReadOnlySpan<byte> bytes = RecordCodec.Part(keyValue, part);
            crc = RecordCodec.Combine(crc, part, AppendPart(revision, part, parts, tombstone, bytes));
        }

        Interlocked.Add(ref _sizeInUse, RecordSize.Of(keyValue.Length));
        long address = parts == 1 ? Writer.Functions.WrittenAt : _split.Find(new RevisionKey(revision, 0));
        return new RecordInfo(tombstone, crc, address);
    }

    /// <inheritdoc/>
    /// <remarks>A record that collection has passed stays readable until a checkpoint releases its page.</remarks>
    public bool TryRead(in RecordLocation record, IBufferWriter<byte> destination, out RecordInfo info)
    {
        if (!_readers.TryTake(out StoreReader? reader))
            reader = NewReader();
        try
        {
            if (record.Size > RecordCodec.PartBytesMax)
                return TryReadParts(reader, record.Revision, destination, out info);
            bool found = ReadAt(reader, new RevisionKey(record.Revision, 0), RecordPlace.Of(record), destination);
            info = found ? RecordCodec.InfoOf(reader.Sink.Bytes, record.Address) : default;
            return found;
        }
        finally
        {
            _readers.Add(reader);
        }
    }

    /// <inheritdoc/>
    public int ReadMany(ReadOnlySpan<RecordLocation> records, IRecordVisitor taker)
    {
        if (!_readers.TryTake(out StoreReader? reader))
            reader = NewReader();
        try
        {
            return reader.ReadMany(records, taker);
        }
        finally
        {
            // Clear the thread's read failure so that it does not affect the next read.
            StoreDevice.TakeReadFailure();
            _readers.Add(reader);
        }
    }

    /// <inheritdoc/>
    public void Release(in RecordLocation record) => Interlocked.Add(ref _sizeInUse, -RecordSize.Of(record.Size));

    /// <summary>Visits every record, including dead ones. Writes may run concurrently, but not collection.</summary>
    /// <exception cref="BackendCorruptedException">A record's checksum does not match.</exception>
    /// <exception cref="StoreCorruptedException">A page is corrupt or unreadable.</exception>
    public void Scan(RecordVisitor visitor)
    {
        using StoreReader reader = NewReader();
        var assembled = new ArrayBufferWriter<byte>();
        long tail = TailAddress;
        long from = ScanWrittenPages(tail, reader, assembled, visitor);
        using IFasterScanIterator<RevisionKey, SpanByte> iterator = Store.Log.Scan(from, tail);
        while (MoveNext(iterator))
        {
            RevisionKey key = iterator.GetKey();
            ReadOnlySpan<byte> stored = iterator.GetValue().AsReadOnlySpan();
            ThrowIfInvalid(stored, key.Revision, key.Part);
            VisitPart(new StoredPart(iterator.CurrentAddress, key, stored, 0), reader, assembled, visitor);
        }
    }

    /// <summary>
    /// Closes the files. Records that are not in a checkpoint are discarded, because the WAL can restore them.
    /// </summary>
    public void Dispose()
    {
        _ownReader?.Dispose();
        while (_readers.TryTake(out StoreReader? reader))
            reader.Dispose();
        // A recovery failure has already been reported to the caller that waited for it.
        Task.WaitAny(_opening);
        if (_opening.IsCompletedSuccessfully)
            Store.Dispose();
        _device.Dispose();
    }

    // Visits the records of the completely written pages, and returns the address at which it stopped. FASTER's scan
    // would queue each page read in its epoch, where any thread may run it. The applier could then wait for the disk,
    // and a read failure would be reported to the wrong thread.
    private long ScanWrittenPages(
        long tail, StoreReader reader, ArrayBufferWriter<byte> assembled, RecordVisitor visitor)
    {
        long pageBytes = 1L << Options.PageBits;
        long from = BeginAddress;
        // Another thread reads the next page during a visit, unless the store is limited to its minimum of memory.
        bool readsAhead = Options.MemoryBits > Options.PageBits + 1;
        Task<byte[]>? next = null;
        try
        {
            for (byte[]? spare = null; IsWritten(from);)
            {
                long page = from & -pageBytes;
                long end = Math.Min(tail, page + pageBytes);
                byte[] buffer = next is null ? ReadPage(page, spare) : next.GetAwaiter().GetResult();
                byte[]? free = spare == buffer ? null : spare;
                next = readsAhead && IsWritten(end) ? TryStartReading(end, free) : null;
                var records = new RawRecords(_device, buffer.AsSpan((int)(from - page), (int)(end - from)), from);
                while (records.MoveNext())
                    VisitPart(new(records.Address, records.Key, records.Stored, 0), reader, assembled, visitor);
                (from, spare) = (end, buffer);
            }
            return from;
        }
        finally
        {
            // After a failure, the caller may close the files, which a read in progress would take for corruption.
            ((Task?)next)?.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing).GetAwaiter().GetResult();
        }

        bool IsWritten(long address) => address < tail && (address & -pageBytes) + pageBytes <= _device.WrittenUntil;
    }

    // Returns null if the system refuses a thread.
    private Task<byte[]>? TryStartReading(long address, byte[]? buffer)
    {
        var read = new Task<byte[]>(() => ReadPage(address, buffer));
        var thread = new Thread(() => read.RunSynchronously(TaskScheduler.Default)) { IsBackground = true };
        return FailureScope.TryStartOptional(thread) ? read : null;
    }

    private byte[] ReadPage(long address, byte[]? buffer)
    {
        // Not pooled, because the pool would keep a page for each thread that has scanned.
        _device.ReadVerified(address, buffer ??= LargeObjects.NewBytes(1 << Options.PageBits));
        return buffer;
    }

    /// <summary>Passes a record to a visitor. Without a reader, a split record is read as the writer.</summary>
    internal void VisitPart(
        in StoredPart part, StoreReader? reader, ArrayBufferWriter<byte> assembled, RecordVisitor visitor)
    {
        RevisionKey key = part.Key;
        if (key.Part != 0)
            return; // visited together with part 0
        if (RecordCodec.Parts(part.Stored) == 1)
        {
            RecordInfo single = RecordCodec.InfoOf(part.Stored, part.Address) with { OmittedBytes = part.OmittedBytes };
            visitor(key.Revision, single, part.Stored[RecordCodec.HeaderBytes..]);
            return;
        }

        // Skip a record with missing parts: collection found it dead and has dropped some of them. If it should be
        // live, recovery notices that the record count differs from the checkpoint's.
        assembled.ResetWrittenCount();
        if (TryReadParts(reader ?? Writer, key.Revision, assembled, out RecordInfo info))
            visitor(key.Revision, info, assembled.WrittenSpan);
    }

    // A page that cannot be read looks empty to FASTER, so check the device for a read failure after each call.
    private static bool MoveNext(IFasterScanIterator<RevisionKey, SpanByte> iterator)
    {
        bool moved = iterator.GetNext(out _);
        return StoreDevice.TakeReadFailure() is { } failure ? throw failure : moved;
    }

    private static void ThrowIfInvalid(ReadOnlySpan<byte> stored, Revision revision, int part)
    {
        if (!RecordCodec.IsValid(stored, revision, part))
            throw Mismatch(revision);
    }

    private static BackendCorruptedException Mismatch(Revision revision) =>
        new(revision, "its checksum does not match");

    private StoreReader NewReader() => new(Store, Options.PageBits, _device);

    // Copies the bytes straight into the hybrid log, without an intermediate buffer.
    private unsafe uint AppendPart(Revision revision, int part, int parts, bool tombstone, ReadOnlySpan<byte> bytes)
    {
        Span<byte> header = stackalloc byte[RecordCodec.HeaderBytes];
        uint crc = RecordCodec.EncodeHeader(header, revision, part, parts, tombstone, bytes);
        Writer.Functions.HeaderOfPart = BinaryPrimitives.ReadUInt64LittleEndian(header);
        try
        {
            fixed (byte* pointer = bytes)
                Append(new RevisionKey(revision, part), pointer - RecordCodec.HeaderBytes, RecordCodec.HeaderBytes + bytes.Length);
        }
        finally
        {
            Writer.Functions.HeaderOfPart = 0;
        }

        _split.Add(new RevisionKey(revision, part), header, Writer.Functions.WrittenAt);
        return crc;
    }

    private unsafe void Append(RevisionKey key, ReadOnlySpan<byte> stored)
    {
        fixed (byte* pointer = stored)
            Append(key, pointer, stored.Length);
        _split.Add(key, stored, Writer.Functions.WrittenAt);
    }

    private unsafe void Append(RevisionKey key, byte* pointer, int bytes)
    {
        SpanByte value = SpanByte.FromPointer(pointer, bytes);
        (StoreReader writer, long tail) = (Writer, TailAddress);
        if (writer.Session.Upsert(ref key, ref value).IsPending)
            writer.Session.CompletePending(wait: true);
        if (writer.Functions.WrittenAt < tail)
            throw new InvalidOperationException($"revision {key.Revision} was not written at the end of the log");
        _totals.Add(key, tail, writer.Functions.WrittenAt);
        RecordsAfterSavedIndex++;
        WriteBehind();
    }

    // Starts a flush whenever WriteBytes have been appended since the last one. Otherwise FASTER writes each full 4 MiB
    // page at once while the writer waits.
    private void WriteBehind()
    {
        long tail = TailAddress;
        if (tail - _handedOver < WriteBytes)
            return;
        _handedOver = tail;
        Store.Log.ShiftReadOnlyAddress(tail, wait: false);
    }

    /// <summary>Waits until recovery has finished.</summary>
    /// <exception cref="StoreCorruptedException">Recovery failed.</exception>
    internal void WaitUntilRecovered() => _ = Store;

    // Reads a split record. Collection drops the parts of a dead record one at a time, so any part may be missing.
    private bool TryReadParts(
        StoreReader reader, Revision revision, IBufferWriter<byte> destination, out RecordInfo info)
    {
        info = default;
        for (int part = 0, parts = 1; part < parts; part++)
        {
            var key = new RevisionKey(revision, part);
            long address = 0;
            do
            {
                long tried = address;
                address = _split.Find(key);
                if (address == 0 || address == tried)
                    return false;
            }
            while (!ReadAt(reader, key, new RecordPlace(address, RecordPlace.BytesMax), destination));
            ReadOnlySpan<byte> header = reader.Sink.Bytes;
            parts = RecordCodec.Parts(header);
            info = part == 0
                ? RecordCodec.InfoOf(header, address)
                : info with { Crc = RecordCodec.Combine(info.Crc, part, RecordCodec.Crc(header)) };
        }
        return true;
    }

    private bool ReadAt(StoreReader reader, in RevisionKey key, RecordPlace place, IBufferWriter<byte> destination)
    {
        reader.Sink.Target = destination;
        try
        {
            StoreDevice.TakeReadFailure();
            bool found = reader.Read(key, place);
            if (found && reader.Sink.IsValid)
                return true;
            StoreCorruptedException? failure = StoreDevice.TakeReadFailure();
            // The begin address advances before the space below it is released.
            Volatile.ReadBarrier();
            if (place.Address < BeginAddress)
                return false;
            if (failure is null)
                return found ? throw Mismatch(key.Revision) : false;
            _device.ReportCorruption(failure);
            throw new BackendCorruptedException(key.Revision, failure.Message);
        }
        finally
        {
            reader.Sink.Target = null;
        }
    }
}
