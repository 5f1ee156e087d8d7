using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Mvcc.Index;
using SortOrder = EtcdNet.Protocol.Etcdserverpb.RangeRequest.Types.SortOrder;
using SortTarget = EtcdNet.Protocol.Etcdserverpb.RangeRequest.Types.SortTarget;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// Returns the keys that a RangeRequest selects, in batches and in the requested order. For sorting by value, it
/// returns all candidates in key order. The result is undefined if the revision is compacted in the meantime.
/// </summary>
/// <remarks>
/// Copies of all keys would need several times the memory of the index. A sorted or filtered range therefore keeps
/// only the rank of each key, and scans the range again for each of a few large batches.
/// </remarks>
internal sealed class RangeCursor
{
    /// <summary>The memory for each key of a sorted or filtered range.</summary>
    public const int OrderedBytesPerKey = 64;

    private const int BatchKeys = 128;
    private const int OrderedBatchKeysMin = 1024;
    private const int OrderedBatchesMax = 8;

    private readonly IndexReader _index;
    private readonly KeyRange _range;
    private readonly long _revision;

    // The position in the result of each live key, in key order; −1 if it is filtered out.
    private readonly int[]? _ranks;
    private long _read;

    public RangeCursor(IndexReader index, RangeRequest request, long revision, bool ignoresLimit = false)
    {
        (_index, _revision) = (index, revision);
        _range = KeyRange.Of(request.Key.Memory, request.RangeEnd.Memory);
        Matches = Count = index.Count(_range, revision);
        if (!ignoresLimit && CreateOrderSearch.Answers(index, request, revision))
        {
            // Only published pages are cached, so each search of a batch would scan all that the batch has changed.
            if (Count > BatchKeys)
                index.PublishEarly();
            var search = new CreateOrderSearch(index, request, revision, Batch);
            search.TryRun();
            (Matches, Selected) = (search.Matches, Batch.Count);
            return;
        }
        if (request.SortTarget == SortTarget.Value ? HasFilter(request) : !IsInKeyOrder(request))
            Matches = Rank(request, _ranks = new int[Count]);
        bool isLimited = !ignoresLimit && request.Limit > 0 && request.SortTarget != SortTarget.Value;
        Selected = isLimited ? Math.Min(request.Limit, Matches) : Matches;
    }

    /// <summary>The number of keys in the range, ignoring the limit and filters.</summary>
    public long Count { get; }

    /// <summary>The number of keys that pass the filters.</summary>
    public long Matches { get; }

    /// <summary>The number of keys that the cursor returns.</summary>
    public long Selected { get; }

    /// <summary>The current batch.</summary>
    public KeyBatch Batch { get; } = new();

    /// <summary>Whether each batch needs a scan of many keys.</summary>
    public bool RescansManyKeys =>
        _ranks is { Length: > OrderedBatchKeysMin * OrderedBatchesMax } && Batch.Count < Selected;

    /// <summary>If set, it keeps the older versions of a range in key order for reuse after a rewind.</summary>
    public KeptVersions? Kept { get; set; }

    /// <summary>Returns true if the request has no filter and uses ascending key order.</summary>
    public static bool IsInKeyOrder(RangeRequest request) =>
        !HasFilter(request) && request.SortTarget == SortTarget.Key && request.SortOrder != SortOrder.Descend;

    public static bool HasFilter(RangeRequest request) =>
        request.MinModRevision != 0 || request.MaxModRevision != 0
        || request.MinCreateRevision != 0 || request.MaxCreateRevision != 0;

    /// <summary>Restarts before the first batch.</summary>
    public void Rewind()
    {
        _read = 0;
        Kept?.Rewind();
    }

    /// <summary>Advances to the next batch. Returns false at the end, or if a compaction has removed keys.</summary>
    public bool MoveNext()
    {
        long most = _ranks is null ? BatchKeys : Math.Max(OrderedBatchKeysMin, (Count / OrderedBatchesMax) + 1);
        int wanted = (int)Math.Min(Selected - _read, most);
        if (wanted == 0)
            return false;
        // A batch with all keys is still valid after a rewind.
        if (Batch.Count < Selected)
            Fill(wanted);
        _read += wanted;
        return Batch.Count == wanted;
    }

    private void Fill(int wanted)
    {
        if (_ranks is null)
        {
            KeyRange rest = _read == 0 ? _range : _range.After(Batch.Key(Batch.Count - 1).Span);
            Batch.Fill(_index, rest, _revision, wanted, Kept);
            return;
        }
        Batch.Reset(wanted);
        int position = 0;
        foreach (KeyHistory item in _index.Keys(_range, _revision))
        {
            if (Batch.Count == wanted || position == _ranks.Length)
                break;
            bool exists = _index.CreatesFit(_revision) ? item.ExistsAt(_revision) : item.TryGetLive(_revision, out _);
            if (exists && _ranks[position++] - _read is >= 0 and var index && index < wanted
                && item.TryGetLive(_revision, out KeyVersion version))
                Batch.Add((int)index, item, version);
        }
    }

    private int Rank(RangeRequest request, int[] ranks)
    {
        // A revision sorts by Main and then by Sub, so it can hold the value to sort by and the position for ties.
        var order = new Revision[ranks.Length];
        int position = 0, matches = 0;
        foreach (KeyHistory item in _index.Keys(_range, _revision))
        {
            if (position == ranks.Length || !item.TryGetLive(_revision, out KeyVersion version))
                continue;
            long value = request.SortTarget switch
            {
                SortTarget.Key => position,
                SortTarget.Version => version.Version,
                SortTarget.Create => version.Create,
                SortTarget.Value => 0,
                _ => version.Main,
            };
            if (Passes(request, version))
                order[matches++] = new Revision(request.SortOrder == SortOrder.Descend ? -value : value, position);
            position++;
        }
        order.AsSpan(0, matches).Sort(default(NaturalOrder<Revision>));
        Array.Fill(ranks, -1);
        for (int rank = 0; rank < matches; rank++)
            ranks[order[rank].Sub] = rank;
        return matches;
    }

    private static bool Passes(RangeRequest request, in KeyVersion version) =>
        (request.MinModRevision == 0 || version.Main >= request.MinModRevision)
        && (request.MaxModRevision == 0 || version.Main <= request.MaxModRevision)
        && (request.MinCreateRevision == 0 || version.Create >= request.MinCreateRevision)
        && (request.MaxCreateRevision == 0 || version.Create <= request.MaxCreateRevision);
}
