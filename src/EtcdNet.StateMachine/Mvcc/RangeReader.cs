using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;
using Google.Protobuf.Collections;
using SortOrder = EtcdNet.Protocol.Etcdserverpb.RangeRequest.Types.SortOrder;
using SortTarget = EtcdNet.Protocol.Etcdserverpb.RangeRequest.Types.SortTarget;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// Evaluates a RangeRequest on a view. Counting, filtering and sorting use the index. A record is read only if its
/// value is needed for the response or the sort order.
/// </summary>
internal sealed class RangeReader(RecordReader records)
{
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
            response.Count = view.Index.Count(range, revision);
            return response;
        }
        if (range.IsSingle && !RangeCursor.HasFilter(request))
        {
            if (view.Index.TryGetLive(range.Start.Span, revision, out KeyVersion one))
            {
                response.Count = 1;
                KeyValue pair = records.Read(request.Key, one, withValue: !request.KeysOnly);
                if (TryReserve(budget, pair))
                {
                    response.Kvs.Capacity = 1;
                    response.Kvs.Add(pair);
                }
            }
            return response;
        }
        var keys = new RangeCursor(view.Index, request, revision);
        response.Count = keys.Count;
        response.More = request.Limit > 0 && keys.Matches > request.Limit;
        if (request.SortTarget != SortTarget.Value)
        {
            ReadAll(keys, !request.KeysOnly, response.Kvs, budget);
            return response;
        }
        // Sorting by value needs all pairs in memory, including those beyond the limit.
        var all = new RepeatedField<KeyValue>();
        ReadAll(keys, withValue: true, all, budget);
        bool descending = request.SortOrder == SortOrder.Descend;
        foreach (KeyValue pair in SortByValue(all, descending).Take(response.More ? (int)request.Limit : all.Count))
        {
            if (request.KeysOnly)
                pair.Value = ByteString.Empty;
            response.Kvs.Add(pair);
        }
        return response;
    }

    /// <summary>Reads the key-value pairs of a batch. Returns false once the budget is exceeded.</summary>
    public bool TryRead(KeyBatch batch, bool withValue, ICollection<KeyValue> pairs, ResponseBudget? budget)
    {
        for (int i = 0; i < batch.Count && budget is not { IsExceeded: true }; i++)
        {
            KeyValue pair = records.Read(batch.CopyKey(i), batch.Version(i), withValue);
            if (TryReserve(budget, pair))
                pairs.Add(pair);
        }
        return budget is not { IsExceeded: true };
    }

    private void ReadAll(RangeCursor keys, bool withValue, RepeatedField<KeyValue> pairs, ResponseBudget? budget)
    {
        pairs.Capacity = (int)keys.Selected;
        bool fits = true;
        while (fits && keys.MoveNext())
            fits = TryRead(keys.Batch, withValue, pairs, budget);
    }

    private static bool TryReserve(ResponseBudget? budget, KeyValue pair) =>
        budget is null || budget.TryTake(pair.Key.Length + pair.Value.Length);

    private static IEnumerable<KeyValue> SortByValue(RepeatedField<KeyValue> pairs, bool descending)
    {
        Comparer<KeyValue> byValue = Comparer<KeyValue>.Create(
            static (left, right) => left.Value.Span.SequenceCompareTo(right.Value.Span));
        return descending ? pairs.OrderByDescending(static pair => pair, byValue) : pairs.OrderBy(static pair => pair, byValue);
    }
}
