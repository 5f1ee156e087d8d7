using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Health;
using EtcdNet.Protocol.V3electionpb;
using EtcdNet.Protocol.V3lockpb;
using EtcdNet.Testing.Requests;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using static EtcdNet.Cluster.Tests.Overload.LoadData;

namespace EtcdNet.Cluster.Tests.Overload;

/// <summary>A call of a method such as <c>KV/Put</c>. <see cref="LoadRequest"/> describes the other fields.</summary>
internal sealed record RpcSample(string Kind, string Method, IMessage Message, string? Error = null)
{
    public int? StreamBytes { get; init; }

    /// <summary>Returns the messages of a call that has several, or whose message changes over time.</summary>
    public Func<IEnumerable<IMessage>>? Messages { get; init; }
}

/// <summary>Calls of every RPC that can be repeated without harm, and without growing the store indefinitely.</summary>
internal static class RpcSamples
{
    /// <summary>The error of a sample that must be sent without a token.</summary>
    public const string NoUser = "user name is empty";

    /// <summary>The error of a sample that blocks, and must be sent with a deadline.</summary>
    public const string Expired = "deadline";

    /// <summary>All methods of the protos, by names such as <c>KV/Put</c>.</summary>
    public static Dictionary<string, MethodDescriptor> Methods { get; } = typeof(PutRequest).Assembly.GetTypes()
        .Where(static type => type.Name.EndsWith("Reflection"))
        .Select(static type => type.GetProperty("Descriptor")?.GetValue(null)).OfType<FileDescriptor>()
        .SelectMany(static file => file.Services).SelectMany(static service => service.Methods)
        .ToDictionary(static method => $"{method.Service.Name}/{method.Name}");

    public static RpcSample[] All(LoadData data) => [.. Keys(), .. Sessions(data), .. Administration(), .. Auth()];

    public static string PathOf(string method) => $"/{Methods[method].Service.FullName}/{Methods[method].Name}";

    private static RpcSample[] Keys()
    {
        RangeRequest sorted = Range("data/page");
        (sorted.SortTarget, sorted.SortOrder) =
            (RangeRequest.Types.SortTarget.Value, RangeRequest.Types.SortOrder.Descend);
        var read = new RequestOp { RequestRange = Range("data/page") };
        var write = new RequestOp { RequestPut = Put("load/small", 10) };
        var delete = new DeleteRangeRequest { Key = Text("load/many/"), RangeEnd = Text("load/many0"), PrevKv = true };
        return
        [
            new("small", "KV/Range", new RangeRequest { Key = Text("data/small/0/0") }),
            new("small", "KV/RangeStream", Range("data/small/0")),
            new("small", "KV/Put", Put("load/small", 100)),
            Usual("small", "KV/Txn"),
            Usual("small", "KV/DeleteRange"),
            new("large-read", "KV/Range", new RangeRequest { Key = Text("data/huge/0"), Serializable = true }),
            new("large-read", "KV/Range", Range("data/small")),
            new("large-read", "KV/Range", Range("data/page")),
            new("large-read", "KV/Range", Range("data/huge")),
            new("large-read", "KV/Range", sorted),
            new("large-read", "KV/RangeStream", Range("data")),
            new("large-txn", "KV/Txn", new TxnRequest { Success = { read, read } }),
            new("large-txn", "KV/Txn", new TxnRequest { Success = { write, read } }),
            new("large-write", "KV/Put", Put("load/large", 1400 << 10)),
            new("large-write", "KV/Put", new PutRequest(Put("load/large", 100 << 10)) { PrevKv = true }),
            new("large-write", "KV/Txn", Puts("load/many/", 64, 16 << 10)),
            new("large-write", "KV/DeleteRange", delete),
        ];
    }

    private static RpcSample[] Sessions(LoadData data) =>
    [
        new("watch", "Watch/Watch", Watch("load", 0)) { StreamBytes = EventBytes },
        new("watch", "Watch/Watch", new WatchRequest())
        {
            StreamBytes = 1000, Messages = static () => Enumerable.Repeat(Watch("data", 0), 100),
        },
        new("replay", "Watch/Watch", new WatchRequest())
        {
            StreamBytes = EventBytes, Messages = () => [Watch("load", data.OldestRevision)],
        },
        new("lease", "Lease/LeaseGrant", new LeaseGrantRequest { TTL = 5 }),
        new("lease", "Lease/LeaseKeepAlive", new LeaseKeepAliveRequest { ID = LoadData.Lease }) { StreamBytes = 1 },
        new("lease", "Lease/LeaseTimeToLive", new LeaseTimeToLiveRequest { ID = LoadData.Lease, Keys = true }),
        Usual("lease", "Lease/LeaseRevoke", "not found"),
        Usual("lease", "Lease/LeaseLeases"),
        new("lock", "Lock/Lock", new LockRequest { Name = Text("free"), Lease = LoadData.Lease }),
        new("lock", "Lock/Lock", new LockRequest { Name = Text("held"), Lease = RivalLease }, Expired),
        Usual("lock", "Lock/Unlock"),
        new("lock", "Election/Campaign", new CampaignRequest { Name = Text("open"), Lease = LoadData.Lease }),
        new("lock", "Election/Proclaim", new ProclaimRequest { Leader = data.Leader, Value = Text("news") }),
        new("lock", "Election/Leader", new LeaderRequest { Name = Text("held") }),
        new("lock", "Election/Observe", new LeaderRequest { Name = Text("held") }) { StreamBytes = 1 },
        Usual("lock", "Election/Resign"),
    ];

