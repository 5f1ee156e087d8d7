using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Mvcc.Index;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// Iterates over the events of a key range in revision order. To bound memory use, it collects at most
/// <paramref name="windowSize"/> changes from the index at a time, oldest first.
/// </summary>
internal sealed class HistoryCursor(
    MvccStore store, RecordReader records, KeyRange range, long from, long to, int windowSize) : IHistoryCursor
{
    private const int ChangeBytes = 72;

    private List<Change> _window = [];
    private int _next;
    private Revision _afterWindow = new(from, 0);

    /// <inheritdoc/>
    public long Bytes => (long)_window.Capacity * ChangeBytes;

    private long NextMain => _next < _window.Count ? _window[_next].Version.Main : _afterWindow.Main;

    /// <summary>Returns the window size for a memory limit. A scan collects up to two windows.</summary>
    public static int WindowOf(long bytes) => (int)Math.Clamp(bytes / (2 * ChangeBytes), 16, 1 << 20);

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
    public void Dispose() => _window = [];

    private StoreEvent Read(in Change change)
    {
        KeyVersion version = change.Version;
        if (version.IsTombstone)
        {
            var gone = new KeyValue { Key = Google.Protobuf.UnsafeByteOperations.UnsafeWrap(change.Item.Key), ModRevision = version.Main };
            return new StoreEvent(version.Revision, Event.Types.EventType.Delete, gone, change.Previous);
        }
        return new StoreEvent(version.Revision, Event.Types.EventType.Put, records.Read(change.Item, version), change.Previous);
    }

    /// <summary>Scans the index for the oldest unread changes and buffers them.</summary>
    private void FillWindow()
    {
        _window.Clear();
        var collector = new Collector(_window, _afterWindow, to, windowSize);
        IndexReader.Visit(store.View.Root, range, ref collector);
        collector.Cut();
        _next = _window.Count; // after a compaction, the window is incomplete and must not be read
        store.ThrowIfCompacted(_afterWindow.Main);
        (_afterWindow, _next) = (collector.End, 0);
    }

    private readonly record struct Change(KeyHistory Item, KeyVersion Version, Revision? Previous);

    private struct Collector(List<Change> changes, Revision from, long to, int windowSize) : IKeyVisitor
    {
        /// <summary>The first position that is not collected.</summary>
        public Revision End { get; private set; } = new(to + 1, 0);

        public bool Visit(KeyHistory item)
        {
            KeyHistory.VersionList versions = item.Versions;
            int last = versions.LastAtOrBefore(Math.Min(to, End.Main));
            if (last < 0 || versions[last].Revision < from)
                return true;
            for (int i = versions.LastAtOrBefore(from.Main - 1) + 1; i <= last; i++)
            {
                KeyVersion version = versions[i];
                if (version.Revision >= End)
                    break;
                if (version.IsDropped || version.Revision < from)
                    continue;
                if (changes.Count == changes.Capacity)
                    changes.Capacity = Math.Min(2 * windowSize, (2 * changes.Count) + 4);
                changes.Add(new Change(item, version, versions.PairBefore(i)));
                if (changes.Count == 2 * windowSize)
                    Cut();
            }
            return true;
        }

        /// <summary>Sorts the changes and drops the newest ones that do not fit in the window.</summary>
        public void Cut()
        {
            changes.Sort(static (left, right) => left.Version.Revision.CompareTo(right.Version.Revision));
            if (changes.Count <= windowSize)
                return;
            End = changes[windowSize].Version.Revision;
            changes.RemoveRange(windowSize, changes.Count - windowSize);
        }
    }
}
