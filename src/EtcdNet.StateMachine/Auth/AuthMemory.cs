using System.Text;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.StateMachine.Auth;

/// <summary>
/// Estimates the peak memory of users and roles. The figures include a second state, which a snapshot from the leader
/// needs, and the messages and bytes of checkpoints.
/// </summary>
public static class AuthMemory
{
    // Per stored byte: UTF-16 text in two states (4), a message (1), three earlier checkpoints, a new one and its
    // manifest (5), and a received snapshot with its message (2).
    private const int Copies = 12;

    private const int UserBytes = 800;
    private const int RoleBytes = 800;
    private const int GrantBytes = 300;
    private const int PermissionBytes = 1000;

    // The items of a response are shared, so each needs only its place in a growing list, and its framing.
    private const int ListItemBytes = 24;

    /// <summary>
    /// Returns the most that a request adds to <see cref="AuthView.MemoryBytes"/>, or 0 if it adds nothing.
    /// </summary>
    public static long GrowthOf(InternalRaftRequest request, AuthView auth) => request switch
    {
        { AuthUserAdd: { } add } when auth.UserOf(add.Name) is null => OfUser(add.Name, LengthOf(add.HashedPassword)),
        { AuthUserChangePassword: { } change } => OfBytes(
            Math.Max(0, LengthOf(change.HashedPassword) - (auth.UserOf(change.Name)?.PasswordHash.Length ?? 0))),
        { AuthUserGrantRole: { } grant } when auth.UserOf(grant.User)?.Roles.Contains(grant.Role) != true =>
            OfGrant(grant.Role),
        { AuthRoleAdd: { } add } when auth.RoleOf(add.Name) is null => OfRole(add.Name),
        { AuthRoleGrantPermission: { Perm: { } permission } grant }
            when auth.RoleOf(grant.Name)?.ReplacedBy(AuthCodec.Read(permission)) is null =>
            OfPermission(AuthCodec.Read(permission)),
        _ => 0,
    };

    /// <summary>Estimates the size of the response to a request that lists names or permissions; otherwise 0.</summary>
    public static long ResponseBytesOf(InternalRaftRequest request, AuthView auth) => request switch
    {
        { AuthUserList: not null } => OfList(auth.Tables.Users.Keys),
        { AuthRoleList: not null } => OfList(auth.Tables.Roles.Keys),
        { AuthUserGet: { } get } when auth.UserOf(get.Name) is { } user => OfList(user.Roles),
        { AuthRoleGet: { } get } when auth.RoleOf(get.Role) is { } role =>
            role.Index.Entries().Sum(static entry => (long)ListItemBytes + entry.Message.CalculateSize()),
        _ => 0,
    };

    internal static long OfBytes(long stored) => Copies * stored;

    internal static long OfUser(string name, int hashLength) => UserBytes + OfText(name) + OfBytes(hashLength);

    internal static long OfRole(string name) => RoleBytes + OfText(name);

    internal static long OfGrant(string role) => GrantBytes + OfText(role);

    internal static long OfPermission(Permission permission) =>
        PermissionBytes + OfBytes(permission.Key.Length + permission.RangeEnd.Length);

    private static long OfList(IEnumerable<string> names) =>
        names.Sum(static name => (long)ListItemBytes + Encoding.UTF8.GetByteCount(name));

    private static long OfText(string text) => OfBytes(Encoding.UTF8.GetByteCount(text));

    private static int LengthOf(string base64) => base64.AsSpan().TrimEnd('=').Length * 3 / 4;
}
