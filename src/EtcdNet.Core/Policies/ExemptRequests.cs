using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.V3electionpb;
using EtcdNet.Protocol.V3lockpb;
using Google.Protobuf;
using Google.Protobuf.Collections;

namespace EtcdNet.Core.Policies;

/// <summary>Classifies the requests that the client limits must not starve.</summary>
public static class ExemptRequests
{
    /// <summary>Returns whether the purpose of a request is to free resources.</summary>
    public static bool IsDeletion(IMessage request) => request is TxnRequest txn
        ? IsConditionalDeletion(txn)
        : request is DeleteRangeRequest or CompactionRequest or LeaseRevokeRequest or UnlockRequest or ResignRequest;

    /// <summary>Returns whether a deletion reads a key instead if its condition selects the other branch.</summary>
    public static bool MayRead(IMessage deletion) =>
        deletion is TxnRequest txn && (ReadsOneKey(txn.Success) || ReadsOneKey(txn.Failure));

    /// <summary>Returns whether a response shows that a deletion freed anything. It is null after a failure.</summary>
    public static bool HasFreed(IMessage? response) => response switch
    {
        DeleteRangeResponse delete => delete.Deleted > 0,
        TxnResponse txn => txn.Responses.Any(static result => result.ResponseDeleteRange is { Deleted: > 0 }),
        // These calls also succeed for a missing key, and their responses do not show the difference.
        UnlockResponse or ResignResponse => false,
        _ => response is not null,
    };

    // One branch may read a key, because Kubernetes does so if the condition of a deletion fails.
    private static bool IsConditionalDeletion(TxnRequest txn) =>
        txn.Compare.All(static compare => compare.RangeEnd.IsEmpty)
        && (Deletes(txn.Success) || Deletes(txn.Failure))
        && IsAllowed(txn.Success) && IsAllowed(txn.Failure);

    private static bool IsAllowed(RepeatedField<RequestOp> branch) =>
        branch.Count == 0 || Deletes(branch) || ReadsOneKey(branch);

    private static bool Deletes(RepeatedField<RequestOp> branch) =>
        branch.Count > 0 && branch.All(static operation => operation.RequestDeleteRange is not null);

    private static bool ReadsOneKey(RepeatedField<RequestOp> branch) =>
        branch.Count == 1 && branch[0].RequestRange is { RangeEnd.IsEmpty: true };
}
