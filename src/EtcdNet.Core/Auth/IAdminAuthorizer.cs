using EtcdNet.Core.Calls;
using EtcdNet.StateMachine.Auth;

namespace EtcdNet.Core.Auth;

/// <summary>Authorizes administrative operations that are not RPCs.</summary>
public interface IAdminAuthorizer
{
    /// <summary>Whether authentication is enabled.</summary>
    bool IsAuthEnabled { get; }

    /// <summary>Requires a user with the root role if authentication is enabled, and returns the caller.</summary>
    /// <exception cref="StateMachine.Errors.EtcdException">
    /// UserEmpty, InvalidAuthToken, UserNotFound, PermissionDenied.
    /// </exception>
    ValueTask<Caller> RequireAdminAsync(CallContext call);
}
