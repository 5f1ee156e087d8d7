using System.Runtime.CompilerServices;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Hosting.Client;

/// <summary>The gRPC methods that the commands and discovery call.</summary>
internal static class EtcdMethods
{
    private const string Kv = "etcdserverpb.KV";
    private const string Lease = "etcdserverpb.Lease";
    private const string Cluster = "etcdserverpb.Cluster";
    private const string Maintenance = "etcdserverpb.Maintenance";
    private const string Auth = "etcdserverpb.Auth";

    public static EtcdMethod<RangeRequest, RangeResponse> Range => field ??= new(Kv);
    public static EtcdMethod<PutRequest, PutResponse> Put => field ??= new(Kv);
    public static EtcdMethod<DeleteRangeRequest, DeleteRangeResponse> DeleteRange => field ??= new(Kv);
    public static EtcdMethod<TxnRequest, TxnResponse> Txn => field ??= new(Kv);
    public static EtcdMethod<CompactionRequest, CompactionResponse> Compact => field ??= new(Kv);
    public static EtcdMethod<WatchRequest, WatchResponse> Watch =>
        field ??= new("etcdserverpb.Watch", MethodType.DuplexStreaming);
    public static EtcdMethod<UsageRequest, UsageResponse> Usage => field ??= new("etcdnetpb.Inspection");

    public static EtcdMethod<LeaseGrantRequest, LeaseGrantResponse> LeaseGrant => field ??= new(Lease);
    public static EtcdMethod<LeaseRevokeRequest, LeaseRevokeResponse> LeaseRevoke => field ??= new(Lease);
    public static EtcdMethod<LeaseTimeToLiveRequest, LeaseTimeToLiveResponse> LeaseTimeToLive => field ??= new(Lease);
    public static EtcdMethod<LeaseLeasesRequest, LeaseLeasesResponse> LeaseLeases => field ??= new(Lease);
    public static EtcdMethod<LeaseKeepAliveRequest, LeaseKeepAliveResponse> LeaseKeepAlive =>
        field ??= new(Lease, MethodType.DuplexStreaming);
    public static EtcdMethod<LeaseKeepAliveRequest, LeaseKeepAliveResponse> LeaseKeepAliveOnce =>
        field ??= new(Lease, name: nameof(LeaseKeepAlive));

    public static EtcdMethod<MemberAddRequest, MemberAddResponse> MemberAdd => field ??= new(Cluster);
    public static EtcdMethod<MemberRemoveRequest, MemberRemoveResponse> MemberRemove => field ??= new(Cluster);
    public static EtcdMethod<MemberUpdateRequest, MemberUpdateResponse> MemberUpdate => field ??= new(Cluster);
    public static EtcdMethod<MemberListRequest, MemberListResponse> MemberList => field ??= new(Cluster);
    public static EtcdMethod<MemberPromoteRequest, MemberPromoteResponse> MemberPromote => field ??= new(Cluster);

    public static EtcdMethod<AlarmRequest, AlarmResponse> Alarm => field ??= new(Maintenance);
    public static EtcdMethod<StatusRequest, StatusResponse> Status => field ??= new(Maintenance);
    public static EtcdMethod<DefragmentRequest, DefragmentResponse> Defragment => field ??= new(Maintenance);
    public static EtcdMethod<HashKVRequest, HashKVResponse> HashKV => field ??= new(Maintenance);
    public static EtcdMethod<MoveLeaderRequest, MoveLeaderResponse> MoveLeader => field ??= new(Maintenance);
    public static EtcdMethod<DowngradeRequest, DowngradeResponse> Downgrade => field ??= new(Maintenance);
    public static EtcdMethod<SnapshotRequest, SnapshotResponse> Snapshot =>
        field ??= new(Maintenance, MethodType.ServerStreaming);

    public static EtcdMethod<AuthenticateRequest, AuthenticateResponse> Authenticate => field ??= new(Auth);
    public static EtcdMethod<AuthEnableRequest, AuthEnableResponse> AuthEnable => field ??= new(Auth);
    public static EtcdMethod<AuthDisableRequest, AuthDisableResponse> AuthDisable => field ??= new(Auth);
    public static EtcdMethod<AuthStatusRequest, AuthStatusResponse> AuthStatus => field ??= new(Auth);
    public static EtcdMethod<AuthUserAddRequest, AuthUserAddResponse> UserAdd => field ??= new(Auth);
    public static EtcdMethod<AuthUserGetRequest, AuthUserGetResponse> UserGet => field ??= new(Auth);
    public static EtcdMethod<AuthUserListRequest, AuthUserListResponse> UserList => field ??= new(Auth);
    public static EtcdMethod<AuthUserDeleteRequest, AuthUserDeleteResponse> UserDelete => field ??= new(Auth);
    public static EtcdMethod<AuthUserChangePasswordRequest, AuthUserChangePasswordResponse> UserChangePassword =>
        field ??= new(Auth);
    public static EtcdMethod<AuthUserGrantRoleRequest, AuthUserGrantRoleResponse> UserGrantRole => field ??= new(Auth);
    public static EtcdMethod<AuthUserRevokeRoleRequest, AuthUserRevokeRoleResponse> UserRevokeRole =>
        field ??= new(Auth);
    public static EtcdMethod<AuthRoleAddRequest, AuthRoleAddResponse> RoleAdd => field ??= new(Auth);
    public static EtcdMethod<AuthRoleGetRequest, AuthRoleGetResponse> RoleGet => field ??= new(Auth);
    public static EtcdMethod<AuthRoleListRequest, AuthRoleListResponse> RoleList => field ??= new(Auth);
    public static EtcdMethod<AuthRoleDeleteRequest, AuthRoleDeleteResponse> RoleDelete => field ??= new(Auth);
    public static EtcdMethod<AuthRoleGrantPermissionRequest, AuthRoleGrantPermissionResponse> RoleGrantPermission =>
        field ??= new(Auth);
    public static EtcdMethod<AuthRoleRevokePermissionRequest, AuthRoleRevokePermissionResponse> RoleRevokePermission =>
        field ??= new(Auth);
}

/// <summary>A gRPC method. By default, it has the name of the property that creates it.</summary>
internal sealed class EtcdMethod<TRequest, TResponse>(
    string service, MethodType type = MethodType.Unary, [CallerMemberName] string name = "")
    : Method<TRequest, TResponse>(type, service, name, MarshallerOf<TRequest>(), MarshallerOf<TResponse>())
    where TRequest : class, IMessage<TRequest>, new()
    where TResponse : class, IMessage<TResponse>, new()
{
    private static Marshaller<T> MarshallerOf<T>()
        where T : class, IMessage<T>, new()
    {
        var parser = new MessageParser<T>(static () => new T());
        return Marshallers.Create(static message => message.ToByteArray(), bytes => parser.ParseFrom(bytes));
    }
}
