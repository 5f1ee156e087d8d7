using System.Runtime.CompilerServices;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Client;

/// <summary>The gRPC methods that the client, the commands and discovery call.</summary>
internal static class EtcdMethods
{
    public const string Kv = "etcdserverpb.KV";
    public const string Lease = "etcdserverpb.Lease";

    private const string Cluster = "etcdserverpb.Cluster";
    private const string Maintenance = "etcdserverpb.Maintenance";
    private const string Auth = "etcdserverpb.Auth";

    public static UnaryMethod<RangeRequest, RangeResponse> Range => field ??= new(Kv);
    public static UnaryMethod<PutRequest, PutResponse> Put => field ??= new(Kv);
    public static UnaryMethod<DeleteRangeRequest, DeleteRangeResponse> DeleteRange => field ??= new(Kv);
    public static UnaryMethod<TxnRequest, TxnResponse> Txn => field ??= new(Kv);
    public static UnaryMethod<CompactionRequest, CompactionResponse> Compact => field ??= new(Kv);
    public static StreamingMethod<WatchRequest, WatchResponse> Watch =>
        field ??= new("etcdserverpb.Watch", MethodType.DuplexStreaming);
    public static UnaryMethod<BrowseRequest, BrowseResponse> Browse => field ??= new("etcdnetpb.Inspection");
    public static UnaryMethod<KeyHistoryRequest, KeyHistoryResponse> KeyHistory =>
        field ??= new("etcdnetpb.Inspection");
    public static UnaryMethod<UsageRequest, UsageResponse> Usage => field ??= new("etcdnetpb.Inspection");
    public static UnaryMethod<SettingsRequest, SettingsResponse> Settings => field ??= new("etcdnetpb.Inspection");

    public static UnaryMethod<LeaseGrantRequest, LeaseGrantResponse> LeaseGrant => field ??= new(Lease);
    public static UnaryMethod<LeaseRevokeRequest, LeaseRevokeResponse> LeaseRevoke => field ??= new(Lease);
    public static UnaryMethod<LeaseTimeToLiveRequest, LeaseTimeToLiveResponse> LeaseTimeToLive => field ??= new(Lease);
    public static UnaryMethod<LeaseLeasesRequest, LeaseLeasesResponse> LeaseLeases => field ??= new(Lease);
    public static StreamingMethod<LeaseKeepAliveRequest, LeaseKeepAliveResponse> LeaseKeepAlive =>
        field ??= new(Lease, MethodType.DuplexStreaming);
    public static UnaryMethod<LeaseKeepAliveRequest, LeaseKeepAliveResponse> LeaseKeepAliveOnce =>
        field ??= new(Lease, nameof(LeaseKeepAlive));

    public static UnaryMethod<MemberAddRequest, MemberAddResponse> MemberAdd => field ??= new(Cluster);
    public static UnaryMethod<MemberRemoveRequest, MemberRemoveResponse> MemberRemove => field ??= new(Cluster);
    public static UnaryMethod<MemberUpdateRequest, MemberUpdateResponse> MemberUpdate => field ??= new(Cluster);
    public static UnaryMethod<MemberListRequest, MemberListResponse> MemberList => field ??= new(Cluster);
    public static UnaryMethod<MemberPromoteRequest, MemberPromoteResponse> MemberPromote => field ??= new(Cluster);

    public static UnaryMethod<AlarmRequest, AlarmResponse> Alarm => field ??= new(Maintenance);
    public static UnaryMethod<StatusRequest, StatusResponse> Status => field ??= new(Maintenance);
    public static UnaryMethod<DefragmentRequest, DefragmentResponse> Defragment => field ??= new(Maintenance);
    public static UnaryMethod<HashKVRequest, HashKVResponse> HashKV => field ??= new(Maintenance);
    public static UnaryMethod<MoveLeaderRequest, MoveLeaderResponse> MoveLeader => field ??= new(Maintenance);
    public static UnaryMethod<DowngradeRequest, DowngradeResponse> Downgrade => field ??= new(Maintenance);
    public static StreamingMethod<SnapshotRequest, SnapshotResponse> Snapshot =>
        field ??= new(Maintenance, MethodType.ServerStreaming);

