using System.Runtime.InteropServices;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Mvcc.Index;
using Google.Protobuf;
using Google.Protobuf.Collections;
using SortOrder = EtcdNet.Protocol.Etcdserverpb.RangeRequest.Types.SortOrder;
using SortTarget = EtcdNet.Protocol.Etcdserverpb.RangeRequest.Types.SortTarget;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// Evaluates a RangeRequest on a view. Counting, filtering and sorting use the index. A record is read only if its
/// value or lease is needed for the response or the sort order.
/// </summary>
internal sealed class RangeReader(RecordReader records)
{
    /// <summary>A key that exists at the read revision.</summary>
    internal record struct Found(KeyHistory Item, KeyVersion Version);

    /// <summary>
    /// Evaluates a request. The caller must check afterwards that the revision was not compacted during the read.
    /// </summary>
    /// <param name="request">The range request.</param>
    /// <param name="view">The view to read from.</param>
    /// <param name="budget">
    /// The memory limit, or null for no limit. If it is exceeded, the response is incomplete.
    /// </param>
    public RangeResponse Range(RangeRequest request, ReadView view, ResponseBudget? budget = null)
    {
        long revision = view.Resolve(request.Revision);
        var response = new RangeResponse { Header = new ResponseHeader { Revision = view.CurrentRevision } };
        KeyRange range = KeyRange.Of(request.Key.Memory, request.RangeEnd.Memory);
        if (request.CountOnly)
        {
            response.Count = IndexReader.Count(view.Root, range, revision);
            return response;
        }
        if (range.IsSingle && !HasFilter(request))
        {
            if (TryFind(view, range.Start.Span, revision, out Found one))
            {
                response.Count = 1;
                KeyValue pair = Read(one, withValue: !request.KeysOnly);
                if (TryReserve(budget, pair))
                {
                    response.Kvs.Capacity = 1;
                    response.Kvs.Add(pair);
                }
            }
            return response;
        }
        bool everything = HasFilter(request) || HasOwnOrder(request);
        List<Found> found = Collect(view.Root, range, revision, everything || request.Limit <= 0 ? long.MaxValue : request.Limit);
        response.Count = found.Count;
        if (!everything && request.Limit > 0 && found.Count == request.Limit)
            response.Count = IndexReader.Count(view.Root, range, revision);
        long left = response.Count;
        if (HasFilter(request))
            left -= found.RemoveAll(entry => !Passes(request, entry.Version));
        response.More = request.Limit > 0 && left > request.Limit;
        Fill(request, found, response.Kvs, budget);
        return response;
    }

    /// <summary>
    /// Finds the version of a key at a revision. Returns false if the key does not exist at that revision.
    /// </summary>
    public static bool TryFind(ReadView view, ReadOnlySpan<byte> key, long revision, out Found found)
    {
        KeyHistory? item = IndexReader.Find(view.Root, key);
        if (item is not null && item.TryGet(revision, out KeyVersion version) && !version.IsTombstone)
        {
            found = new Found(item, version);
            return true;
        }
        found = default;
        return false;
    }

    /// <summary>Returns up to <c>most</c> keys in a range that exist at a revision, in byte order.</summary>
    public static List<Found> Collect(IndexNode root, in KeyRange range, long revision, long most = long.MaxValue)
    {
        var found = new List<Found>();
        Collect(root, range, revision, most, found);
        return found;
    }

    /// <summary>Collects up to <c>most</c> keys in a range that exist at a revision into an empty list.</summary>
    public static void Collect(IndexNode root, in KeyRange range, long revision, long most, List<Found> found)
    {
        var collector = new Collector(revision, most, found);
        IndexReader.Visit(root, range, ref collector);
    }

    /// <summary>Returns true if the request has no filter and uses ascending key order.</summary>
    public static bool IsInKeyOrder(RangeRequest request) => !HasFilter(request) && !HasOwnOrder(request);

    /// <summary>
    /// Returns the keys that pass the request's filters, in the requested order. Sorting by value is not supported.
    /// </summary>
    public static List<Found> Order(RangeRequest request, IndexNode root, in KeyRange range, long revision)
    {
        Invariant.Check(request.SortTarget != SortTarget.Value);
        List<Found> found = Collect(root, range, revision);
        if (HasFilter(request))
            found.RemoveAll(entry => !Passes(request, entry.Version));
        return HasOwnOrder(request) ? [.. Sort(found, request.SortTarget, request.SortOrder == SortOrder.Descend)] : found;
    }

