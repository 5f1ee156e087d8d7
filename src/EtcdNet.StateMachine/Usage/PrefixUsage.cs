using System.Diagnostics.CodeAnalysis;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Inspection;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Mvcc.Index;

namespace EtcdNet.StateMachine.Usage;

/// <summary>
/// Maintains the live bytes and keys of a set of prefixes, as <see cref="UsageScan"/> defines them. The applier adds
/// the changes after <see cref="Start"/>, while <see cref="Count"/> adds the keys that existed then on another thread.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "Count releases the pinned view.")]
public sealed class PrefixUsage : IKeySizeObserver
{
    private readonly Lock _gate = new();
    private readonly MvccStore _store;
    private readonly PinnedView _start;
    private readonly Action _replaced;
    private readonly PrefixAmount[] _amounts;

    // Keys that changed while the size of their previous version was known only to Count.
    private readonly HashSet<ReadOnlyMemory<byte>> _changedDuringCount = new(KeyComparer.Instance);

    // The sizes that are too large for the index, so that the applier never has to read a record.
    private Dictionary<ReadOnlyMemory<byte>, long> _largeSizes = new(KeyComparer.Instance);
    private volatile bool _isCounted;

    private PrefixUsage(MvccStore store, PrefixSet prefixes, Action replaced)
    {
        (_store, Prefixes, _replaced) = (store, prefixes, replaced);
        _amounts = new PrefixAmount[prefixes.Count];
        _start = new PinnedView(store);
    }

    /// <summary>The tracked prefixes.</summary>
    public PrefixSet Prefixes { get; }

    /// <summary>Whether <see cref="Count"/> has finished. Until then, the amounts are meaningless.</summary>
    public bool IsCounted => _isCounted;

    /// <summary>
    /// Starts tracking, and stops any earlier tracking of the store. Call it on the applier thread between batches,
    /// and then call <see cref="Count"/> exactly once, because compaction waits for it.
    /// </summary>
    /// <param name="store">The store.</param>
    /// <param name="prefixes">The prefixes.</param>
    /// <param name="replaced">Called on the applier thread when a snapshot has invalidated the amounts.</param>
    public static PrefixUsage Start(MvccStore store, PrefixSet prefixes, Action replaced)
    {
        Invariant.Check(store.IsPublished);
        var usage = new PrefixUsage(store, prefixes, replaced);
        store.SizeObserver = usage;
        return usage;
    }

    /// <summary>Stops tracking a store. Call it on the applier thread.</summary>
    public static void Stop(MvccStore store) => store.SizeObserver = null;

    /// <summary>Adds the keys that existed when tracking started.</summary>
    /// <exception cref="RecordMissingException">A snapshot was installed, or the store is damaged.</exception>
    /// <exception cref="OperationCanceledException">Cancelled.</exception>
    public void Count(IBackend backend, CancellationToken cancellation)
    {
        using PinnedView pinned = _start;
        var amounts = new PrefixAmount[_amounts.Length];
        var large = new Dictionary<ReadOnlyMemory<byte>, long>(KeyComparer.Instance);
        var visitor = new Visitor(this, new RecordReader(backend), amounts, large, cancellation);
        for (int i = 0; i < Prefixes.Count; i++)
        {
            if (Prefixes.ParentOf(i) >= 0)
                continue;
            // As in KeySelection, the empty key is excluded.
            byte[] first = Prefixes[i].IsEmpty ? [0] : Prefixes[i].ToArray();
            var interval = new KeySelection.Interval(first, KeySelection.EndOf(Prefixes[i]));
            IndexReader.Visit(pinned.View.Root, interval.Range, ref visitor);
        }
        lock (_gate)
        {
            for (int i = 0; i < amounts.Length; i++)
                _amounts[i] = _amounts[i].Plus(amounts[i]);
            foreach (ReadOnlyMemory<byte> key in _changedDuringCount)
            {
                if (large.Remove(key, out long size))
                    Add(_amounts, Prefixes.Innermost(key.Span), new PrefixAmount(-size, 0));
            }
            _changedDuringCount.Clear();
            foreach ((ReadOnlyMemory<byte> key, long size) in _largeSizes)
                large[key] = size;
            _largeSizes = large;
            _isCounted = true;
        }
    }