    public static UnaryMethod<AuthenticateRequest, AuthenticateResponse> Authenticate => field ??= new(Auth);
    public static UnaryMethod<AuthEnableRequest, AuthEnableResponse> AuthEnable => field ??= new(Auth);
    public static UnaryMethod<AuthDisableRequest, AuthDisableResponse> AuthDisable => field ??= new(Auth);
    public static UnaryMethod<AuthStatusRequest, AuthStatusResponse> AuthStatus => field ??= new(Auth);
    public static UnaryMethod<AuthUserAddRequest, AuthUserAddResponse> UserAdd => field ??= new(Auth);
    public static UnaryMethod<AuthUserGetRequest, AuthUserGetResponse> UserGet => field ??= new(Auth);
    public static UnaryMethod<AuthUserListRequest, AuthUserListResponse> UserList => field ??= new(Auth);
    public static UnaryMethod<AuthUserDeleteRequest, AuthUserDeleteResponse> UserDelete => field ??= new(Auth);
    public static UnaryMethod<AuthUserChangePasswordRequest, AuthUserChangePasswordResponse> UserChangePassword =>
        field ??= new(Auth);
    public static UnaryMethod<AuthUserGrantRoleRequest, AuthUserGrantRoleResponse> UserGrantRole => field ??= new(Auth);
    public static UnaryMethod<AuthUserRevokeRoleRequest, AuthUserRevokeRoleResponse> UserRevokeRole =>
        field ??= new(Auth);
    public static UnaryMethod<AuthRoleAddRequest, AuthRoleAddResponse> RoleAdd => field ??= new(Auth);
    public static UnaryMethod<AuthRoleGetRequest, AuthRoleGetResponse> RoleGet => field ??= new(Auth);
    public static UnaryMethod<AuthRoleListRequest, AuthRoleListResponse> RoleList => field ??= new(Auth);
    public static UnaryMethod<AuthRoleDeleteRequest, AuthRoleDeleteResponse> RoleDelete => field ??= new(Auth);
    public static UnaryMethod<AuthRoleGrantPermissionRequest, AuthRoleGrantPermissionResponse> RoleGrantPermission =>
        field ??= new(Auth);
    public static UnaryMethod<AuthRoleRevokePermissionRequest, AuthRoleRevokePermissionResponse> RoleRevokePermission =>
        field ??= new(Auth);

    /// <summary>Returns the marshaller of the messages that a function creates.</summary>
    public static Marshaller<T> MarshallerOf<T>(Func<T> create)
        where T : class, IMessage => new(Serialize, context =>
        {
            T message = create();
            message.MergeFrom(context.PayloadAsReadOnlySequence());
            return message;
        });

    private static void Serialize(IMessage message, SerializationContext context)
    {
        if (message is AuthenticateRequest or AuthUserAddRequest or AuthUserChangePasswordRequest)
        {
            context.Complete(RawText.Serialize(message));
            return;
        }
        context.SetPayloadLength(message.CalculateSize());
        message.WriteTo(context.GetBufferWriter());
        context.Complete();
    }
}

/// <summary>
/// A unary method, which by default has the name of the property that creates it. The gRPC library sees only
/// <see cref="IMessage"/>, because its generic types would add to the native executable for each pair of messages.
/// </summary>
internal sealed class UnaryMethod<TRequest, TResponse>(string service, [CallerMemberName] string name = "")
    : Method<IMessage, IMessage>(MethodType.Unary, service, name,
        EtcdMethods.MarshallerOf<IMessage>(static () => new TRequest()),
        EtcdMethods.MarshallerOf<IMessage>(static () => new TResponse()))
    where TRequest : class, IMessage, new()
    where TResponse : class, IMessage, new();

/// <summary>A streaming method, which has the name of the property that creates it.</summary>
internal sealed class StreamingMethod<TRequest, TResponse>(
    string service, MethodType type, [CallerMemberName] string name = "")
    : Method<TRequest, TResponse>(type, service, name,
        EtcdMethods.MarshallerOf(static () => new TRequest()), EtcdMethods.MarshallerOf(static () => new TResponse()))
    where TRequest : class, IMessage, new()
    where TResponse : class, IMessage, new();
