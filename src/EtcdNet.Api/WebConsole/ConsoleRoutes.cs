using System.Collections.Frozen;
using EtcdNet.Transport;

namespace EtcdNet.Api.WebConsole;

/// <summary>The paths of the console's API. It serves only the methods that the console calls.</summary>
internal static class ConsoleRoutes
{
    public const string Root = "/console/api/";

    /// <summary>Maps the console's paths to the given methods.</summary>
    public static FrozenDictionary<string, GrpcMethod> For(IEnumerable<GrpcMethod> methods)
    {
        var routes = new Dictionary<string, GrpcMethod>(StringComparer.Ordinal);
        foreach (GrpcMethod method in methods)
        {
            if (PathOf(method.Path) is { } path)
                routes.Add(Root + path, method);
        }
        return routes.ToFrozenDictionary(StringComparer.Ordinal);
    }

    private static string? PathOf(string method) => method switch
    {
        "/etcdserverpb.KV/Range" => "kv/range",
        "/etcdserverpb.KV/Txn" => "kv/txn",
        "/etcdserverpb.Watch/Watch" => "watch",
        "/etcdserverpb.Lease/LeaseLeases" => "lease/leases",
        "/etcdserverpb.Lease/LeaseTimeToLive" => "lease/timetolive",
        "/etcdserverpb.Maintenance/Alarm" => "maintenance/alarm",
        "/etcdserverpb.Auth/Authenticate" => "auth/authenticate",
        "/etcdserverpb.Auth/UserList" => "auth/user/list",
        "/etcdserverpb.Auth/UserGet" => "auth/user/get",
        "/etcdserverpb.Auth/UserAdd" => "auth/user/add",
        "/etcdserverpb.Auth/UserDelete" => "auth/user/delete",
        "/etcdserverpb.Auth/UserChangePassword" => "auth/user/changepw",
        "/etcdserverpb.Auth/UserGrantRole" => "auth/user/grant",
        "/etcdserverpb.Auth/UserRevokeRole" => "auth/user/revoke",
        "/etcdserverpb.Auth/RoleList" => "auth/role/list",
        "/etcdserverpb.Auth/RoleGet" => "auth/role/get",
        "/etcdserverpb.Auth/RoleAdd" => "auth/role/add",
        "/etcdserverpb.Auth/RoleDelete" => "auth/role/delete",
        "/etcdserverpb.Auth/RoleGrantPermission" => "auth/role/grant",
        "/etcdserverpb.Auth/RoleRevokePermission" => "auth/role/revoke",
        "/etcdnetpb.Inspection/Session" => "inspection/session",
        "/etcdnetpb.Inspection/Browse" => "inspection/browse",
        "/etcdnetpb.Inspection/KeyHistory" => "inspection/history",
        "/etcdnetpb.Inspection/Search" => "inspection/search",
        "/etcdnetpb.Inspection/Describe" => "inspection/describe",
        "/etcdnetpb.Inspection/Usage" => "inspection/usage",
        "/etcdnetpb.Inspection/Overview" => "inspection/overview",
        "/etcdnetpb.Inspection/Activity" => "inspection/activity",
        "/etcdnetpb.Inspection/Clients" => "inspection/clients",
        "/etcdnetpb.Inspection/Backups" => "inspection/backups",
        _ => null,
    };
}
