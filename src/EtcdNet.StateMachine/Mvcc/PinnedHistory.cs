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
/// to limit the number of index scans.
/// </remarks>
public sealed class PinnedHistory : IDisposable
{
    private const int WindowRowsMin = 1 << 18;
    private const int WindowsMax = 8;

    private readonly MvccStore _store;
    private readonly RecordReader _records;
    private readonly ReadView _view;
    private readonly ReadPins.Pin _pin;
    private readonly int _windowRows;
    private readonly List<Row> _window;

    // The buffer's array is never returned to the pool, because Dispose may run on a different thread than the reader.
    private readonly RecordBuffer _record = new();
    private int _next;
    private Row _last;
    private Row _windowEnd;

    /// <summary>Pins the newest published view. Applier thread only.</summary>
    internal PinnedHistory(MvccStore store, RecordReader records, int? windowRows = null)
    {
        _store = store;
        _records = records;
        _pin = store.Pins.Add();
        _view = store.View;
        _pin.Settle(Math.Max(0, _view.CompactRevision));
        _windowRows = windowRows ?? (int)Math.Clamp(store.RecordCount / WindowsMax, WindowRowsMin, Array.MaxLength / 4);
        // Allocate the full capacity now, because arrays discarded during growth would linger in memory.
        _window = new List<Row>((int)Math.Min(store.RecordCount, 2L * _windowRows));
    }

    /// <summary>The newest main revision in the view.</summary>
    public long Revision => _view.CurrentRevision;

    /// <summary>The view's compact revision, or −1 if it was never compacted.</summary>
    public long CompactRevision => _view.CompactRevision;

    /// <summary>The most recently read record, as a serialized KeyValue.</summary>
    public ReadOnlyMemory<byte> Record => _record.WrittenMemory;

    /// <summary>Releases the pin. Reading can continue until the next compaction. Thread-safe.</summary>
    public void Unpin() => _pin.Dispose();

    /// <inheritdoc/>
    public void Dispose() => _pin.Dispose();

    /// <summary>Restarts at the oldest record.</summary>
    public void Rewind()
    {
        _window.Clear();
        _next = 0;
        _last = _windowEnd = default;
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
        var collector = new Collector(_window, _last, end, _view.CompactRevision, _windowRows);
        IndexReader.Visit(_view.Root, KeyRange.All, ref collector);
        ThrowIfGone();
        _windowEnd = collector.Finish();
        _next = 0;
        return _window.Count > 0;
    }

    /// <summary>A revision and its tombstone flag, packed into 16 bytes.</summary>
    private readonly record struct Row(long Main, uint SubAndTombstone) : IComparable<Row>
    {
        public Row(in KeyVersion version)
            : this(version.Main, ((uint)version.Sub << 1) | (version.IsTombstone ? 1u : 0u))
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
