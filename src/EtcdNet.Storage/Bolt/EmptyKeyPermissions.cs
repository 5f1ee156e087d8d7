using EtcdNet.Protocol.Authpb;
using EtcdNet.Protocol.Etcdnetpb;
using AuthStore = EtcdNet.StateMachine.Auth.AuthStore;

namespace EtcdNet.Storage.Bolt;

/// <summary>
/// Handles ranges with an empty start key in the state of an etcd member. etcd logs the writes that it denies, and
/// with such a permission an EtcdNet member would apply them (see <c>AuthView.ForEntries</c>).
/// </summary>
public static class EmptyKeyPermissions
{
    /// <summary>Removes the permissions, which is safe only if no other member has the same state.</summary>
    /// <returns>The names of the changed roles.</returns>
    public static string[] Remove(AuthState auth)
    {
        Role[] roles = [.. RolesOf(auth)];
        foreach (Role role in roles)
        {
            foreach (Permission permission in role.KeyPermission.Where(Matches).ToArray())
                role.KeyPermission.Remove(permission);
        }
        return [.. roles.Select(static role => role.Name.ToStringUtf8())];
    }

    /// <summary>Returns why a member cannot share this state with etcd members, or null if it can.</summary>
    public static string? FindProblem(AuthState auth) => RolesOf(auth).FirstOrDefault() is { } role
        ? $"role \"{role.Name.ToStringUtf8()}\" has a permission with an empty key, for which EtcdNet and etcd members "
            + "would apply different writes. Delete the role, create it again without that permission, which allows "
            + "nothing, and grant it to its users"
        : null;

    private static IEnumerable<Role> RolesOf(AuthState auth) => auth.Roles.Where(
        static role => role.Name.ToStringUtf8() != AuthStore.RootName && role.KeyPermission.Any(Matches));

    private static bool Matches(Permission permission) => permission.Key.IsEmpty && !permission.RangeEnd.IsEmpty;
}