    /// <summary>Reads the key-value pair for an index entry.</summary>
    public KeyValue Read(in Found found, bool withValue = true) => records.Read(found.Item, found.Version, withValue);

    /// <summary>
    /// Returns the size of a key's record, reading the record only if the index does not store its size.
    /// </summary>
    public int SizeOf(in Found found) => found.Version.Size > 0 ? found.Version.Size : records.SizeOf(found.Version.Revision);

    /// <summary>Reads the key-value pairs for index entries until the budget is exceeded.</summary>
    public void ReadAll(List<Found> found, ICollection<KeyValue> pairs, ResponseBudget? budget)
    {
        foreach (Found entry in found)
        {
            if (budget is { IsExceeded: true })
                return;
            KeyValue pair = Read(entry);
            if (TryReserve(budget, pair))
                pairs.Add(pair);
        }
    }

    private void Fill(RangeRequest request, List<Found> found, RepeatedField<KeyValue> pairs, ResponseBudget? budget)
    {
        int take = (int)Math.Min(found.Count, request.Limit > 0 ? request.Limit : long.MaxValue);
        bool descending = request.SortOrder == SortOrder.Descend;
        if (request.SortTarget == SortTarget.Value)
        {
            // Sorting by value needs all pairs in memory, including those beyond the limit.
            var all = new List<KeyValue>(found.Count);
            ReadAll(found, all, budget);
            foreach (KeyValue pair in SortByValue(all, descending).Take(take))
            {
                if (request.KeysOnly)
                    pair.Value = ByteString.Empty;
                pairs.Add(pair);
            }
            return;
        }
        IEnumerable<Found> ordered = HasOwnOrder(request) ? Sort(found, request.SortTarget, descending) : found;
        pairs.Capacity = take;
        foreach (Found entry in ordered)
        {
            if (pairs.Count == take)
                break;
            KeyValue pair = Read(entry, withValue: !request.KeysOnly);
            if (!TryReserve(budget, pair))
                break;
            pairs.Add(pair);
        }
    }

    private static bool TryReserve(ResponseBudget? budget, KeyValue pair) => budget is null || budget.TryTake(pair.Key.Length + pair.Value.Length);

    private static IEnumerable<Found> Sort(List<Found> found, SortTarget target, bool descending)
    {
        if (target == SortTarget.Key)
        {
            if (descending)
                found.Reverse();
            return found;
        }
        Func<Found, long> by = target switch
        {
            SortTarget.Version => static entry => entry.Version.Version,
            SortTarget.Create => static entry => entry.Version.Create,
            _ => static entry => entry.Version.Main,
        };
        // The sort is stable, so ties stay in key order.
        return descending ? found.OrderByDescending(by) : found.OrderBy(by);
    }

    private static IEnumerable<KeyValue> SortByValue(List<KeyValue> pairs, bool descending)
    {
        Comparer<KeyValue> byValue = Comparer<KeyValue>.Create(
            static (left, right) => left.Value.Span.SequenceCompareTo(right.Value.Span));
        return descending ? pairs.OrderByDescending(static pair => pair, byValue) : pairs.OrderBy(static pair => pair, byValue);
    }

    private static bool HasOwnOrder(RangeRequest request) =>
        request.SortTarget != SortTarget.Key || request.SortOrder == SortOrder.Descend;

    private static bool HasFilter(RangeRequest request) =>
        request.MinModRevision != 0 || request.MaxModRevision != 0
        || request.MinCreateRevision != 0 || request.MaxCreateRevision != 0;

    private static bool Passes(RangeRequest request, in KeyVersion version) =>
        (request.MinModRevision == 0 || version.Main >= request.MinModRevision)
        && (request.MaxModRevision == 0 || version.Main <= request.MaxModRevision)
        && (request.MinCreateRevision == 0 || version.Create >= request.MinCreateRevision)
        && (request.MaxCreateRevision == 0 || version.Create <= request.MaxCreateRevision);

    private readonly struct Collector(long revision, long most, List<Found> found) : IKeyVisitor
    {
        public bool Visit(KeyHistory item)
        {
            if (item.TryGet(revision, out KeyVersion version) && !version.IsTombstone)
            {
                // Set the fields in place. Copying the whole struct would use the GC's slow write barrier.
                CollectionsMarshal.SetCount(found, found.Count + 1);
                ref Found added = ref CollectionsMarshal.AsSpan(found)[^1];
                added.Item = item;
                added.Version = version;
            }
            return found.Count < most;
        }
    }
}
