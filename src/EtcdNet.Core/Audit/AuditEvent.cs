using EtcdNet.Core.Calls;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;
using Google.Protobuf;

namespace EtcdNet.Core.Audit;

/// <summary>A write that has ended.</summary>
/// <param name="Request">The proposal.</param>
/// <param name="Response">Its response; null unless the outcome is ok.</param>
/// <param name="Call">The client's call; null if a lease has expired.</param>
/// <param name="Outcome">ok, denied or unknown.</param>
internal readonly record struct AuditEvent(
    InternalRaftRequest Request, IMessage? Response, CallContext? Call, string Outcome)
{
    /// <summary>The number of lines of the same kind that a rate limit omitted before this one.</summary>
    public long Omitted { get; init; }

    /// <summary>The user name. It is empty for an expiry, which the member itself proposes as root.</summary>
    public string User => Call is null ? "" : Request.Header?.Username ?? "";

    /// <summary>The revision that the write created if it changed keys; otherwise 0.</summary>
    public long Revision => Response switch
    {
        PutResponse put => put.Header.Revision,
        TxnResponse txn => txn.Header.Revision,
        DeleteRangeResponse delete => delete.Header.Revision,
        LeaseRevokeResponse { DeletedKeys.Length: > 0 } revoke => revoke.Header.Revision,
        _ => 0,
    };

    /// <summary>The number of keys that are known to be deleted.</summary>
    public long Deleted => DeletedBy(Response);

    private static long DeletedBy(IMessage? response)
    {
        if (response is not TxnResponse txn)
        {
            return (response as DeleteRangeResponse)?.Deleted
                ?? (response as LeaseRevokeResponse)?.DeletedKeys.Length ?? 0;
        }
        long count = 0;
        foreach (ResponseOp operation in txn.Responses.AsSpan())
            count += DeletedBy((IMessage?)operation.ResponseDeleteRange ?? operation.ResponseTxn);
        return count;
    }
}
