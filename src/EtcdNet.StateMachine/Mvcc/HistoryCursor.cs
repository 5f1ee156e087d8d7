using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Mvcc.Index;
using EtcdNet.StateMachine.Slabs;
using Google.Protobuf;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// Iterates over the events of a key range in revision order. It collects a window of the oldest unread changes from
/// the index at a time, in about <paramref name="bytesMax"/> bytes.
/// </summary>
internal sealed class HistoryCursor(MvccStore store, KeyRange range, long from, long to, long bytesMax) : IHistoryCursor
{
    // An entry in a list that has just grown, and the header of the key's array.
    private const int ChangeBytes = 56;
    private const int ChangesMin = 32;

    private List<Change> _window = [];
    private int _next;
    private Revision _afterWindow = new(from, 0);

    /// <inheritdoc/>
    public long Bytes { get; private set; }

    private long NextMain => _next < _window.Count ? _window[_next].Revision.Main : _afterWindow.Main;

    /// <inheritdoc/>
    public long ReadNext(List<StoreEvent> events, int maxEvents, bool canSplit = false)
    {
        int start = events.Count;
        long main = NextMain - 1;
        while (NextMain <= to)
        {
            if (events.Count - start >= maxEvents && (canSplit || NextMain > main))
                return Math.Min(main, NextMain - 1);
            if (_next == _window.Count)
            {
                FillWindow();
                continue;
            }
            main = NextMain;
            try
            {
                events.Add(Read(_window[_next]));
            }
            catch (RecordMissingException missing)
            {
                // At the compact revision itself, only the newest change of each key is retained. Pass main - 1, so
                // that a record that is missing there counts as compacted rather than corrupted.
                throw store.Explain(missing, main - 1);
            }
            _next++;
        }
        return to;
    }

    /// <inheritdoc/>
    public void Dispose() => (_window, Bytes) = ([], 0);

    // The index shares the arrays of long keys.
    private static int BytesOf(byte[] key) => ChangeBytes + (key.Length > Page.KeyBytesMax ? 0 : key.Length);

    private StoreEvent Read(in Change change)
    {
        if (!store.View.Index.TryGetChange(change.Key, change.Revision, out KeyVersion version, out var previous))
            throw new RecordMissingException(change.Revision);
        // A compaction may have removed only the previous version.
        store.ThrowIfCompacted(version.Main);
        ByteString key = UnsafeByteOperations.UnsafeWrap(change.Key);
        KeyValue pair = store.Records.Read(key, version, withValue: !version.IsTombstone);
        Event.Types.EventType type = version.IsTombstone ? Event.Types.EventType.Delete : Event.Types.EventType.Put;
        return new StoreEvent(version.Revision, type, pair, previous);
    }

    /// <summary>Scans the index for the oldest unread changes and buffers them.</summary>
    private void FillWindow()
    {
        _window.Clear();
        Bytes = 0;
        var end = new Revision(to + 1, 0);
        foreach (KeyHistory item in store.View.Index.Keys(range))
        {
            bool isOnly = item.TryGetOnly(out KeyVersion newest);
            if (newest.Revision >= _afterWindow && (!isOnly || newest.Revision < end))
                AddChanges(item, ref end);
        }
        SortWindow();
        _next = _window.Count; // after a compaction, the window is incomplete and must not be read
        store.ThrowIfCompacted(_afterWindow.Main);
        (_afterWindow, _next) = (end, 0);
    }

    private void AddChanges(in KeyHistory item, ref Revision end)
    {
        byte[]? key = null;
        VersionCursor versions = item.From(_afterWindow);
        while (versions.TryRead(out KeyVersion version) && version.Revision < end)
        {
            if (_window.Count == _window.Capacity)
                _window.Capacity = 4 + _window.Count + (_window.Count / 3);
            _window.Add(new Change(key ??= item.KeyToArray(), version.Revision));
            if ((Bytes += BytesOf(key)) < bytesMax || _window.Count < ChangesMin)
                continue;
            // Leave the newer half to a later window.
            SortWindow();
            for (int kept = _window.Count / 2; _window.Count > kept; _window.RemoveAt(_window.Count - 1))
                (end, Bytes) = (_window[^1].Revision, Bytes - BytesOf(_window[^1].Key));
        }
    }

    private void SortWindow() => _window.Sort(static (left, right) => left.Revision.CompareTo(right.Revision));

    private readonly record struct Change(byte[] Key, Revision Revision);
}
