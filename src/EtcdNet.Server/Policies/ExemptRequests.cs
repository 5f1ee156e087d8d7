using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Health;
using EtcdNet.Protocol.V3electionpb;
using EtcdNet.Protocol.V3lockpb;
using Google.Protobuf;
using Google.Protobuf.Collections;

namespace EtcdNet.Server.Policies;

/// <summary>
/// Selects the requests that no limit rejects or counts: those that free resources, health checks, and logins, whose
/// caller is not yet verified.
/// </summary>
public static class ExemptRequests
{
    /// <summary>Returns whether a request is exempt.</summary>
    public static bool Contains(IMessage request) => request switch
    {
        // "etcdctl endpoint health" reads this key.
        RangeRequest range => range.RangeEnd.IsEmpty && range.Key.Span.SequenceEqual("health"u8),
        TxnRequest txn => IsDeletion(txn),
        _ => request is DeleteRangeRequest or CompactionRequest or LeaseRevokeRequest or UnlockRequest or ResignRequest
            or HealthCheckRequest or HealthListRequest or StatusRequest or AlarmRequest or MemberListRequest
            or AuthenticateRequest,
    };

    // Reads of single keys are allowed, because Kubernetes reads the key if the condition of a deletion fails.
    private static bool IsDeletion(TxnRequest txn)
    {
        bool deletes = false;
        return OnlyDeletes(txn.Success, ref deletes) && OnlyDeletes(txn.Failure, ref deletes) && deletes;
    }

    private static bool OnlyDeletes(RepeatedField<RequestOp> branch, ref bool deletes)
    {
        foreach (RequestOp operation in branch)
        {
            if (operation.RequestPut is not null || operation.RequestRange is { RangeEnd.IsEmpty: false })
                return false;
            if (operation.RequestTxn is { } nested
                && !(OnlyDeletes(nested.Success, ref deletes) && OnlyDeletes(nested.Failure, ref deletes)))
            {
                return false;
            }
            deletes |= operation.RequestDeleteRange is not null;
        }
        return true;
    }
}
