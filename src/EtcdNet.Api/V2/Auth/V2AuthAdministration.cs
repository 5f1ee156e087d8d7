using EtcdNet.Protocol.Etcdnetpb;
using Microsoft.AspNetCore.Http;
using Serilog;

namespace EtcdNet.Api.V2.Auth;

/// <summary>
/// Changes users, roles and the enabled state. Updates are conditional and retried, so that concurrent requests cannot
/// undo each other. A rejected change throws <see cref="V2AuthException"/>.
/// </summary>
internal sealed class V2AuthAdministration(V2AuthRecords records, V2Passwords passwords, ILogger log)
{
    private const int BadRequest = StatusCodes.Status400BadRequest;
    private const int Forbidden = StatusCodes.Status403Forbidden;
    private const int NotFound = StatusCodes.Status404NotFound;
    private const int Conflict = StatusCodes.Status409Conflict;
    private const int AttemptsMax = 32;

    /// <summary>Returns the error for a missing user or role.</summary>
    public static V2AuthException Missing(string kind, string name) =>
        Error(NotFound, $"{kind} {name} does not exist.");

    /// <summary>Returns whether a user exists, using a quorum read.</summary>
    public async Task<bool> HasUserAsync(string name, CancellationToken cancellation) =>
        await records.FindAsync(V2AuthRecords.Users, name, true, cancellation).ConfigureAwait(false) is not null;

    /// <summary>Creates a user.</summary>
    public async Task<V2User> CreateUserAsync(V2User request, CancellationToken cancellation)
    {
        if (request.Password.Length == 0)
            throw Error(BadRequest, $"Cannot create user {request.Name} with an empty password");
        string hash = await passwords.HashAsync(request.Password, cancellation).ConfigureAwait(false);
        V2User user = new V2User(request.Name, hash, request.Roles).WithImpliedRole();
        string json = V2AuthJson.StoredUser(user);
        if (!await records.CreateAsync(V2AuthRecords.Users + user.Name, json, cancellation).ConfigureAwait(false))
            throw Error(Conflict, $"User {user.Name} already exists.");
        log.Information("created v2 user {UserName}", user.Name);
        return user;
    }

    /// <summary>Changes the password or the roles of a user.</summary>
    public async Task<V2User> UpdateUserAsync(V2User request, CancellationToken cancellation)
    {
        string? hash = request.Password.Length == 0
            ? null
            : await passwords.HashAsync(request.Password, cancellation).ConfigureAwait(false);
        V2User Change(V2User old) =>
            old.ChangeRoles(request.Grant, request.Revoke) with { Password = hash ?? old.Password };
        var kind = new RecordKind<V2User>(
            "User", V2AuthRecords.Users, "grant/revoke/password to update the user",
            V2AuthRecords.UserOf, V2AuthJson.StoredUser);
        V2User user = await UpdateAsync(kind, request.Name, Change, cancellation).ConfigureAwait(false);
        log.Information("updated v2 user {UserName}", user.Name);
        return user;
    }

    /// <summary>Deletes a user.</summary>
    public async Task DeleteUserAsync(string name, CancellationToken cancellation)
    {
        if (name == V2Names.Root && await records.IsEnabledAsync(cancellation).ConfigureAwait(false))
            throw Error(Forbidden, "Cannot delete root user while auth is enabled.");
        if (!await records.DeleteAsync(V2AuthRecords.Users + name, cancellation).ConfigureAwait(false))
            throw Error(NotFound, $"User {name} does not exist");
        log.Information("deleted v2 user {UserName}", name);
    }

    /// <summary>Creates a role.</summary>
    public async Task CreateRoleAsync(V2Role role, CancellationToken cancellation)
    {
        RejectRootRole(role.Name);
        string json = V2AuthJson.Role(role);
        if (!await records.CreateAsync(V2AuthRecords.Roles + role.Name, json, cancellation).ConfigureAwait(false))
            throw Error(Conflict, $"Role {role.Name} already exists.");
        log.Information("created v2 role {RoleName}", role.Name);
    }

