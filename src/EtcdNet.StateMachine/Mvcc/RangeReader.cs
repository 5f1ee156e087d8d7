using System.Runtime.InteropServices;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;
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
                if (budget?.TryTake(SizeOf(pair)) ?? true)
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
        if (request.SortTarget == SortTarget.Value)
        {
            SortByValue(request, keys, response, budget);
            return response;
        }
        response.Kvs.Capacity = (int)keys.Selected;
        while (budget is not { IsExceeded: true } && keys.MoveNext())
            Read(keys.Batch, !request.KeysOnly, response.Kvs, budget);
        return response;
    }

    /// <summary>Reads the key-value pairs of a batch, until the budget is exceeded.</summary>
    public void Read(KeyBatch batch, bool withValue, ICollection<KeyValue> pairs, ResponseBudget? budget)
    {
        if (budget is { IsExceeded: true })
            return;
        if (withValue)
        {
            new ValueScan(records, batch, Add).Run();
            return;
        }
        for (int i = 0; i < batch.Count && Add(i, []);)
            i++;

        bool Add(int index, ReadOnlySpan<byte> value)
        {
            bool fits = budget?.TryTake(batch.Key(index).Length + value.Length) ?? true;
            if (fits)
                pairs.Add(PairOf(batch, index, value));
            return fits;
        }
    }

    /// <summary>Reads every value, but keeps only the pairs that are within the limit so far.</summary>
    private void SortByValue(RangeRequest request, RangeCursor keys, RangeResponse response, ResponseBudget? budget)
    {
        var order = new ValueOrder(isDescending: request.SortOrder == SortOrder.Descend);
        List<KeyValue> pairs = new((int)(response.More ? request.Limit : keys.Selected));
        // The last pair of the result is on top.
        PriorityQueue<KeyValue, KeyValue>? kept = response.More
            ? new(Comparer<KeyValue>.Create((left, right) => order.Compare(right, left)))
            : null;
        var scan = new ValueScan(records, keys.Batch, Keep);
        while (budget is not { IsExceeded: true } && keys.MoveNext())
            scan.Run();
        if (kept is not null)
            pairs.AddRange(kept.UnorderedItems.Select(static item => item.Element));
        order.Sort(CollectionsMarshal.AsSpan(pairs));
        response.Kvs.Capacity = pairs.Count;
        foreach (KeyValue pair in pairs)
        {
            if (request.KeysOnly)
                pair.Value = ByteString.Empty;
            response.Kvs.Add(pair);
        }

        bool Keep(int index, ReadOnlySpan<byte> value)
        {
            if (kept?.Count == request.Limit)
            {
                if (order.Compare(value, kept.Peek()) >= 0)
                    return true;
                KeyValue last = kept.Dequeue();
                budget?.Return(SizeOf(last));
            }
            KeyValue pair = PairOf(keys.Batch, index, value);
            if (kept is null)
                pairs.Add(pair);
            else
                kept.Enqueue(pair, pair);
            return budget?.TryTake(SizeOf(pair)) ?? true;
        }
    }

    private static KeyValue PairOf(KeyBatch batch, int index, ReadOnlySpan<byte> value)
    {
        KeyValue pair = RecordReader.PairOf(batch.CopyKey(index), batch.Version(index));
        pair.Value = value.IsEmpty ? ByteString.Empty : RecordReader.Copy(value);
        return pair;
    }

    private static int SizeOf(KeyValue pair) => pair.Key.Length + pair.Value.Length;
}
