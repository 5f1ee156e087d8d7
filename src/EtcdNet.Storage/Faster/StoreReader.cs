using EtcdNet.StateMachine;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Records;
using FASTER.core;

namespace EtcdNet.Storage.Faster;

/// <summary>A FASTER session with its read buffer. Not thread-safe.</summary>
internal sealed class StoreReader : IDisposable
{
    private readonly LogAccessor<RevisionKey, SpanByte> _log;
    private readonly StoreDevice _device;
    private readonly HybridLogPages _pages;
    private readonly ReadSink _sink = new();
    private RecordFileReader? _files;
    private bool _isInEpoch;

    internal StoreReader(FasterKV<RevisionKey, SpanByte> store, int pageBits, StoreDevice device)
    {
        (_log, _device) = (store.Log, device);
        _pages = new HybridLogPages(store, pageBits);
        Session = store.For(Functions).NewSession<StoreFunctions>();
    }

    internal ClientSession<RevisionKey, SpanByte, Empty, Empty, Empty, StoreFunctions> Session { get; }

    internal ReadSink Sink => _sink;

    /// <summary>The FASTER callbacks of this session.</summary>
    internal StoreFunctions Functions { get; } = new();

    /// <summary>
    /// Reads a record, or one part of a split record, into <see cref="Sink"/>. Returns whether it was found.
    /// </summary>
    internal bool Read(in RevisionKey key, RecordPlace place)
    {
        try
        {
            return ReadAt(key, place);
        }
        finally
        {
            LeaveEpoch();
        }
    }

    /// <summary>
    /// Passes single-part records to a visitor. Stops at the first record that is missing, invalid or declined.
    /// </summary>
    /// <returns>The number of records that the visitor accepted.</returns>
    internal int ReadMany(ReadOnlySpan<RecordLocation> records, IRecordVisitor taker)
    {
        _sink.RecordCopier = taker;
        try
        {
            // Enter FASTER's epoch (its guard for in-memory pages) once for consecutive reads from memory, because
            // entering costs as much as a read.
            for (int taken = 0; taken < records.Length; taken++)
            {
                ref readonly RecordLocation record = ref records[taken];
                if (record.Size > RecordCodec.PartBytesMax
                    || !ReadAt(new RevisionKey(record.Revision, 0), RecordPlace.Of(record)))
                    return taken;
            }
            return records.Length;
        }
        finally
        {
            _sink.RecordCopier = null;
            LeaveEpoch();
        }
    }

    public void Dispose() => Session.Dispose();

    private bool ReadAt(in RevisionKey key, RecordPlace place)
    {
        _sink.Found = false;
        if (!_isInEpoch && place.Address >= _log.HeadAddress)
            EnterEpoch();
        // Read the head address (the lowest address in memory) again. Once this thread is inside FASTER's epoch, the
        // pages at or above that address stay in memory until it leaves.
        long head = _log.HeadAddress;
        if (!_isInEpoch || place.Address < head)
        {
            LeaveEpoch();
            (_files ??= new RecordFileReader(_device, _sink)).Read(key, place, finalUntil: head);
            return _sink.Found;
        }
        ReadOnlySpan<byte> record = _pages.From(place.Address);
        if (RawRecords.TryReadHeader(record, out RevisionKey found, out int length) && found.Is(key))
            _sink.Take(key, record.Slice(RawRecords.HeaderBytes, length));
        return _sink.Found;
    }

    // While a thread is inside FASTER's epoch, no page that it can see is evicted from memory. FASTER enters and leaves
    // the epoch with non-volatile writes, so memory barriers are needed. Entering and leaving may both flush pending
    // pages. If that flush fails, the thread remains inside the epoch.
    private void EnterEpoch()
    {
        _isInEpoch = true;
        Session.UnsafeContext.BeginUnsafe();
        Interlocked.MemoryBarrier();
    }

    private void LeaveEpoch()
    {
        Volatile.ReadBarrier();
        while (_isInEpoch)
        {
            try
            {
                _isInEpoch = false;
                Session.UnsafeContext.EndUnsafe();
            }
            catch (DiskFailedException)
            {
                // Leaving the epoch flushed a page and the flush failed, so the thread is still inside. Do not rethrow:
                // the disk has already reported the failure, and the data that was read is valid.
                _isInEpoch = true;
            }
        }
    }
}