    /// <summary>Grants and then revokes permissions of a role.</summary>
    public async Task<V2Role> UpdateRoleAsync(V2Role request, CancellationToken cancellation)
    {
        RejectRootRole(request.Name);
        V2Role Change(V2Role old) => new(old.Name, old.Permissions.Grant(request.Grant).Revoke(request.Revoke));
        var kind = new RecordKind<V2Role>(
            "Role", V2AuthRecords.Roles, "grant/revoke to update the role",
            V2AuthRecords.RoleOf, V2AuthJson.Role);
        V2Role role = await UpdateAsync(kind, request.Name, Change, cancellation).ConfigureAwait(false);
        log.Information("updated v2 role {RoleName}", role.Name);
        return role;
    }

    /// <summary>Deletes a role.</summary>
    public async Task DeleteRoleAsync(string name, CancellationToken cancellation)
    {
        RejectRootRole(name);
        if (!await records.DeleteAsync(V2AuthRecords.Roles + name, cancellation).ConfigureAwait(false))
            throw Error(NotFound, $"Role {name} doesn't exist.");
        log.Information("deleted v2 role {RoleName}", name);
    }

    /// <summary>Enables authentication. As in etcd, a missing guest role is created with access to all keys.</summary>
    public async Task EnableAsync(CancellationToken cancellation)
    {
        if (await records.IsEnabledAsync(cancellation).ConfigureAwait(false))
            throw Error(Conflict, "already enabled");
        if (!await HasUserAsync(V2Names.Root, cancellation).ConfigureAwait(false))
            throw Error(Conflict, "No root user available, please create one");
        if (await records.FindAsync(V2AuthRecords.Roles, V2Names.Guest, true, cancellation).ConfigureAwait(false)
            is null)
        {
            await CreateRoleAsync(new V2Role(V2Names.Guest, V2Permissions.All), cancellation).ConfigureAwait(false);
            log.Warning("the new v2 guest role lets clients without credentials read and write all v2 keys");
        }
        await SetEnabledAsync("true", cancellation).ConfigureAwait(false);
        log.Information("enabled v2 authentication");
    }

    /// <summary>Disables authentication.</summary>
    public async Task DisableAsync(CancellationToken cancellation)
    {
        if (!await records.IsEnabledAsync(cancellation).ConfigureAwait(false))
            throw Error(Conflict, "already disabled");
        await SetEnabledAsync("false", cancellation).ConfigureAwait(false);
        log.Information("disabled v2 authentication");
    }

    private async Task SetEnabledAsync(string value, CancellationToken cancellation)
    {
        if (!await records.ReplaceAsync(V2AuthRecords.Enabled, value, 0, cancellation).ConfigureAwait(false))
            throw Error(StatusCodes.Status500InternalServerError, $"The record {V2AuthRecords.Enabled} is missing.");
    }

    private async Task<T> UpdateAsync<T>(
        RecordKind<T> kind, string name, Func<T, T> change, CancellationToken cancellation)
    {
        for (int attempt = 0; attempt < AttemptsMax; attempt++)
        {
            V2Node node = await records.FindAsync(kind.Directory, name, true, cancellation).ConfigureAwait(false)
                ?? throw Missing(kind.Name, name);
            T old = kind.Parse(node);
            T updated = change(old);
            string json = kind.Format(updated);
            if (json == kind.Format(old))
                throw Error(BadRequest, $"{kind.Name} not updated. Use {kind.Usage}.");
            if (await records.ReplaceAsync(node.Key, json, node.ModifiedIndex, cancellation).ConfigureAwait(false))
                return updated;
        }
        throw Error(Conflict, $"{kind.Name} {name} is being changed by other requests. Try again.");
    }

    private static void RejectRootRole(string name)
    {
        if (name == V2Names.Root)
            throw Error(Forbidden, $"Cannot modify role {name}: is root role.");
    }

    private static V2AuthException Error(int status, string message) => new(status, "auth: " + message);

    private sealed record RecordKind<T>(
        string Name, string Directory, string Usage, Func<V2Node, T> Parse, Func<T, string> Format);
}
