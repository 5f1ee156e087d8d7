using EtcdNet.Memory;
using EtcdNet.StateMachine.Mvcc.Index;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// Reads the records of a view up to a revision, in revision order, without those that the view's compact revision
/// discards. The caller must pin the history or check for a compaction afterwards. Not thread-safe.
/// </summary>
/// <remarks>
/// A store of moderate size gets a single <see cref="RevisionWindow"/>, which all passes share.
/// </remarks>
internal sealed class RecordScan : IRecordVisitor
{
    private const int WindowsMax = 8;
    private const int BatchRowsMax = 64;
    private const int BatchBytes = 32 << 10;

    private static readonly long s_singleWindowRowsMax = Math.Min(
        1 << 21,
        MemoryShares.Heap.RecordList.Of(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes) / RevisionWindow.RowBytes);

    private readonly MvccStore _store;
    private readonly long _compactRevision;
    private readonly long _revision;
    private readonly RevisionWindow _window;
    private IndexReader _index;
    private IHistoryVisitor? _visitor;
    private int _next;

    public RecordScan(MvccStore store, ReadView view, long revision, int? windowRows = null)
    {
        (_store, _index, _compactRevision, _revision) = (store, view.Index, view.CompactRevision, revision);
        int capacity = 2 * windowRows ?? (int)CapacityFor(store.RecordCount);
        _window = new RevisionWindow(KeyRange.All, new Revision(revision + 1, 0), capacity)
        {
            InitialRows = capacity,
            IsSkipped = IsSkipped,
        };
    }

    /// <summary>Whether to skip tombstones at the compact revision.</summary>
    public bool SkipsOldTombstones { get; init; }

    /// <summary>Whether to skip records up to the compact revision that are outdated at the scan's revision.</summary>
    public bool SkipsOldOutdatedRecords { get; init; }

    /// <summary>Returns the memory of the window for a store with this many records.</summary>
    public static long WindowBytesFor(long records) => CapacityFor(records) * RevisionWindow.RowBytes;

    /// <summary>Whether reading the given number of records may scan the entire index, which is slow.</summary>
    public bool MayScanWithin(int records) => _window.Count - _next < records && _window.HasMore;

    /// <summary>Restarts at the oldest record.</summary>
    public void Rewind()
    {
        _next = 0;
        if (_window.Start != default)
            _window.Reset(default);
    }

    /// <summary>Advances to the next record without reading it. Returns false at the end.</summary>
    public bool TryAdvance(out RecordLocation record, out bool isTombstone)
    {
        bool found = HasNext();
        (record, isTombstone) = found ? (_window[_next], _window.IsTombstone(_next++)) : default;
        return found;
    }

    /// <summary>Reads the next record into a buffer. Returns false at the end.</summary>
    /// <exception cref="RecordMissingException">The record is missing.</exception>
    public bool TryRead(RecordBuffer buffer, out Revision position, out bool isTombstone)
    {
        buffer.Clear();
        bool found = TryAdvance(out RecordLocation record, out isTombstone);
        position = record.Revision;
        while (found && !_store.Records.TryReadBytes(record, isTombstone, buffer))
        {
            // Collection or a snapshot may have moved the record since the window was filled.
            ReadView newest = _store.View;
            if (newest.CompactRevision <= _compactRevision)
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
        for (int bytes = 0; count < BatchRowsMax && bytes < BatchBytes && _next + count < _window.Count; count++)
            bytes += (records[count] = _window[_next + count]).Size;
        _visitor = visitor;
        // A batch stops at a record that is split, missing or corrupted. The single read handles all three cases.
        if (_store.Records.ReadMany(records[..count], this) < count
            && TryRead(buffer, out Revision last, out bool dead))
            visitor.Add(last, dead, buffer.WrittenSpan);
        return true;
    }

    bool IRecordVisitor.Take(bool isTombstone, ReadOnlySpan<byte> keyValue)
    {
        if (_window.IsTombstone(_next) != isTombstone)
            return false;
        _visitor!.Add(_window[_next].Revision, isTombstone, keyValue);
        _next++;
        return true;
    }

    // A full buffer is cut to its older half, so a single window needs spare rows.
    private static long CapacityFor(long records) =>
        2 + Math.Min(records, Math.Clamp(2 * records / WindowsMax, s_singleWindowRowsMax, Array.MaxLength / 2));

    private bool HasNext()
    {
        if (_next == _window.Count && _window.HasMore)
            FillWindow(_window.End);
        return _next < _window.Count;
    }

    private void FillWindow(Revision start)
    {
        _window.Fill(_index, start);
        _next = 0;
    }

    private bool IsSkipped(in KeyHistory item, in KeyVersion version)
    {
        if (version.Main > _compactRevision)
            return false;
        bool isUnwanted = version.IsTombstone
            ? SkipsOldTombstones
            : SkipsOldOutdatedRecords && item.TryGet(_revision, out KeyVersion last) && last.Main > version.Main;
        return isUnwanted || version.Revision < item.RetainedFrom(_compactRevision);
    }
}
