using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Errors;
using Serilog;

namespace EtcdNet.Core.Auth;

/// <summary>
/// Keeps names that are not exact out of the log. Members apply invalid UTF-8 in an entry as U+FFFD, so a stored name
/// with that character may stand for several names. Such a user or role can only be read and removed.
/// </summary>
internal static class AuthNames
{
    /// <summary>Checks the user and role names of a request before it is proposed.</summary>
    /// <exception cref="EtcdException">InvalidArgument.</exception>
    public static void Check(InternalRaftRequest request)
    {
        string?[] added =
        [
            request.AuthUserAdd?.Name, request.AuthUserChangePassword?.Name, request.AuthUserGrantRole?.User,
            request.AuthUserGrantRole?.Role, request.AuthRoleAdd?.Name, request.AuthRoleGrantPermission?.Name,
        ];
        string?[] readOrRemoved =
        [
            request.AuthUserGet?.Name, request.AuthUserDelete?.Name, request.AuthUserRevokeRole?.Name,
            request.AuthUserRevokeRole?.Role, request.AuthRoleGet?.Role, request.AuthRoleDelete?.Role,
            request.AuthRoleRevokePermission?.Role,
        ];
        if (!added.OfType<string>().All(RawText.IsExact) || !readOrRemoved.OfType<string>().All(RawText.IsUtf8))
        {
            throw new EtcdException(
                GrpcStatus.InvalidArgument,
                "etcdserver: user and role names must be UTF-8 without the replacement character U+FFFD");
        }
    }

    /// <summary>Logs the users and roles that allow nothing because of their names.</summary>
    public static void WarnOfUnusable(AuthView auth, ILogger log)
    {
        var names = auth.Users.Select(static user => user.Name).Concat(auth.Roles.Select(static role => role.Name));
        foreach (string name in names.Where(static name => !RawText.IsExact(name)))
        {
            log.ForContext(typeof(AuthNames)).Warning(
                "a user or role with U+FFFD in its name allows nothing; replace {Name} with another name", name);
        }
    }
}
