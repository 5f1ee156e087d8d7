using System.Collections.Concurrent;
using System.Collections.Immutable;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.StateMachine.Auth;

/// <summary>
/// An immutable snapshot of the auth state at one auth revision. All checks for one authorization decision must use the
/// same view. Every check passes while authentication is disabled.
/// </summary>
public sealed class AuthView
{
    private readonly ConcurrentDictionary<string, UserPermissions> _rights = new(StringComparer.Ordinal);
    private readonly ImmutableDictionary<string, User> _users;
    private readonly ImmutableDictionary<string, Role> _roles;

    internal AuthView(bool enabled, ulong revision, ImmutableDictionary<string, User> users, ImmutableDictionary<string, Role> roles)
    {
        Enabled = enabled;
        Revision = revision;
        _users = users;
        _roles = roles;
    }

    /// <summary>The empty state, with no users or roles. As in etcd, its revision is 1.</summary>
    public static AuthView Initial { get; } = new(
        false, 1, ImmutableDictionary.Create<string, User>(StringComparer.Ordinal), ImmutableDictionary.Create<string, Role>(StringComparer.Ordinal));

    /// <summary>True if authentication is enabled.</summary>
    public bool Enabled { get; }

    /// <summary>
    /// The auth revision. It increases when users, roles or permissions change, and when authentication is disabled.
    /// </summary>
    public ulong Revision { get; }

    /// <summary>
    /// The view that authorizes log entries. In it, void permissions (see <see cref="HasVoidPermissions"/>) do allow
    /// access, because an entry must have the same result in every release. Proposers deny such writes beforehand.
    /// </summary>
    internal AuthView ForEntries => field ??= new(Enabled, Revision, _users, _roles) { KeepsVoid = true };

    private bool KeepsVoid { get; init; }

    /// <summary>All users, sorted by the UTF-8 bytes of their names.</summary>
    public IEnumerable<User> Users => _users.Values.OrderBy(static user => user.Name, Utf8Order.Instance);

    /// <summary>All roles, sorted by the UTF-8 bytes of their names.</summary>
    public IEnumerable<Role> Roles => _roles.Values.OrderBy(static role => role.Name, Utf8Order.Instance);

    /// <summary>Returns the user with the given name, or null.</summary>
    public User? UserOf(string name) => _users.GetValueOrDefault(name);

    /// <summary>Returns the role with the given name, or null.</summary>
    public Role? RoleOf(string name) => _roles.GetValueOrDefault(name);

    /// <summary>
    /// Returns true if a user and its roles are identical in both views, so earlier authorizations remain valid.
    /// </summary>
    public bool IsSameFor(string name, AuthView other) =>
        Enabled == other.Enabled && _users.TryGetValue(name, out User? user) && ReferenceEquals(user, other.UserOf(name))
        && user.Roles.All(role => ReferenceEquals(RoleOf(role), other.RoleOf(role)));

    /// <summary>
    /// Returns true if a user without the root role has permissions that allow nothing although they cover keys: one
    /// with an empty start key, as in etcd, or those of a role with U+FFFD in its name, which may stand for several.
    /// </summary>
    public bool HasVoidPermissions(string name) => PermissionsOf(name) is { HasVoid: true };

    /// <summary>True when the caller may administer the cluster, or authentication is off.</summary>
    public bool IsAdmin(Caller caller) => !Enabled || _users.GetValueOrDefault(caller.Name) is { IsRoot: true };

    /// <summary>
    /// Requires the caller to have the root role. As in etcd, the caller's auth revision is not checked.
    /// </summary>
    /// <exception cref="EtcdException">UserEmpty, UserNotFound, PermissionDenied.</exception>
    public void CheckAdmin(Caller caller)
    {
        if (!Enabled)
            return;
        if (caller.Name.Length == 0)
            throw EtcdError.UserEmpty.ToException();
        User user = _users.GetValueOrDefault(caller.Name) ?? throw EtcdError.UserNotFound.ToException();
        if (!user.IsRoot)
            throw EtcdError.PermissionDenied.ToException();
    }

    /// <summary>
    /// Requires read permission for every key in a range. See <see cref="Permission"/> for the range format.
    /// </summary>
    /// <exception cref="EtcdException">UserEmpty, AuthOldRevision, PermissionDenied.</exception>
    public void CheckRead(Caller caller, ReadOnlySpan<byte> key, ReadOnlySpan<byte> rangeEnd)
    {
        if (Enabled && !PermissionsOf(caller).MayRead(key, rangeEnd))
            throw EtcdError.PermissionDenied.ToException();
    }

    /// <summary>Requires write permission for every key in a range.</summary>
    /// <exception cref="EtcdException">UserEmpty, AuthOldRevision, PermissionDenied.</exception>
    public void CheckWrite(Caller caller, ReadOnlySpan<byte> key, ReadOnlySpan<byte> rangeEnd)
    {
        if (Enabled && !PermissionsOf(caller).MayWrite(key, rangeEnd))
            throw EtcdError.PermissionDenied.ToException();
    }

    /// <summary>Returns the sorted intervals of keys that a caller may read. A null end means no upper bound.</summary>
    /// <exception cref="EtcdException">UserEmpty, AuthOldRevision, PermissionDenied.</exception>
    internal ReadOnlySpan<(ReadOnlyMemory<byte> Begin, ReadOnlyMemory<byte>? End)> ReadableBy(Caller caller)
    {
        if (Enabled && PermissionsOf(caller) is { IsRoot: false } permissions)
            return permissions.Readable.Intervals;
        (ReadOnlyMemory<byte> Begin, ReadOnlyMemory<byte>? End)[] all = [(ReadOnlyMemory<byte>.Empty, null)];
        return all;
    }

    internal AuthView With(bool? enabled = null, ulong? revision = null, ImmutableDictionary<string, User>? users = null, ImmutableDictionary<string, Role>? roles = null) =>
        new(enabled ?? Enabled, revision ?? Revision, users ?? _users, roles ?? _roles);

    internal AuthView WithUser(User user) => With(revision: Revision + 1, users: _users.SetItem(user.Name, user));

    internal AuthView WithoutUser(string name) => With(revision: Revision + 1, users: _users.Remove(name));

    internal AuthView WithRole(Role role) => With(revision: Revision + 1, roles: _roles.SetItem(role.Name, role));

    internal AuthView WithoutRole(string name)
    {
        ImmutableDictionary<string, User> users = _users;
        foreach (User user in _users.Values)
        {
            if (user.Roles.Contains(name))
                users = users.SetItem(user.Name, user with { Roles = user.Roles.Remove(name) });
        }
        return With(revision: Revision + 1, users: users, roles: _roles.Remove(name));
    }

    private UserPermissions PermissionsOf(Caller caller)
    {
        if (caller.Revision == 0)
            throw EtcdError.UserEmpty.ToException();
        if (caller.Revision < Revision)
            throw EtcdError.AuthOldRevision.ToException();
        return PermissionsOf(caller.Name) ?? throw EtcdError.PermissionDenied.ToException();
    }

    private UserPermissions? PermissionsOf(string name)
    {
        if (_rights.TryGetValue(name, out UserPermissions? known))
            return known;
        return UserOf(name) is { } user ? _rights.GetOrAdd(name, new UserPermissions(user, _roles, KeepsVoid)) : null;
    }
}