    /// <summary>Returns the usage of the prefix at an index. Thread-safe.</summary>
    public PrefixAmount AmountOf(int index)
    {
        lock (_gate)
            return _amounts[index];
    }

    /// <summary>
    /// Returns how a put of a tracked key would change the usage now. For an existing key only the value counts, so
    /// that a longer revision number does not turn an overwrite into growth. Thread-safe.
    /// </summary>
    public PrefixAmount GrowthOf(PutRequest put)
    {
        ReadView view = _store.View;
        bool exists = RangeReader.TryFind(view, put.Key.Span, view.CurrentRevision, out RangeReader.Found found);
        if (put.IgnoreValue)
            return default;
        var pair = new KeyValue { Key = put.Key, Value = put.Value };
        if (!exists)
        {
            pair.CreateRevision = pair.ModRevision = view.CurrentRevision + 1;
            (pair.Version, pair.Lease) = (1, put.Lease);
            return new PrefixAmount(pair.CalculateSize(), 1);
        }
        KeyVersion version = found.Version;
        (pair.CreateRevision, pair.ModRevision, pair.Version) = (version.Create, version.Main, version.Version);
        pair.Lease = version.HasLease ? _store.Leases.LeaseOf(put.Key.Memory) : 0;
        return new PrefixAmount(pair.CalculateSize() - SizeOf(found), 0);
    }

    /// <summary>Reports the first keys that a deletion would remove now, with their sizes. Thread-safe.</summary>
    public void VisitDeleted(DeleteRangeRequest delete, int keysMax, Action<ReadOnlyMemory<byte>, long> visit)
    {
        ReadView view = _store.View;
        var keys = new List<RangeReader.Found>();
        KeyRange range = KeyRange.Of(delete.Key.Memory, delete.RangeEnd.Memory);
        RangeReader.Collect(view.Root, range, view.CurrentRevision, keysMax, keys);
        foreach (RangeReader.Found found in keys)
            visit(found.Item.Key, SizeOf(found));
    }

    void IKeySizeObserver.OnChanged(KeyHistory item, in KeyVersion before, int size)
    {
        int index = Prefixes.Innermost(item.Key);
        if (index < 0)
            return;
        lock (_gate)
        {
            long previous = before.IsTombstone ? 0 : before.Size;
            if (!before.IsTombstone && previous == 0 && !_largeSizes.Remove(item.Key, out previous))
                _changedDuringCount.Add(item.Key);
            if (size > 0 && item.Last.Size == 0)
                _largeSizes[item.Key] = size;
            Add(_amounts, index, new PrefixAmount(size - previous, (size > 0 ? 1 : 0) - (before.IsTombstone ? 0 : 1)));
        }
    }

    void IKeySizeObserver.OnReplaced() => _replaced();

    private long SizeOf(RangeReader.Found found)
    {
        if (found.Version.Size > 0)
            return found.Version.Size;
        lock (_gate)
            return _largeSizes.TryGetValue(found.Item.Key, out long size) ? size : 0;
    }

    private void Add(PrefixAmount[] amounts, int innermost, PrefixAmount change)
    {
        for (int index = innermost; index >= 0; index = Prefixes.ParentOf(index))
            amounts[index] = amounts[index].Plus(change);
    }

    private readonly struct Visitor(
        PrefixUsage usage, RecordReader records, PrefixAmount[] amounts, Dictionary<ReadOnlyMemory<byte>, long> large,
        CancellationToken cancellation) : IKeyVisitor
    {
        public bool Visit(KeyHistory item)
        {
            cancellation.ThrowIfCancellationRequested();
            if (!item.TryGet(usage._start.Revision, out KeyVersion version) || version.IsTombstone)
                return true;
            long size = version.Size;
            if (size == 0)
                large[item.Key] = size = records.SizeOf(version.Revision);
            usage.Add(amounts, usage.Prefixes.Innermost(item.Key), new PrefixAmount(size, 1));
            return true;
        }
    }
}
