using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using EtcdNet.StateMachine.Mvcc.Index;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// Reads all records of a view in revision order, and can be rewound to read them again. These are the records up to
/// <see cref="Revision"/> that survive compaction at <see cref="CompactRevision"/>. The history stays pinned until
/// <see cref="Dispose"/> or <see cref="Unpin"/>. Only those two methods are thread-safe.
/// </summary>
/// <remarks>
/// The index is in key order, so each scan of it collects and sorts a limited number of the oldest unread revisions (a
/// window). Each revision takes 16 bytes, and a scan holds up to twice the window size. The window grows with the store
/// to limit the number of index scans. A store of moderate size gets a single window, which all passes share.
/// </remarks>
public sealed class PinnedHistory : IDisposable
{
    private const int WindowRowsMin = 1 << 18;
    private const int WindowsMax = 8;
    private const int SingleWindowRowsMax = 1 << 21;
    private const int BatchRowsMax = 64;
    private const int BatchBytes = 32 << 10;

    private readonly MvccStore _store;
    private readonly RecordReader _records;
    private readonly ReadView _view;
    private readonly ReadPins.Pin _pin;
    private readonly int _windowRows;
    private readonly int _windowCapacity;
    private readonly List<Row> _window = [];
    private readonly BatchRelay _relay;

    // The buffer's array is never returned to the pool, because Dispose may run on a different thread than the reader.
    private readonly RecordBuffer _record = new();
    private int _next;
    private Row _last;
    private Row _windowEnd;
    private bool _isWindowComplete;

    /// <summary>Pins the newest published view. Applier thread only.</summary>
    internal PinnedHistory(MvccStore store, RecordReader records, int? windowRows = null)
    {
        _store = store;
        _records = records;
        _pin = store.Pins.Add();
        _view = store.View;
        _pin.Settle(Math.Max(0, _view.CompactRevision));
        _windowRows = windowRows ?? WindowRowsFor(store.RecordCount);
        _windowCapacity = (int)Math.Min(store.RecordCount, 2L * _windowRows);
        _relay = new BatchRelay(this);
    }

    /// <summary>The newest main revision in the view.</summary>
    public long Revision => _view.CurrentRevision;

    /// <summary>The view's compact revision, or −1 if it was never compacted.</summary>
    public long CompactRevision => _view.CompactRevision;

    /// <summary>The most recently read record, as a serialized KeyValue.</summary>
    public ReadOnlyMemory<byte> Record => _record.WrittenMemory;

    /// <summary>Returns the memory of the window for a store with this many records.</summary>
    public static long WindowBytesFor(long records) =>
        Math.Min(records, 2L * WindowRowsFor(records)) * Unsafe.SizeOf<Row>();

    /// <summary>Releases the pin. Reading can continue until the next compaction. Thread-safe.</summary>
    public void Unpin() => _pin.Dispose();

    /// <inheritdoc/>
    public void Dispose() => _pin.Dispose();

    /// <summary>Whether reading the given number of records may scan the entire index, which is slow.</summary>
    public bool MayScanWithin(int records) =>
        _window.Count - _next < records && _windowEnd.CompareTo(new Row(_view.CurrentRevision, uint.MaxValue)) < 0;

    /// <summary>Restarts at the oldest record.</summary>
    public void Rewind()
    {
        (_next, _last) = (0, default);
        if (_isWindowComplete)
            return;
        _window.Clear();
        _windowEnd = default;
    }

    /// <summary>
    /// Advances to the next record and returns its size. The record is read only if the index does not know the size,
    /// as for tombstones and for records of 16 KiB or more. Throws like <see cref="TryReadNext"/>.
    /// </summary>
    /// <returns>False if there are no more records.</returns>
    public bool TryMeasureNext(out Revision revision, out bool isTombstone, out int size)
    {
        if ((_next < _window.Count || FillWindow()) && _window[_next].Size > 0)
        {
            _last = _window[_next++];
            (revision, isTombstone, size) = (_last.Revision, _last.IsTombstone, _last.Size);
            return true;
        }
        bool found = TryReadNext(out revision, out isTombstone);
        size = Record.Length;
        return found;
    }

    /// <summary>
    /// Passes the next few records to a visitor without copying them. Throws like <see cref="TryReadNext"/>, and the
    /// caller must then discard the records that it received in this call.
    /// </summary>
    /// <returns>False if there are no more records.</returns>
    public bool TryReadBatch(IHistoryVisitor visitor)
    {
        if (_next == _window.Count && !FillWindow())
            return false;
        Span<Revision> revisions = stackalloc Revision[BatchRowsMax];
        int count = 0;
        for (int bytes = 0; count < BatchRowsMax && bytes < BatchBytes && _next + count < _window.Count; count++)
        {
            Row row = _window[_next + count];
            revisions[count] = row.Revision;
            bytes += row.Size > 0 || row.IsTombstone ? row.Size : BatchBytes;
        }
        _relay.Visitor = visitor;
        // A batch stops at a record that is split, missing or corrupted. The single read handles all three cases.
        if (_records.ReadMany(revisions[..count], _relay) < count && TryReadNext(out Revision last, out bool isDeleted))
            visitor.Add(last, isDeleted, Record.Span);
        ThrowIfGone();
        return true;
    }

