namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// Reads all records of a view in revision order, and can be rewound to read them again. These are the records up to
/// <see cref="Revision"/> that survive compaction at <see cref="CompactRevision"/>. The history stays pinned until
/// <see cref="Dispose"/> or <see cref="Unpin"/>. Only those two methods are thread-safe.
/// </summary>
public sealed class PinnedHistory : IDisposable
{
    private readonly MvccStore _store;
    private readonly ReadView _view;
    private readonly ReadPins.Pin _pin;
    private readonly RecordScan _scan;

    // The buffer's array is never returned to the pool, because Dispose may run on a different thread than the reader.
    private readonly RecordBuffer _record = new();

    /// <summary>Pins the newest published view. Applier thread only.</summary>
    internal PinnedHistory(MvccStore store, int? windowRows = null)
    {
        _store = store;
        _pin = store.Pins.Add();
        _view = store.View;
        _pin.Settle(Math.Max(0, _view.CompactRevision));
        _scan = new RecordScan(store, _view, _view.CurrentRevision, windowRows);
    }

    /// <summary>The newest main revision in the view.</summary>
    public long Revision => _view.CurrentRevision;

    /// <summary>The view's compact revision, or −1 if it was never compacted.</summary>
    public long CompactRevision => _view.CompactRevision;

    /// <summary>The most recently read record, as a serialized KeyValue.</summary>
    public ReadOnlyMemory<byte> Record => _record.WrittenMemory;

    /// <summary>Returns the memory for reading or hashing a store with this many records.</summary>
    public static long WindowBytesFor(long records) => RecordScan.WindowBytesFor(records);

    /// <summary>Releases the pin. Reading can continue until the next compaction. Thread-safe.</summary>
    public void Unpin() => _pin.Dispose();

    /// <inheritdoc/>
    public void Dispose() => _pin.Dispose();

    /// <summary>Whether reading the given number of records may scan the entire index, which is slow.</summary>
    public bool MayScanWithin(int records) => _scan.MayScanWithin(records);

    /// <summary>Restarts at the oldest record.</summary>
    public void Rewind() => _scan.Rewind();

    /// <summary>Advances to the next record and returns its size without reading it.</summary>
    /// <returns>False if there are no more records.</returns>
    public bool TryMeasureNext(out Revision revision, out bool isTombstone, out int size)
    {
        bool found = _scan.TryAdvance(out RecordLocation record, out isTombstone);
        (revision, size) = (record.Revision, record.Size);
        ThrowIfGone();
        return found;
    }

    /// <summary>
    /// Passes the next few records to a visitor without copying them. Throws like <see cref="TryReadNext"/>, and the
    /// caller must then discard the records that it received in this call.
    /// </summary>
    /// <returns>False if there are no more records.</returns>
    public bool TryReadBatch(IHistoryVisitor visitor)
    {
        try
        {
            bool found = _scan.TryReadBatch(visitor, _record);
            ThrowIfGone();
            return found;
        }
        catch (RecordMissingException missing)
        {
            throw _store.Explain(missing, _view.CompactRevision);
        }
    }

    /// <summary>Reads the next record into <see cref="Record"/>, where it stays valid until the next call.</summary>
    /// <returns>False if there are no more records.</returns>
    /// <exception cref="Errors.EtcdException">
    /// Compacted; only after <see cref="Unpin"/> or after a snapshot has replaced the state.
    /// </exception>
    /// <exception cref="BackendCorruptedException">The record is corrupted or missing.</exception>
    public bool TryReadNext(out Revision revision, out bool isTombstone)
    {
        try
        {
            bool found = _scan.TryRead(_record, out revision, out isTombstone);
            ThrowIfGone();
            return found;
        }
        catch (RecordMissingException missing)
        {
            throw _store.Explain(missing, _view.CompactRevision);
        }
    }

    // Without the pin, a compaction can run during a read, so check for one afterwards.
    private void ThrowIfGone()
    {
        if (_pin.IsReleased)
            _store.ThrowIfCompacted(_view.CompactRevision);
    }
}
