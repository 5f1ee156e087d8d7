using EtcdNet.StateMachine.Errors;

namespace EtcdNet.StateMachine.Auth;

/// <summary>
/// An immutable snapshot of the auth state at one auth revision. All checks for one authorization decision must use the
/// same view. Every check passes while authentication is disabled.
/// </summary>
public sealed class AuthView
{
    private EmptyRanges? _emptyRanges;

    internal AuthView(bool enabled, ulong revision, AuthTables tables) =>
        (Enabled, Revision, Tables) = (enabled, revision, tables);

    /// <summary>The empty state, with no users or roles. As in etcd, its revision is 1.</summary>
    public static AuthView Initial { get; } = new(false, 1, new AuthTables());

    /// <summary>True if authentication is enabled.</summary>
    public bool Enabled { get; }

    /// <summary>
    /// The auth revision. It increases when users, roles or permissions change, and when authentication is disabled.
    /// </summary>
    public ulong Revision { get; }

    /// <summary>The estimated peak memory of the users and roles.</summary>
    public long MemoryBytes => Tables.MemoryBytes;

    internal AuthTables Tables { get; }

    /// <summary>
    /// The view that authorizes log entries. In it, void permissions (see <see cref="HasVoidPermissions"/>) do allow
    /// access, because an entry must have the same result in every release. Proposers deny such writes beforehand.
    /// </summary>
    internal AuthView ForEntries => field ??= new(Enabled, Revision, Tables) { KeepsVoid = true };

    private bool KeepsVoid { get; init; }

    /// <summary>All users, sorted by the UTF-8 bytes of their names.</summary>
    public IEnumerable<User> Users => Tables.Users.Values.OrderBy(static user => user.Name, Utf8Order.Instance);

    /// <summary>All roles, sorted by the UTF-8 bytes of their names.</summary>
    public IEnumerable<Role> Roles => Tables.Roles.Values.OrderBy(static role => role.Name, Utf8Order.Instance);

    /// <summary>Returns the user with the given name, or null.</summary>
    public User? UserOf(string name) => Tables.Users.TryGetValue(name, out User? user) ? user : null;

    /// <summary>Returns the role with the given name, or null.</summary>
    public Role? RoleOf(string name) => Tables.Roles.GetValueOrDefault(name);

    /// <summary>
    /// Returns true if a user and its roles are identical in both views, so earlier authorizations remain valid.
    /// </summary>
    public bool IsSameFor(string name, AuthView other) =>
        Enabled == other.Enabled && UserOf(name) is { } user && ReferenceEquals(user, other.UserOf(name))
        && (ReferenceEquals(Tables.Roles, other.Tables.Roles)
            || user.Roles.All(role => ReferenceEquals(RoleOf(role), other.RoleOf(role))));

    /// <summary>
    /// Returns true if a user without the root role has permissions that allow nothing although they cover keys: one
    /// with an empty start key, as in etcd, or those of a role with U+FFFD in its name, which may stand for several.
    /// </summary>
    public bool HasVoidPermissions(string name) =>
        !Tables.VoidRoles.IsEmpty && UserOf(name) is { IsRoot: false } user && user.Roles.Overlaps(Tables.VoidRoles);

    /// <summary>Applies <see cref="Permission.LeavesWiderAccess"/> to the permissions of a role.</summary>
    public bool LeavesWiderAccess(string role, Permission granted)
    {
        PermissionEntry? replaced = RoleOf(role)?.ReplacedBy(granted);
        return granted.Type != PermissionType.ReadWrite && Tables.EntriesFor(role, granted.Key, granted.RangeEnd)
            .Any(entry => entry != replaced && granted.IsWidenedBy(entry.Permission));
    }

    /// <summary>True when the caller may administer the cluster, or authentication is off.</summary>
    public bool IsAdmin(Caller caller) => !Enabled || UserOf(caller.Name) is { IsRoot: true };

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
        User user = UserOf(caller.Name) ?? throw EtcdError.UserNotFound.ToException();
        if (!user.IsRoot)
            throw EtcdError.PermissionDenied.ToException();
    }

    /// <summary>
    /// Requires read permission for every key in a range. See <see cref="Permission"/> for the range format.
    /// </summary>
    /// <exception cref="EtcdException">UserEmpty, AuthOldRevision, PermissionDenied.</exception>
    public void CheckRead(Caller caller, ReadOnlySpan<byte> key, ReadOnlySpan<byte> rangeEnd)
    {
        if (Enabled && !Allows(UserOf(caller), PermissionType.Read, key, rangeEnd))
            throw EtcdError.PermissionDenied.ToException();
    }

    /// <summary>Requires write permission for every key in a range.</summary>
    /// <exception cref="EtcdException">UserEmpty, AuthOldRevision, PermissionDenied.</exception>
    public void CheckWrite(Caller caller, ReadOnlySpan<byte> key, ReadOnlySpan<byte> rangeEnd)
    {
        if (Enabled && !Allows(UserOf(caller), PermissionType.Write, key, rangeEnd))
            throw EtcdError.PermissionDenied.ToException();
    }

    /// <summary>Returns the sorted intervals of keys that a caller may read. A null end means no upper bound.</summary>
    /// <exception cref="EtcdException">UserEmpty, AuthOldRevision, PermissionDenied.</exception>
    internal List<(byte[] Begin, byte[]? End)> ReadableBy(Caller caller) =>
        Enabled && UserOf(caller) is { IsRoot: false } user
            ? new UserPermissions(Tables, user, KeepsVoid).MergeReadable()
            : [([], null)];

    private User UserOf(Caller caller)
    {
        if (caller.Revision == 0)
            throw EtcdError.UserEmpty.ToException();
        if (caller.Revision < Revision)
            throw EtcdError.AuthOldRevision.ToException();
        return UserOf(caller.Name) ?? throw EtcdError.PermissionDenied.ToException();
    }

    private bool Allows(User user, PermissionType access, ReadOnlySpan<byte> key, ReadOnlySpan<byte> rangeEnd)
    {
        if (user.IsRoot)
            return true;
        var permissions = new UserPermissions(Tables, user, KeepsVoid);
        if (!permissions.Covers(access, key, rangeEnd))
            return false;
        bool isEmpty = !rangeEnd.IsEmpty && !Permission.IsOpenEnd(rangeEnd) && rangeEnd.SequenceCompareTo(key) <= 0;
        return !isEmpty || LazyInitializer.EnsureInitialized(ref _emptyRanges, static () => new EmptyRanges())
            .Allows(user, permissions, access, key, rangeEnd);
    }
}
