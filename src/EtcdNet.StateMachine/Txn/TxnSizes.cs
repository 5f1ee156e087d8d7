using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Mvcc.Index;
using Google.Protobuf.Collections;

namespace EtcdNet.StateMachine.Txn;

/// <summary>Predicts the memory of a transaction from the index alone, over all of its branches.</summary>
public struct TxnSizes
{
    private const int MeasuredKeysMax = 128;

    private long _putBytes;
    private bool _hasDeleted;

    /// <summary>The bytes of the pairs that it can return, or null if they are not few and small.</summary>
    public long? SmallBytes { get; private set; }

    /// <summary>Examines a transaction. Thread-safe.</summary>
    public static TxnSizes Of(TxnRequest request, ReadView view)
    {
        var sizes = new TxnSizes { SmallBytes = 0 };
        sizes.Add(request, view);
        return sizes;
    }

    /// <summary>Returns the number of comparisons and operations.</summary>
    public static int CountOperations(TxnRequest request) =>
        request.Compare.Count + CountOperations(request.Success) + CountOperations(request.Failure);

    /// <summary>Returns the most memory that one of a transaction's reads needs for sorting or filtering.</summary>
    public static long OfOrdering(TxnRequest request, ReadView view) => request.Success.Concat(request.Failure)
        .Select(op => op.RequestRange is { } range ? RangeSizes.OfOrdering(range, view)
            : op.RequestTxn is { } nested ? OfOrdering(nested, view) : 0)
        .DefaultIfEmpty().Max();

    /// <summary>Returns the size of the largest record that a comparison of values can read.</summary>
    /// <param name="request">The transaction.</param>
    /// <param name="view">The view.</param>
    /// <param name="assumedBytes">
    /// The size to assume for a range of many keys. Scanning it could cost far more than the comparison, which ends at
    /// the first mismatch.
    /// </param>
    public static long OfComparedRecord(TxnRequest request, ReadView view, long assumedBytes)
    {
        long bytes = 0;
        foreach (Compare compare in request.Compare.AsSpan())
        {
            if (compare.Target != Compare.Types.CompareTarget.Value)
                continue;
            KeyRange range = KeyRange.Of(compare.Key.Memory, compare.RangeEnd.Memory);
            int keys = 0;
            foreach (KeyHistory item in view.Index.Keys(range, view.CurrentRevision))
            {
                if (item.TryGetLive(view.CurrentRevision, out KeyVersion live))
                    bytes = Math.Max(bytes, ++keys > MeasuredKeysMax ? assumedBytes : live.Size);
                if (keys > MeasuredKeysMax)
                    break;
            }
        }
        foreach (RequestOp op in request.Success.Concat(request.Failure))
            bytes = Math.Max(bytes, op.RequestTxn is { } nested ? OfComparedRecord(nested, view, assumedBytes) : 0);
        return bytes;
    }

    private static int CountOperations(RepeatedField<RequestOp> branch)
    {
        int count = branch.Count;
        foreach (RequestOp op in branch.AsSpan())
            count += op.RequestTxn is { } nested ? CountOperations(nested) : 0;
        return count;
    }

    private void Add(TxnRequest request, ReadView view)
    {
        // The failure branch comes first, because it usually has the reads, and they do not see the other's puts.
        Add(request.Failure, view);
        Add(request.Success, view);
    }

    private void Add(RepeatedField<RequestOp> branch, ReadView view)
    {
        foreach (RequestOp op in branch.AsSpan())
        {
            if (op.RequestTxn is { } nested)
                Add(nested, view);
            if (SmallBytes is null)
                continue;
            // A read can return everything that the transaction has put before it.
            SmallBytes += op switch
            {
                { RequestRange: { } range } => RangeSizes.OfSmall(range, view, ignoresLimit: _hasDeleted) + _putBytes,
                { RequestPut: { PrevKv: true } put } => RangeSizes.OfSmall(put.Key.Memory, default, view),
                { RequestDeleteRange: { PrevKv: true } delete } =>
                    RangeSizes.OfSmall(delete.Key.Memory, delete.RangeEnd.Memory, view) + _putBytes,
                _ => 0,
            };
            _putBytes += op.RequestPut is { } added ? added.Key.Length + added.Value.Length : 0;
            _hasDeleted |= op.RequestDeleteRange is not null;
            if (SmallBytes > RangeSizes.SmallBytesMax)
                SmallBytes = null;
        }
    }
}
