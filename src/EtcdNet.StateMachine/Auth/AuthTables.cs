using System.Collections.Immutable;

namespace EtcdNet.StateMachine.Auth;

/// <summary>
/// The users and roles with their indexes. A change returns new tables that share almost all of their memory with the
/// old ones, and takes logarithmic time for each permission or grant that it adds or removes.
/// </summary>
internal sealed record AuthTables
{
    public ImmutableDictionary<string, User> Users { get; private init; } =
        ImmutableDictionary.Create<string, User>(StringComparer.Ordinal);

    public ImmutableDictionary<string, Role> Roles { get; private init; } =
        ImmutableDictionary.Create<string, Role>(StringComparer.Ordinal);

    /// <summary>The permissions of all roles.</summary>
    public PermissionIndex Permissions { get; private init; } = new(PermissionEntry.CompareByRange);

    /// <summary>The roles that have void permissions. No request can add one, so they are few.</summary>
    public ImmutableHashSet<string> VoidRoles { get; private init; } = [];

    /// <summary>The sum of the <see cref="AuthMemory"/> estimates.</summary>
    public long MemoryBytes { get; private init; }

    /// <summary>The names of the users that have each role.</summary>
    private ImmutableDictionary<string, ImmutableSortedSet<string>> Holders { get; init; } =
        ImmutableDictionary.Create<string, ImmutableSortedSet<string>>(StringComparer.Ordinal);

    private long NextOrder { get; init; }

    /// <summary>Adds a user without roles.</summary>
    public AuthTables AddUser(string name, ReadOnlyMemory<byte> hash, bool noPassword) => this with
    {
        Users = Users.Add(name, new User(name, hash, Utf8Order.NoNames, noPassword)),
        MemoryBytes = MemoryBytes + AuthMemory.OfUser(name, hash.Length),
    };

    public AuthTables SetPassword(User user, ReadOnlyMemory<byte> hash) => this with
    {
        Users = Users.SetItem(user.Name, user with { PasswordHash = hash }),
        MemoryBytes = MemoryBytes + AuthMemory.OfBytes(hash.Length - user.PasswordHash.Length),
    };

    /// <summary>Removes a user, if it exists.</summary>
    public AuthTables RemoveUser(string name)
    {
        if (!Users.TryGetValue(name, out User? user))
            return this;
        AuthTables tables = user.Roles.Aggregate(this, (rest, role) => rest.RevokeRole(name, role));
        return tables with
        {
            Users = tables.Users.Remove(name),
            MemoryBytes = tables.MemoryBytes - AuthMemory.OfUser(name, user.PasswordHash.Length),
        };
    }

    /// <summary>Grants a role, which need not exist, to an existing user that does not have it.</summary>
    public AuthTables GrantRole(string name, string role)
    {
        User user = Users[name];
        role = Roles.GetValueOrDefault(role)?.Name ?? role;
        return this with
        {
            Users = Users.SetItem(user.Name, user with { Roles = user.Roles.Add(role) }),
            Holders = Holders.SetItem(role, HoldersOf(role).Add(user.Name)),
            MemoryBytes = MemoryBytes + AuthMemory.OfGrant(role),
        };
    }

    /// <summary>Revokes a role from a user that has it.</summary>
    public AuthTables RevokeRole(string name, string role)
    {
        User user = Users[name];
        ImmutableSortedSet<string> others = Holders[role].Remove(name);
        role = Roles.GetValueOrDefault(role)?.Name ?? role;
        return this with
        {
            Users = Users.SetItem(user.Name, user with { Roles = user.Roles.Remove(role) }),
            Holders = others.IsEmpty ? Holders.Remove(role) : Holders.SetItem(role, others),
            MemoryBytes = MemoryBytes - AuthMemory.OfGrant(role),
        };
    }

    /// <summary>Adds a role without permissions.</summary>
    public AuthTables AddRole(string name) => this with
    {
        Roles = Roles.Add(name, new Role(name, new PermissionIndex(PermissionEntry.CompareInRole))),
        MemoryBytes = MemoryBytes + AuthMemory.OfRole(name),
    };

    /// <summary>Removes a role, if it exists, and revokes it from all users.</summary>
    public AuthTables RemoveRole(string name)
    {
        if (!Roles.TryGetValue(name, out Role? role))
            return this;
        AuthTables tables = HoldersOf(name).Aggregate(this, (rest, user) => rest.RevokeRole(user, name));
        tables = tables.RemovePermissions(role.Index.Entries());
        return tables with
        {
            Roles = tables.Roles.Remove(name),
            MemoryBytes = tables.MemoryBytes - AuthMemory.OfRole(name),
        };
    }

    /// <summary>Adds a permission to an existing role, after its others with the same start key.</summary>
    public AuthTables AddPermission(string role, Permission permission) =>
        Add(new PermissionEntry(Roles[role].Name, NextOrder, permission)) with { NextOrder = NextOrder + 1 };

    /// <summary>Replaces a permission with one that has the same start key.</summary>
    public AuthTables ReplacePermission(PermissionEntry old, Permission permission) =>
        RemovePermissions([old]).Add(new PermissionEntry(old.Role, old.Order, permission));

    public AuthTables RemovePermissions(IEnumerable<PermissionEntry> entries) => entries.Aggregate(
        this, static (tables, entry) => tables.With(
            entry.Role, tables.Roles[entry.Role].Index.Remove(entry), tables.Permissions.Remove(entry),
            -AuthMemory.OfPermission(entry.Permission)));

    /// <summary>Lists the permissions that a role has for exactly a range.</summary>
    public IEnumerable<PermissionEntry> EntriesFor(
        string role, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> rangeEnd) =>
        Permissions.Entries(new PermissionEntry(role, long.MinValue, new Permission(default, key, rangeEnd)))
            .TakeWhile(entry => entry.Role == role && entry.Permission.IsFor(key.Span, rangeEnd.Span));

    private ImmutableSortedSet<string> HoldersOf(string role) => Holders.GetValueOrDefault(role) ?? Utf8Order.NoNames;

    private AuthTables Add(PermissionEntry entry) => With(
        entry.Role, Roles[entry.Role].Index.Add(entry), Permissions.Add(entry),
        AuthMemory.OfPermission(entry.Permission));

    private AuthTables With(string role, PermissionIndex own, PermissionIndex all, long addedBytes) => this with
    {
        Roles = Roles.SetItem(role, new Role(role, own)),
        Permissions = all,
        // If any permission is void, the first one is, because the empty key sorts first.
        VoidRoles = own.Entries().FirstOrDefault() is { IsVoid: true } ? VoidRoles.Add(role) : VoidRoles.Remove(role),
        MemoryBytes = MemoryBytes + addedBytes,
    };
}
