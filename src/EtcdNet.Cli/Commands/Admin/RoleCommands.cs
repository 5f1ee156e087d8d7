using EtcdNet.Cli.Client;
using EtcdNet.Client;
using EtcdNet.Protocol.Authpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;
using Access = EtcdNet.Protocol.Authpb.Permission.Types.Type;
using AuthCodec = EtcdNet.StateMachine.Auth.AuthCodec;

namespace EtcdNet.Cli.Commands.Admin;

/// <summary><c>etcdnet role</c>.</summary>
internal static class RoleCommands
{
    public static IReadOnlyList<Command> All { get; } =
    [
        AdminCall.Define("role list", "", "Lists the roles.", static call => call.ReadAsync(
            EtcdMethods.RoleList, new AuthRoleListRequest(), static response => response.Roles)),
        AdminCall.Define("role get", "ROLE", "Shows a role's permissions.",
            static call => GetAsync(call, call.Name(0))),
        AdminCall.Define("role add", "ROLE", "Adds a role.", static call => call.WriteAsync(
            EtcdMethods.RoleAdd, new AuthRoleAddRequest { Name = call.Name(0) }, _ => [$"Role {call[0]} created"])),
        AdminCall.Define("role grant-permission", $"ROLE TYPE {KeyArguments.Words}", """
            Allows a role to access a key or a range.
            TYPE is read, write or readwrite. RANGE_END is exclusive.
            """, GrantAsync, KeyArguments.Prefix, KeyArguments.FromKey, KeyArguments.AllKeys),
        AdminCall.Define("role revoke-permission", $"ROLE {KeyArguments.Words}", """
            Revokes a permission from a role.
            The key or range must be exactly the one that was granted.
            """, RevokeAsync, KeyArguments.Prefix, KeyArguments.FromKey),
        AdminCall.Define("role delete", "ROLE", "Deletes a role.",
            static call => call.WriteAsync(
                EtcdMethods.RoleDelete, new AuthRoleDeleteRequest { Role = call.Name(0) },
                _ => [$"Role {call[0]} deleted"])),
    ];

    /// <summary>Prints the permissions of a role.</summary>
    public static Task GetAsync(AdminCall call, string name) => call.ReadAsync(
        EtcdMethods.RoleGet, new AuthRoleGetRequest { Role = name }, role =>
        [
            $"Role {name}",
            "KV Read:", .. role.Perm.Where(static one => one.PermType != Access.Write).Select(Describe),
            "KV Write:", .. role.Perm.Where(static one => one.PermType != Access.Read).Select(Describe),
        ]);

    private static async Task GrantAsync(AdminCall call)
    {
        (ByteString key, ByteString end) = KeyArguments.Range(call.Call, first: 2);
        Access type = call[1].ToUpperInvariant() switch
        {
            "READ" => Access.Read,
            "WRITE" => Access.Write,
            "READWRITE" => Access.Readwrite,
            _ => throw call.Call.Wrong(
                $"TYPE must be read, write or readwrite, not \"{call[1]}\"", $"invalid permission type: {call[1]}"),
        };
        if (key.IsEmpty)
            throw CommandArguments.Wrong("KEY is empty; add --prefix --all-keys if you mean all keys");
        if (call.Flags.Bool(KeyArguments.Prefix.Name))
            KeyArguments.RejectEmptyPrefix(call.Call, index: 2);
        var permission = new Permission { PermType = type, Key = key, RangeEnd = end };
        var before = await call.Client.ReadAsync(
            EtcdMethods.RoleGet, new AuthRoleGetRequest { Role = call.Name(0) }).ConfigureAwait(false);
        // etcd would accept this grant and keep the wider access.
        if (AuthCodec.Read(permission).LeavesWiderAccess(before.Perm.Select(AuthCodec.Read)))
            throw new IOException($"{EtcdError.WiderAccessRemains.Message}; see 'role revoke-permission --help'");
        await call.WriteAsync(
            EtcdMethods.RoleGrantPermission,
            new AuthRoleGrantPermissionRequest { Name = call.Name(0), Perm = permission },
            _ => [$"Role {call[0]} updated"]).ConfigureAwait(false);
    }

    private static Task RevokeAsync(AdminCall call)
    {
        (ByteString key, ByteString end) = KeyArguments.Range(call.Call, first: 1);
        string what = end.IsEmpty ? $"key {call[1]}" : $"range {RangeText(call[1], end)}";
        return call.WriteAsync(
            EtcdMethods.RoleRevokePermission,
            new AuthRoleRevokePermissionRequest { Role = call.Name(0), Key = key, RangeEnd = end },
            _ => [$"Permission of {what} is revoked from role {call[0]}"]);
    }

    private static string Describe(Permission permission)
    {
        string key = AdminCall.TextOf(permission.Key);
        string prefix = permission.RangeEnd == RangePages.EndOf(permission.Key.Span) ? $" (prefix {key})" : "";
        return permission.RangeEnd.IsEmpty ? $"\t{key}" : $"\t{RangeText(key, permission.RangeEnd)}{prefix}";
    }

    private static string RangeText(string key, ByteString end) =>
        end.Span is [0] ? $"[{key}, <open ended>" : $"[{key}, {AdminCall.TextOf(end)})";
}
