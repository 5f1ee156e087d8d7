using System.Text;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf.Collections;

namespace EtcdNet.StateMachine.Txn;

/// <summary>
/// What can be said against a request without knowing the state, in etcd's order. The services ask before they propose
/// or read, so that a senseless request never reaches the log.
/// </summary>
public static class RequestChecks
{
    /// <summary>Default of <c>--max-txn-ops</c>.</summary>
    public const int DefaultMaxTxnOps = 128;

    /// <summary>Longest name of a user or role in UTF-8: bbolt, which etcd's database is made with, has no longer keys.</summary>
    public const int NameBytesMax = 32_768;

    /// <summary>Most transactions in each other, whatever <c>--max-txn-ops</c> says: whoever looks at them needs stack for each.</summary>
    public const int NestedTxnsMax = 512;

    /// <exception cref="EtcdException">EmptyKey, InvalidSortOption.</exception>
    public static void Check(RangeRequest request)
    {
        if (request.Key.IsEmpty)
            throw EtcdError.EmptyKey.ToException();
        if (request.SortOrder is < 0 or > RangeRequest.Types.SortOrder.Descend || request.SortTarget is < 0 or > RangeRequest.Types.SortTarget.Value)
            throw EtcdError.InvalidSortOption.ToException();
    }

    /// <exception cref="EtcdException">EmptyKey, ValueProvided, LeaseProvided.</exception>
    public static void Check(PutRequest request)
    {
        if (request.Key.IsEmpty)
            throw EtcdError.EmptyKey.ToException();
        if (request.IgnoreValue && !request.Value.IsEmpty)
            throw EtcdError.ValueProvided.ToException();
        if (request.IgnoreLease && request.Lease != 0)
            throw EtcdError.LeaseProvided.ToException();
    }

    /// <exception cref="EtcdException">EmptyKey.</exception>
    public static void Check(DeleteRangeRequest request)
    {
        if (request.Key.IsEmpty)
            throw EtcdError.EmptyKey.ToException();
    }

    /// <summary>Checks the name of a user or role that is to be made: it becomes a key of etcd's database, in every backup.</summary>
    /// <exception cref="EtcdException">InvalidArgument: it is too long.</exception>
    public static void CheckName(string kind, string name)
    {
        int bytes = Encoding.UTF8.GetByteCount(name);
        if (bytes > NameBytesMax)
            throw new EtcdException(GrpcStatus.InvalidArgument, $"etcdserver: {kind} name is too long: {bytes} bytes, at most {NameBytesMax}");
    }

    /// <exception cref="EtcdException">TooManyOps, EmptyKey, KeyNotFound (an op with nothing in it), the errors of the ops, DuplicateKey.</exception>
    public static void Check(TxnRequest request, int maxTxnOps = DefaultMaxTxnOps)
    {
        CheckOps(request, maxTxnOps);
        TxnIntervals.Check(request.Success);
        TxnIntervals.Check(request.Failure);
    }

    /// <summary>True when no op of any branch writes.</summary>
    public static bool IsReadOnly(TxnRequest request) => !AnyOp(request, static op => !IsReadOnly(op));

    /// <summary>True when every range of every branch may be answered from local state.</summary>
    public static bool IsSerializable(TxnRequest request) => !AnyOp(request, static op => !IsSerializable(op));

    /// <summary>True when a range of any branch is asked for at a revision.</summary>
    public static bool NamesRevision(TxnRequest request) => AnyOp(request, NamesRevision);

    /// <summary>True when any branch has a put, which needs space.</summary>
    public static bool HasPut(TxnRequest request) => AnyOp(request, HasPut);

    /// <summary>Most pairs that a transaction can return, whatever branches it takes; null when that depends on the state.</summary>
    public static long? ReturnedPairs(TxnRequest request) => ReturnedPairs(request.Success) + ReturnedPairs(request.Failure);

    private static bool AnyOp(TxnRequest request, Func<RequestOp, bool> holds) => AnyOp(request.Success, holds) || AnyOp(request.Failure, holds);

    private static bool AnyOp(RepeatedField<RequestOp> branch, Func<RequestOp, bool> holds)
    {
        foreach (RequestOp op in branch.AsSpan())
        {
            if (holds(op))
                return true;
        }
        return false;
    }

    private static long? ReturnedPairs(RepeatedField<RequestOp> branch)
    {
        long? pairs = 0;
        for (int i = 0; i < branch.Count && pairs is not null; i++)
        {
            pairs += branch[i] switch
            {
                { RequestRange: { } range } => range.CountOnly ? 0 : range.RangeEnd.IsEmpty ? 1 : null,
                { RequestPut: { } put } => put.PrevKv ? 1 : 0,
                { RequestDeleteRange: { } delete } => !delete.PrevKv ? 0 : delete.RangeEnd.IsEmpty ? 1 : null,
                { RequestTxn: { } nested } => ReturnedPairs(nested),
                _ => 0,
            };
        }
        return pairs;
    }

    private static bool IsReadOnly(RequestOp op) => op.RequestCase switch
    {
        RequestOp.RequestOneofCase.RequestRange => true,
        RequestOp.RequestOneofCase.RequestTxn => IsReadOnly(op.RequestTxn),
        _ => false,
    };

    private static bool IsSerializable(RequestOp op) => op.RequestCase switch
    {
        RequestOp.RequestOneofCase.RequestRange => op.RequestRange.Serializable,
        RequestOp.RequestOneofCase.RequestTxn => IsSerializable(op.RequestTxn),
        _ => false,
    };

    private static bool NamesRevision(RequestOp op) => op.RequestCase switch
    {
        RequestOp.RequestOneofCase.RequestRange => op.RequestRange.Revision != 0,
        RequestOp.RequestOneofCase.RequestTxn => NamesRevision(op.RequestTxn),
        _ => false,
    };

    private static bool HasPut(RequestOp op) => op.RequestCase switch
    {
        RequestOp.RequestOneofCase.RequestPut => true,
        RequestOp.RequestOneofCase.RequestTxn => HasPut(op.RequestTxn),
        _ => false,
    };

    private static void CheckOps(TxnRequest request, int maxOps)
    {
        int ops = Math.Max(request.Compare.Count, Math.Max(request.Success.Count, request.Failure.Count));
        if (ops > maxOps)
            throw EtcdError.TooManyOps.ToException();
        foreach (Compare compare in request.Compare.AsSpan())
        {
            if (compare.Key.IsEmpty)
                throw EtcdError.EmptyKey.ToException();
        }
        foreach (RequestOp op in request.Success.AsSpan())
            CheckOp(op, maxOps - ops);
        foreach (RequestOp op in request.Failure.AsSpan())
            CheckOp(op, maxOps - ops);
    }

    private static void CheckOp(RequestOp op, int opsLeft)
    {
        switch (op.RequestCase)
        {
            case RequestOp.RequestOneofCase.RequestRange:
                Check(op.RequestRange);
                break;
            case RequestOp.RequestOneofCase.RequestPut:
                Check(op.RequestPut);
                break;
            case RequestOp.RequestOneofCase.RequestDeleteRange:
                Check(op.RequestDeleteRange);
                break;
            case RequestOp.RequestOneofCase.RequestTxn:
                CheckOps(op.RequestTxn, opsLeft);
                break;
            default:
                throw EtcdError.KeyNotFound.ToException();
        }
    }
}
