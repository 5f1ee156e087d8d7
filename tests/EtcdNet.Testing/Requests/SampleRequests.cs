using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Health;
using EtcdNet.Protocol.V3electionpb;
using EtcdNet.Protocol.V3lockpb;
using Google.Protobuf;

namespace EtcdNet.Testing.Requests;

/// <summary>A well-formed sample request for each unary method. Most of them block without a quorum.</summary>
public static class SampleRequests
{
    private static readonly ByteString s_name = ByteString.CopyFromUtf8("queue");
    private static readonly PutRequest s_put = new() { Key = s_name, Value = s_name };
    private static readonly LeaderKey s_leader = new() { Name = s_name, Key = ByteString.CopyFromUtf8("queue/7"), Rev = 2, Lease = 7 };

    /// <summary>The requests by method, and whether each always needs a quorum.</summary>
    public static IReadOnlyDictionary<string, (IMessage Request, bool NeedsQuorum)> All { get; } = new Dictionary<string, (IMessage, bool)>
    {
        ["/etcdserverpb.KV/Range"] = (new RangeRequest { Key = s_name }, true),
        ["/etcdserverpb.KV/Put"] = (s_put, true),
        ["/etcdserverpb.KV/DeleteRange"] = (new DeleteRangeRequest { Key = s_name }, true),
        ["/etcdserverpb.KV/Txn"] = (new TxnRequest { Success = { new RequestOp { RequestPut = s_put } } }, true),
        ["/etcdserverpb.KV/Compact"] = (new CompactionRequest { Revision = 1, Physical = true }, true),
        ["/etcdserverpb.Lease/LeaseGrant"] = (new LeaseGrantRequest { TTL = 60 }, true),
        ["/etcdserverpb.Lease/LeaseRevoke"] = (new LeaseRevokeRequest { ID = 7 }, true),
        ["/etcdserverpb.Lease/LeaseTimeToLive"] = (new LeaseTimeToLiveRequest { ID = 7 }, true),
        ["/etcdserverpb.Lease/LeaseLeases"] = (new LeaseLeasesRequest(), true),
        ["/etcdserverpb.Cluster/MemberAdd"] = (new MemberAddRequest { PeerURLs = { "http://127.0.0.1:1" } }, false),
        ["/etcdserverpb.Cluster/MemberRemove"] = (new MemberRemoveRequest { ID = 7 }, false),
        ["/etcdserverpb.Cluster/MemberUpdate"] = (new MemberUpdateRequest { ID = 7, PeerURLs = { "http://127.0.0.1:1" } }, false),
        ["/etcdserverpb.Cluster/MemberPromote"] = (new MemberPromoteRequest { ID = 7 }, false),
        ["/etcdserverpb.Cluster/MemberList"] = (new MemberListRequest { Linearizable = true }, true),
        ["/etcdserverpb.Maintenance/Alarm"] = (new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Activate, Alarm = AlarmType.Nospace }, true),
        ["/etcdserverpb.Maintenance/Status"] = (new StatusRequest(), false),
        ["/etcdserverpb.Maintenance/Defragment"] = (new DefragmentRequest(), false),
        ["/etcdserverpb.Maintenance/Hash"] = (new HashRequest(), false),
        ["/etcdserverpb.Maintenance/HashKV"] = (new HashKVRequest(), true),
        ["/etcdserverpb.Maintenance/MoveLeader"] = (new MoveLeaderRequest { TargetID = 7 }, false),
        ["/etcdserverpb.Maintenance/Downgrade"] = (new DowngradeRequest { Version = "3.5.0" }, true),
        ["/etcdserverpb.Auth/AuthEnable"] = (new AuthEnableRequest(), true),
        ["/etcdserverpb.Auth/AuthDisable"] = (new AuthDisableRequest(), true),
        ["/etcdserverpb.Auth/AuthStatus"] = (new AuthStatusRequest(), true),
        ["/etcdserverpb.Auth/Authenticate"] = (new AuthenticateRequest { Name = "u", Password = "p" }, true),
        ["/etcdserverpb.Auth/UserAdd"] = (new AuthUserAddRequest { Name = "u", Password = "p" }, true),
        ["/etcdserverpb.Auth/UserGet"] = (new AuthUserGetRequest { Name = "u" }, true),
        ["/etcdserverpb.Auth/UserList"] = (new AuthUserListRequest(), true),
        ["/etcdserverpb.Auth/UserDelete"] = (new AuthUserDeleteRequest { Name = "u" }, true),
        ["/etcdserverpb.Auth/UserChangePassword"] = (new AuthUserChangePasswordRequest { Name = "u", Password = "p" }, true),
        ["/etcdserverpb.Auth/UserGrantRole"] = (new AuthUserGrantRoleRequest { User = "u", Role = "r" }, true),
        ["/etcdserverpb.Auth/UserRevokeRole"] = (new AuthUserRevokeRoleRequest { Name = "u", Role = "r" }, true),
        ["/etcdserverpb.Auth/RoleAdd"] = (new AuthRoleAddRequest { Name = "r" }, true),
        ["/etcdserverpb.Auth/RoleGet"] = (new AuthRoleGetRequest { Role = "r" }, true),
        ["/etcdserverpb.Auth/RoleList"] = (new AuthRoleListRequest(), true),
        ["/etcdserverpb.Auth/RoleDelete"] = (new AuthRoleDeleteRequest { Role = "r" }, true),
        ["/etcdserverpb.Auth/RoleGrantPermission"] = (new AuthRoleGrantPermissionRequest { Name = "r", Perm = new Protocol.Authpb.Permission { Key = s_name } }, true),
        ["/etcdserverpb.Auth/RoleRevokePermission"] = (new AuthRoleRevokePermissionRequest { Role = "r", Key = s_name }, true),
        ["/v3lockpb.Lock/Lock"] = (new LockRequest { Name = s_name, Lease = 8 }, true),
        ["/v3lockpb.Lock/Unlock"] = (new UnlockRequest { Key = s_name }, true),
        ["/v3electionpb.Election/Campaign"] = (new CampaignRequest { Name = s_name, Lease = 9 }, true),
        ["/v3electionpb.Election/Proclaim"] = (new ProclaimRequest { Leader = s_leader }, true),
        ["/v3electionpb.Election/Leader"] = (new LeaderRequest { Name = s_name }, true),
        ["/v3electionpb.Election/Resign"] = (new ResignRequest { Leader = s_leader }, true),
        ["/grpc.health.v1.Health/Check"] = (new HealthCheckRequest(), false),
        ["/grpc.health.v1.Health/List"] = (new HealthListRequest(), false),
    };
}
