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
/// Answers a RangeRequest on a view. Counting, filtering and sorting work on the index; a record is only read when its
/// value (or lease) is part of the answer or of the order.
/// </summary>
internal sealed class RangeReader(RecordReader records)
{
    /// <summary>A key that exists at the read revision.</summary>
    internal record struct Found(KeyHistory Item, KeyVersion Version);

    /// <summary>Answers a request. The caller checks afterwards that compaction has not overtaken the view.</summary>
    /// <param name="request">What is asked.</param>
    /// <param name="view">Where it is read.</param>
    /// <param name="budget">Room for the pairs; when it does not do, some are missing. Null: as much as it takes.</param>
    public RangeResponse Range(RangeRequest request, ReadView view, AnswerBudget? budget = null)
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
                if (HasRoom(budget, pair))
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

    /// <summary>The newest version of a key at a revision, when the key exists then.</summary>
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

    /// <summary>The keys of a range that exist at a revision, in byte order, at most so many.</summary>
    public static List<Found> Collect(IndexNode root, in KeyRange range, long revision, long most = long.MaxValue)
    {
        var found = new List<Found>();
        Collect(root, range, revision, most, found);
        return found;
    }

    /// <summary>The same, into an empty list of the caller's.</summary>
    public static void Collect(IndexNode root, in KeyRange range, long revision, long most, List<Found> found)
    {
        var collector = new Collector(revision, most, found);
        IndexReader.Visit(root, range, ref collector);
    }

    /// <summary>The pairs of the answer are the first ones of the range, in the order of their keys.</summary>
    public static bool IsInKeyOrder(RangeRequest request) => !HasFilter(request) && !HasOwnOrder(request);

    /// <summary>What passes the filters of a request, in its order, which must not be that of the values.</summary>
    public static List<Found> Order(RangeRequest request, IndexNode root, in KeyRange range, long revision)
    {
        Invariant.Check(request.SortTarget != SortTarget.Value);
        List<Found> found = Collect(root, range, revision);
        if (HasFilter(request))
            found.RemoveAll(entry => !Passes(request, entry.Version));
        return HasOwnOrder(request) ? [.. Sort(found, request.SortTarget, request.SortOrder == SortOrder.Descend)] : found;
    }

    /// <summary>The pair of a key found.</summary>
    public KeyValue Read(in Found found, bool withValue = true) => records.Read(found.Item, found.Version, withValue);

    /// <summary>Bytes of the record of a key found, which is only read when the index does not know.</summary>
    public int SizeOf(in Found found) => found.Version.Size > 0 ? found.Version.Size : records.SizeOf(found.Version.Revision);

    /// <summary>Reads the pairs of keys found for as long as there is room.</summary>
    public void ReadAll(List<Found> found, ICollection<KeyValue> pairs, AnswerBudget? budget)
    {
        foreach (Found entry in found)
        {
            if (budget is { IsExceeded: true })
                return;
            KeyValue pair = Read(entry);
            if (HasRoom(budget, pair))
                pairs.Add(pair);
        }
    }

    private void Fill(RangeRequest request, List<Found> found, RepeatedField<KeyValue> pairs, AnswerBudget? budget)
    {
        int take = (int)Math.Min(found.Count, request.Limit > 0 ? request.Limit : long.MaxValue);
        bool descending = request.SortOrder == SortOrder.Descend;
        if (request.SortTarget == SortTarget.Value)
        {
            // They have to be in memory to be sorted, those too that are not part of the answer.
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
            if (!HasRoom(budget, pair))
                break;
            pairs.Add(pair);
        }
    }

    private static bool HasRoom(AnswerBudget? budget, KeyValue pair) => budget is null || budget.TryTake(pair.Key.Length + pair.Value.Length);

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
        // Stable, so equal targets stay in key order.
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
                // Filled in place: a copy of the whole would go through the garbage collector's slow barrier.
                CollectionsMarshal.SetCount(found, found.Count + 1);
                ref Found added = ref CollectionsMarshal.AsSpan(found)[^1];
                added.Item = item;
                added.Version = version;
            }
            return found.Count < most;
        }
    }
}