    private static RpcSample[] Administration() =>
    [
        // Without a peer URL, there is nothing that a member could dial.
        new("cluster", "Cluster/MemberAdd", new MemberAddRequest(), "URLs are invalid"),
        new("cluster", "Cluster/MemberUpdate", new MemberUpdateRequest { ID = 7 }, "not found"),
        Usual("cluster", "Cluster/MemberRemove", "not found"),
        Usual("cluster", "Cluster/MemberPromote", "not found"),
        Usual("cluster", "Cluster/MemberList"),
        Usual("cluster", "Maintenance/MoveLeader", "leader"),
        Usual("cluster", "Maintenance/Status"),
        new("cluster", "Maintenance/Downgrade", new DowngradeRequest { Version = "none" }, "version"),
        new("cluster", "Maintenance/Alarm", new AlarmRequest()),
        new("maintenance", "KV/Compact", new CompactionRequest { Revision = long.MaxValue }, "future revision"),
        Usual("maintenance", "Maintenance/Defragment"),
        Usual("maintenance", "Maintenance/Hash"),
        Usual("maintenance", "Maintenance/HashKV"),
        new("snapshot", "Maintenance/Snapshot", new SnapshotRequest()) { StreamBytes = 1 << 20 },
        Usual("health", "Health/Check"),
        Usual("health", "Health/List"),
        new("health", "Health/Watch", new HealthCheckRequest()) { StreamBytes = 1 },
        new("inspection", "Inspection/Session", new SessionRequest()),
        new("inspection", "Inspection/Browse", new BrowseRequest { Prefix = Text("data/huge/") }),
        new("inspection", "Inspection/KeyHistory", new KeyHistoryRequest { Key = Text("load/event") }),
        new("inspection", "Inspection/Search", new SearchRequest { Text = Text("huge") }),
        new("inspection", "Inspection/Describe", new DescribeRequest { Key = Text("load/event") }),
        new("inspection", "Inspection/Usage", new UsageRequest()),
        new("inspection", "Inspection/Overview", new OverviewRequest { CompareHashes = true }),
        new("inspection", "Inspection/Activity", new ActivityRequest()),
        new("inspection", "Inspection/Clients", new ClientsRequest()),
        new("inspection", "Inspection/Backups", new BackupsRequest()),
        new("inspection", "Inspection/Settings", new SettingsRequest()),
    ];

    private static RpcSample[] Auth() =>
    [
        Usual("auth", "Auth/AuthEnable"),
        Usual("auth", "Auth/AuthDisable", NoUser),
        Usual("auth", "Auth/AuthStatus"),
        Usual("auth", "Auth/Authenticate", "authentication failed"),
        new("auth", "Auth/Authenticate", Login),
        new("auth", "Auth/UserAdd", new AuthUserAddRequest { Name = "root", Password = "p" }, "already exists"),
        new("auth", "Auth/UserGet", new AuthUserGetRequest { Name = "root" }),
        Usual("auth", "Auth/UserList"),
        Usual("auth", "Auth/UserDelete", "not found"),
        Usual("auth", "Auth/UserChangePassword", "not found"),
        Usual("auth", "Auth/UserGrantRole", "not found"),
        Usual("auth", "Auth/UserRevokeRole", "not found"),
        new("auth", "Auth/RoleAdd", new AuthRoleAddRequest { Name = "role" }, "already exists"),
        new("auth", "Auth/RoleGet", new AuthRoleGetRequest { Role = "role" }),
        Usual("auth", "Auth/RoleList"),
        Usual("auth", "Auth/RoleDelete", "not found"),
        Usual("auth", "Auth/RoleGrantPermission", "not found"),
        Usual("auth", "Auth/RoleRevokePermission", "not found"),
    ];

    private static RpcSample Usual(string kind, string method, string? error = null) =>
        new(kind, method, SampleRequests.All[PathOf(method)].Request, error);

    private static RangeRequest Range(string folder) =>
        new() { Key = Text(folder + "/"), RangeEnd = Text(folder + "0") };

    private static WatchRequest Watch(string folder, long revision) => new()
    {
        CreateRequest = new WatchCreateRequest
        {
            Key = Text(folder + "/"), RangeEnd = Text(folder + "0"), StartRevision = revision, PrevKv = true,
        },
    };
}
