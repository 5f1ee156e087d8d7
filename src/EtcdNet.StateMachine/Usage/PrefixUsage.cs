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
    /// <exception cref="OperationCanceledException">Cancelled.</exception>
    public void Count(CancellationToken cancellation)
    {
        using PinnedView pinned = _start;
        var amounts = new PrefixAmount[_amounts.Length];
        for (int i = 0; i < Prefixes.Count; i++)
        {
            if (Prefixes.ParentOf(i) >= 0)
                continue;
            // As in KeySelection, the empty key is excluded.
            byte[] first = Prefixes[i].IsEmpty ? [0] : Prefixes[i].ToArray();
            var interval = new KeySelection.Interval(first, KeySelection.EndOf(Prefixes[i]));
            foreach (KeyHistory item in pinned.View.Index.Keys(interval.Range, pinned.Revision))
            {
                cancellation.ThrowIfCancellationRequested();
                if (item.TryGetLive(pinned.Revision, out KeyVersion version))
                    Add(amounts, Prefixes.Innermost(item.KeyToArray()), new PrefixAmount(version.Size, 1));
            }
        }
        lock (_gate)
        {
            for (int i = 0; i < amounts.Length; i++)
                _amounts[i] = _amounts[i].Plus(amounts[i]);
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
        bool exists = view.Index.TryGetLive(put.Key.Span, view.CurrentRevision, out KeyVersion version);
        if (put.IgnoreValue)
            return default;
        var pair = new KeyValue { Key = put.Key, Value = put.Value };
        if (!exists)
        {
            pair.CreateRevision = pair.ModRevision = view.CurrentRevision + 1;
            (pair.Version, pair.Lease) = (1, put.Lease);
            return new PrefixAmount(pair.CalculateSize(), 1);
        }
        (pair.CreateRevision, pair.ModRevision, pair.Version) = (version.Create, version.Main, version.Version);
        pair.Lease = version.Lease;
        return new PrefixAmount(pair.CalculateSize() - version.Size, 0);
    }

    /// <summary>Reports the first keys that a deletion would remove now, with their sizes. Thread-safe.</summary>
    public void VisitDeleted(DeleteRangeRequest delete, int keysMax, Action<ReadOnlyMemory<byte>, long> visit)
    {
        ReadView view = _store.View;
        KeyRange range = KeyRange.Of(delete.Key.Memory, delete.RangeEnd.Memory);
        foreach (KeyHistory item in view.Index.Keys(range, view.CurrentRevision))
        {
            if (!item.TryGetLive(view.CurrentRevision, out KeyVersion version))
                continue;
            visit(item.KeyToArray(), version.Size);
            if (--keysMax <= 0)
                break;
        }
    }

    void IKeySizeObserver.OnChanged(ReadOnlySpan<byte> key, int before, int size)
    {
        int index = Prefixes.Innermost(key);
        if (index < 0)
            return;
        lock (_gate)
            Add(_amounts, index, new PrefixAmount(size - before, Math.Sign(size) - Math.Sign(before)));
    }

    void IKeySizeObserver.OnReplaced() => _replaced();

    private void Add(PrefixAmount[] amounts, int innermost, PrefixAmount change)
    {
        for (int index = innermost; index >= 0; index = Prefixes.ParentOf(index))
            amounts[index] = amounts[index].Plus(change);
    }
}
