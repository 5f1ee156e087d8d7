using System.Text;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf.Collections;

namespace EtcdNet.StateMachine.Txn;

/// <summary>
/// Performs the request validation that needs no state, in the same order as etcd. The services call it before they
/// propose or read, so invalid requests never reach the log.
/// </summary>
public static class RequestChecks
{
    /// <summary>Default of <c>--max-txn-ops</c>.</summary>
    public const int DefaultMaxTxnOps = 128;

    /// <summary>
    /// The maximum length of a user or role name in UTF-8 bytes. It is the key size limit of bbolt, etcd's database.
    /// </summary>
    public const int NameBytesMax = 32_768;

    /// <summary>
    /// The maximum nesting depth of transactions, regardless of <c>--max-txn-ops</c>. Each level uses stack space.
    /// </summary>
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

    /// <summary>Validates the name of a new user or role, which becomes a bbolt key in every backup.</summary>
    /// <exception cref="EtcdException">InvalidArgument: the name is too long.</exception>
    public static void CheckName(string kind, string name)
    {
        int bytes = Encoding.UTF8.GetByteCount(name);
        if (bytes > NameBytesMax)
            throw new EtcdException(GrpcStatus.InvalidArgument, $"etcdserver: {kind} name is too long: {bytes} bytes, at most {NameBytesMax}");
    }

    /// <exception cref="EtcdException">
    /// TooManyOps, EmptyKey, KeyNotFound (an empty operation), DuplicateKey, or an operation's own error.
    /// </exception>
    public static void Check(TxnRequest request, int maxTxnOps = DefaultMaxTxnOps)
    {
        CheckOps(request, maxTxnOps);
        TxnIntervals.Check(request.Success);
        TxnIntervals.Check(request.Failure);
    }

    /// <summary>Returns true if no branch contains a write.</summary>
    public static bool IsReadOnly(TxnRequest request) => !AnyOp(request, static op => !IsReadOnly(op));

    /// <summary>
    /// Returns true if all operations in all branches are serializable reads, which local state can serve.
    /// </summary>
    public static bool IsSerializable(TxnRequest request) => !AnyOp(request, static op => !IsSerializable(op));

    /// <summary>Returns true if any branch reads a range at an explicit revision.</summary>
    public static bool HasExplicitRevision(TxnRequest request) => AnyOp(request, HasExplicitRevision);

    /// <summary>Returns true if any branch contains a put, which needs storage space.</summary>
    public static bool HasPut(TxnRequest request) => AnyOp(request, HasPut);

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

    private static bool HasExplicitRevision(RequestOp op) => op.RequestCase switch
    {
        RequestOp.RequestOneofCase.RequestRange => op.RequestRange.Revision != 0,
        RequestOp.RequestOneofCase.RequestTxn => HasExplicitRevision(op.RequestTxn),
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
