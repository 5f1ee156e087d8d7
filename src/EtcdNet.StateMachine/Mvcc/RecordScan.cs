using System.Runtime.CompilerServices;
using EtcdNet.Memory;
using EtcdNet.StateMachine.Mvcc.Index;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// Reads the records of a view up to a revision, in revision order, without those that the view's compact revision
/// discards. The caller must pin the history or check for a compaction afterwards. Not thread-safe.
/// </summary>
/// <remarks>
/// The index is in key order, so each scan of it collects and sorts a limited number of the oldest unread records (a
/// window). The window grows with the store to limit the number of index scans. A store of moderate size gets a single
/// window, which all passes share.
/// </remarks>
internal sealed class RecordScan(MvccStore store, ReadView view, long revision, int? windowRows = null) : IRecordVisitor
{
    private const int WindowsMax = 8;
    private const int BatchRowsMax = 64;
    private const int BatchBytes = 32 << 10;

    private static readonly long s_singleWindowRowsMax = Math.Min(
        1 << 21,
        MemoryShares.Heap.RecordList.Of(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes) / Unsafe.SizeOf<Row>());

    private readonly long _capacity = 2 * windowRows ?? CapacityFor(store.RecordCount);
    private readonly Revision _end = new(revision + 1, 0);
    private IndexReader _index = view.Index;
    private IHistoryVisitor? _visitor;
    private int _generation;

    // The first _count rows are the records in [_windowStart, _windowEnd).
    private Row[] _rows = [];
    private int _count;
    private int _next;
    private Revision _windowStart;
    private Revision _windowEnd;

    /// <summary>Whether to skip tombstones at the compact revision.</summary>
    public bool SkipsOldTombstones { get; init; }

    /// <summary>Whether to skip records up to the compact revision that are outdated at the scan's revision.</summary>
    public bool SkipsOldOutdatedRecords { get; init; }

    /// <summary>Returns the memory of the window for a store with this many records.</summary>
    public static long WindowBytesFor(long records) => CapacityFor(records) * Unsafe.SizeOf<Row>();

    /// <summary>Whether reading the given number of records may scan the entire index, which is slow.</summary>
    public bool MayScanWithin(int records) => _count - _next < records && _windowEnd < _end;

    /// <summary>Restarts at the oldest record.</summary>
    public void Rewind()
    {
        _next = 0;
        if (_windowStart != default)
            (_count, _windowStart, _windowEnd) = (0, default, default);
    }

    /// <summary>Advances to the next record without reading it. Returns false at the end.</summary>
    public bool TryAdvance(out RecordLocation record, out bool isTombstone)
    {
        bool found = HasNext();
        (record, isTombstone) = found ? (LocationAt(_next), _rows[_next++].IsTombstone) : default;
        return found;
    }

    /// <summary>Reads the next record into a buffer. Returns false at the end.</summary>
    /// <exception cref="RecordMissingException">The record is missing.</exception>
    public bool TryRead(RecordBuffer buffer, out Revision position, out bool isTombstone)
    {
        buffer.Clear();
        bool found = TryAdvance(out RecordLocation record, out isTombstone);
        position = record.Revision;
        while (found && !store.Records.TryReadBytes(record, isTombstone, buffer))
        {
            // Collection or a snapshot may have moved the record since the window was filled.
            ReadView newest = store.View;
            if (newest.CompactRevision <= view.CompactRevision)
                _index = newest.Index;
            FillWindow(position);
            RecordLocation missing = record;
            if (!TryAdvance(out record, out _) || record.Revision != position || record == missing)
                throw new RecordMissingException(position);
        }
        return found;
    }

    /// <summary>Passes the next few records to a visitor, most without a copy. Returns false at the end.</summary>
    /// <exception cref="RecordMissingException">A record is missing.</exception>
    public bool TryReadBatch(IHistoryVisitor visitor, RecordBuffer buffer)
    {
        if (!HasNext())
            return false;
        Span<RecordLocation> records = stackalloc RecordLocation[BatchRowsMax];
        int count = 0;
        for (int bytes = 0; count < BatchRowsMax && bytes < BatchBytes && _next + count < _count; count++)
            bytes += (records[count] = LocationAt(_next + count)).Size;
        _visitor = visitor;
        // A batch stops at a record that is split, missing or corrupted. The single read handles all three cases.
        if (store.Records.ReadMany(records[..count], this) < count && TryRead(buffer, out Revision last, out bool dead))
            visitor.Add(last, dead, buffer.WrittenSpan);
        return true;
    }

    bool IRecordVisitor.Take(bool isTombstone, ReadOnlySpan<byte> keyValue)
    {
        if (_rows[_next].IsTombstone != isTombstone)
            return false;
        _visitor!.Add(_rows[_next].Revision, isTombstone, keyValue);
        _next++;
        return true;
    }

    // A full buffer is cut to its older half, so a single window needs spare rows.
    private static long CapacityFor(long records) =>
        2 + Math.Min(records, Math.Clamp(2 * records / WindowsMax, s_singleWindowRowsMax, Array.MaxLength / 2));

    private RecordLocation LocationAt(int row) =>
        new(_rows[row].Revision, _rows[row].Address, _rows[row].Size, _generation);

    private bool HasNext()
    {
        if (_next == _count && _windowEnd < _end)
            FillWindow(_windowEnd);
        return _next < _count;
    }

    private void FillWindow(Revision start)
    {
        if (_rows.Length == 0)
            _rows = new Row[_capacity];
        (_count, _next, _windowStart, _windowEnd) = (0, 0, start, _end);
        foreach (KeyHistory item in _index.Keys(KeyRange.All))
        {
            if (item.TryGetOnly(out KeyVersion only))
                Add(only);
            else
                AddVersions(item);
        }
        _rows.AsSpan(0, _count).Sort();
    }

    private void AddVersions(in KeyHistory item)
    {
        Revision retained =
            _windowStart.Main > view.CompactRevision ? default : item.RetainedFrom(view.CompactRevision);
        VersionCursor versions = item.From(retained > _windowStart ? retained : _windowStart);
        while (versions.TryRead(out KeyVersion version) && version.Revision < _windowEnd)
        {
            bool isSkipped = version.Main <= view.CompactRevision && (version.IsTombstone
                ? SkipsOldTombstones
                : SkipsOldOutdatedRecords && item.TryGet(revision, out KeyVersion last) && last.Main > version.Main);
            if (!isSkipped)
                Add(version);
        }
    }

    private void Add(in KeyVersion version)
    {
        if (version.Revision < _windowStart || version.Revision >= _windowEnd)
            return;
        (_rows[_count++], _generation) = (new Row(version), version.Generation);
        if (_count < _rows.Length)
            return;
        _rows.AsSpan().Sort();
        _count /= 2;
        _windowEnd = _rows[_count].Revision;
    }

    /// <summary>A record's location and tombstone flag, packed into 24 bytes.</summary>
    private readonly struct Row(in KeyVersion version) : IComparable<Row>
    {
        private readonly long _main = version.Main;
        private readonly int _subAndTombstone = (version.Sub << 1) | (version.IsTombstone ? 1 : 0);

        public int Size { get; } = version.Size;

        public long Address { get; } = version.Address;

        public Revision Revision => new(_main, _subAndTombstone >> 1);

        public bool IsTombstone => (_subAndTombstone & 1) != 0;

        public int CompareTo(Row other) =>
            _main != other._main ? _main.CompareTo(other._main) : _subAndTombstone.CompareTo(other._subAndTombstone);
    }
}
