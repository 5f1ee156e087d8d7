using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Tests.Support;

namespace EtcdNet.StateMachine.Tests.Auth;

/// <summary>Creates the requests that change users and roles.</summary>
internal static class AuthRequests
{
    public static InternalRaftRequest AddUser(string name) => new() { AuthUserAdd = AuthMachine.User(name) };

    public static InternalRaftRequest DeleteUser(string name) => new() { AuthUserDelete = new() { Name = name } };

    public static InternalRaftRequest AddRole(string name) => new() { AuthRoleAdd = new() { Name = name } };

    public static InternalRaftRequest DeleteRole(string name) => new() { AuthRoleDelete = new() { Role = name } };

    public static InternalRaftRequest GrantRole(string user, string role) =>
        new() { AuthUserGrantRole = new() { User = user, Role = role } };

    public static InternalRaftRequest RevokeRole(string user, string role) =>
        new() { AuthUserRevokeRole = new() { Name = user, Role = role } };

    public static InternalRaftRequest Permit(
        string role, string key, string end = "", PermissionType type = PermissionType.ReadWrite)
    {
        var permission = new Permission(type, Machine.Bytes(key).Memory, Machine.Bytes(end).Memory);
        return new() { AuthRoleGrantPermission = new() { Name = role, Perm = AuthCodec.Write(permission) } };
    }

    public static InternalRaftRequest Forbid(string role, string key, string end = "") => new()
    {
        AuthRoleRevokePermission = new() { Role = role, Key = Machine.Bytes(key), RangeEnd = Machine.Bytes(end) },
    };
}
