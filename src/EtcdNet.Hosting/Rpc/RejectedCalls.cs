using EtcdNet.Grpc;
using EtcdNet.Memory;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Health;
using EtcdNet.Server.Consensus.Stalls;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Hosting.Rpc;

/// <summary>Decides which calls a member rejects when it cannot serve clients, and with which error.</summary>
internal static class RejectedCalls
{
    /// <summary>The error of a new member that has seen a peer with other data.</summary>
    public static readonly EtcdError NotAdmitted = new(
        GrpcStatus.Unavailable,
        "etcdnet: this member does not have the data of its peers; use another endpoint and see its log");

    private static readonly EtcdError s_overBudget = new(GrpcStatus.Unavailable, MemoryBudgetException.Text);

    /// <summary>Returns whether an operator needs a call to inspect a member that cannot serve clients.</summary>
    public static bool IsInspection(IMessage request) =>
        request is StatusRequest or MemberListRequest or HashRequest or HashKVRequest or MoveLeaderRequest
            or AlarmRequest { Action: AlarmRequest.Types.AlarmAction.Get } or HealthCheckRequest or HealthListRequest
            or SessionRequest or OverviewRequest or ActivityRequest or ClientsRequest or BackupsRequest;

    /// <summary>
    /// Returns whether a stalled member sends a call elsewhere. It keeps those that are about this member, and reads
    /// that accept stale data. Listing alarms goes through the log, so it is redirected.
    /// </summary>
    public static bool IsRedirected(IMessage request) =>
        request is AlarmRequest or MemberListRequest { Linearizable: true }
        || !(IsInspection(request) || request is RangeRequest { Serializable: true } or DefragmentRequest);

    /// <summary>Returns the form of an error that makes the client try its next endpoint.</summary>
    public static EtcdException Retriable(IMessage request, bool isGoClient, EtcdError error)
    {
        // The calls that every version of the Go client repeats can keep the descriptive message.
        bool isRepeatable = request is RangeRequest or LeaseGrantRequest or LeaseRevokeRequest or LeaseTimeToLiveRequest
            or LeaseLeasesRequest or MemberListRequest or AlarmRequest;
        return (isGoClient && !isRepeatable ? MemberProgress.NotExecuted : error).ToException();
    }

    /// <summary>Returns the status of a call that the memory budget has rejected, perhaps before parsing it.</summary>
    public static Status OverBudget(GrpcCall call)
    {
        bool isGoCall = call.Method.Kind == MethodType.Unary && call.Metadata("client-api-version") is not null;
        IMessage request = call.Method.Request.Parser.ParseFrom(ByteString.Empty);
        return new Status(StatusCode.Unavailable, Retriable(request, isGoCall, s_overBudget).Message);
    }

    /// <summary>Returns whether a path belongs to gRPC reflection.</summary>
    public static bool IsReflection(string path) => path.StartsWith("/grpc.reflection.", StringComparison.Ordinal);
}