    /// <summary>Reads the next record into <see cref="Record"/>, where it stays valid until the next call.</summary>
    /// <returns>False if there are no more records.</returns>
    /// <exception cref="Errors.EtcdException">
    /// Compacted; only after <see cref="Unpin"/> or after a snapshot has replaced the state.
    /// </exception>
    /// <exception cref="BackendCorruptedException">The record is corrupted or missing.</exception>
    public bool TryReadNext(out Revision revision, out bool isTombstone)
    {
        _record.Clear();
        (revision, isTombstone) = (default, false);
        if (_next == _window.Count && !FillWindow())
            return false;
        _last = _window[_next++];
        (revision, isTombstone) = (_last.Revision, _last.IsTombstone);
        try
        {
            _records.ReadBytes(revision, isTombstone, _record);
        }
        catch (RecordMissingException missing)
        {
            throw _store.Explain(missing, _view.CompactRevision);
        }
        // Without the pin, a compaction can run during the read, so check for one afterwards.
        ThrowIfGone();
        return true;
    }

    private static int WindowRowsFor(long records) => records <= SingleWindowRowsMax
        ? SingleWindowRowsMax
        : (int)Math.Clamp(records / WindowsMax, WindowRowsMin, Array.MaxLength / 4);

    private void ThrowIfGone()
    {
        if (_pin.IsReleased)
            _store.ThrowIfCompacted(_view.CompactRevision);
    }

    /// <summary>Scans the index and buffers the revisions of the oldest unread records.</summary>
    private bool FillWindow()
    {
        var end = new Row(_view.CurrentRevision, uint.MaxValue);
        if (_windowEnd.CompareTo(end) >= 0)
            return false;
        // Allocate the full capacity at once, because arrays discarded during growth would linger in memory.
        _window.EnsureCapacity(_windowCapacity);
        var collector = new Collector(_window, _last, end, _view.CompactRevision, _windowRows);
        IndexReader.Visit(_view.Root, KeyRange.All, ref collector);
        ThrowIfGone();
        _windowEnd = collector.Finish();
        _isWindowComplete = _last.Main == 0 && _windowEnd.CompareTo(end) >= 0;
        _next = 0;
        return _window.Count > 0;
    }

    /// <summary>Passes the records of a batch to a visitor, and advances the position in the window.</summary>
    private sealed class BatchRelay(PinnedHistory history) : IRecordVisitor
    {
        public IHistoryVisitor? Visitor { get; set; }

        public bool Take(bool isTombstone, ReadOnlySpan<byte> keyValue)
        {
            Row row = history._window[history._next];
            if (row.IsTombstone != isTombstone)
                return false;
            Visitor!.Add(row.Revision, isTombstone, keyValue);
            history._last = row;
            history._next++;
            return true;
        }
    }

    /// <summary>A revision, its tombstone flag and its record size (0 if unknown), packed into 16 bytes.</summary>
    private readonly record struct Row(long Main, uint SubAndTombstone, int Size = 0) : IComparable<Row>
    {
        public Row(in KeyVersion version)
            : this(version.Main, ((uint)version.Sub << 1) | (version.IsTombstone ? 1u : 0u), version.Size)
        {
        }

        public Revision Revision => new(Main, (int)(SubAndTombstone >> 1));

        public bool IsTombstone => (SubAndTombstone & 1) != 0;

        public int CompareTo(Row other) =>
            Main != other.Main ? Main.CompareTo(other.Main) : SubAndTombstone.CompareTo(other.SubAndTombstone);
    }

    private struct Collector : IKeyVisitor
    {
        private readonly List<Row> _rows;
        private readonly Row _after;
        private readonly long _compactRevision;
        private readonly int _rowsMax;
        private Row _end;

        public Collector(List<Row> rows, Row after, Row end, long compactRevision, int rowsMax)
        {
            (_rows, _after, _end, _compactRevision, _rowsMax) = (rows, after, end, compactRevision, rowsMax);
            _rows.Clear();
        }

        public bool Visit(KeyHistory item)
        {
            KeyHistory.VersionList versions = item.Versions;
            // Skip compacted versions, even if they have not been physically removed yet.
            int first = KeyHistory.PrunableAt(versions, _compactRevision);
            for (int i = versions.LastAtOrBefore(_end.Main); i >= first; i--)
            {
                KeyVersion version = versions[i];
                var row = new Row(version);
                if (row.CompareTo(_after) <= 0)
                    break;
                if (row.CompareTo(_end) <= 0)
                    _rows.Add(row);
            }
            if (_rows.Count >= 2L * _rowsMax)
                Cut();
            return true;
        }

        /// <summary>
        /// Sorts the collected revisions and keeps the oldest ones that fit in the window. Returns the position up to
        /// which the window contains every unread revision.
        /// </summary>
        public Row Finish()
        {
            Cut();
            return _end;
        }

        private void Cut()
        {
            CollectionsMarshal.AsSpan(_rows).Sort();
            if (_rows.Count <= _rowsMax)
                return;
            _rows.RemoveRange(_rowsMax, _rows.Count - _rowsMax);
            _end = _rows[^1];
        }
    }
}
