using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Mvcc.Index;
using Google.Protobuf;

namespace EtcdNet.StateMachine.Txn;

/// <summary>Estimates how many keys a read visits, in logarithmic time per range. Thread-safe.</summary>
public static class ReadCosts
{
    // The cost of a count that is too slow for an estimate.
    private const int SlowCount = LongWork.ShortItemsMax + 1;

    /// <summary>Returns the cost of reading a range at once.</summary>
    public static long Of(RangeRequest request, ReadView view)
    {
        long keys = KeysOf(request, view);
        if (request is not { SortTarget: RangeRequest.Types.SortTarget.Value, Limit: > 0, CountOnly: false })
            return keys;
        // The sort reads every value, so the size of its response does not show its cost.
        return keys > LongWork.ShortItemsMax
            ? Math.Max(keys, LongWork.MediumItemsMax + 1)
            : keys + OfValues(request.Key, request.RangeEnd, view, RangeSizes.RevisionOf(request, view));
    }

    private static long KeysOf(RangeRequest request, ReadView view)
    {
        if (request.RangeEnd.IsEmpty)
            return 1;
        long limit = request.CountOnly ? 0
            : request.Limit > 0 && RangeCursor.IsInKeyOrder(request) ? request.Limit : long.MaxValue;
        bool isPast = request.Revision > 0 && request.Revision < view.CurrentRevision;
        if (!isPast && limit <= LongWork.ShortItemsMax)
            return limit;
        KeyRange range = KeyRange.Of(request.Key.Memory, request.RangeEnd.Memory);
        if (isPast && view.Index.CountInOneStep(range, request.Revision) is { } keys)
            return Math.Min(limit, keys);
        return Math.Min(limit, CountNow(range, view)) + (isPast ? SlowCount : 0);
    }

    /// <summary>Returns the cost of starting to read a range as a <see cref="PinnedRange"/>.</summary>
    public static long OfOpening(RangeRequest request, ReadView view) =>
        Math.Min(Of(request, view), RangeCursor.IsInKeyOrder(request) ? SlowCount : long.MaxValue);

    /// <summary>
    /// Returns the cost of what a transaction compares and returns, over all of its branches. It stops counting once
    /// the transaction is heavy.
    /// </summary>
    public static long Of(TxnRequest request, ReadView view) => Add(0, request, view);

    private static long Add(long keys, TxnRequest request, ReadView view)
    {
        foreach (Compare compare in request.Compare.AsSpan())
        {
            keys += Math.Max(1, Of(compare.Key, compare.RangeEnd, view));
            if (compare.Target == Compare.Types.CompareTarget.Value && keys <= LongWork.ShortItemsMax)
                keys += OfValues(compare.Key, compare.RangeEnd, view, view.CurrentRevision);
        }
        return Add(Add(keys, request.Success.AsSpan(), view), request.Failure.AsSpan(), view);
    }

    private static long Add(long keys, ReadOnlySpan<RequestOp> branch, ReadView view)
    {
        for (int i = 0; i < branch.Length && keys <= LongWork.MediumItemsMax; i++)
        {
            keys += Math.Max(1, branch[i] switch
            {
                { RequestRange: { } range } => Of(range, view),
                { RequestDeleteRange: { PrevKv: true } delete } => Of(delete.Key, delete.RangeEnd, view),
                { RequestTxn: { } nested } => Add(keys, nested, view) - keys,
                _ => 1,
            });
        }
        return keys;
    }

    private static long OfValues(ByteString key, ByteString rangeEnd, ReadView view, long revision)
    {
        long bytes = 0;
        foreach (KeyHistory item in view.Index.Keys(KeyRange.Of(key.Memory, rangeEnd.Memory), revision))
            bytes += item.TryGetLive(revision, out KeyVersion live) ? live.Size : 0;
        return bytes / LongWork.BytesPerItem;
    }

    private static long Of(ByteString key, ByteString rangeEnd, ReadView view) =>
        rangeEnd.IsEmpty ? 1 : CountNow(KeyRange.Of(key.Memory, rangeEnd.Memory), view);

    private static long CountNow(in KeyRange range, ReadView view) => view.Index.Count(range, KeyVersion.MaxRevision);
}
