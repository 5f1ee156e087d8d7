using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Auth;

/// <summary>The auth state and the caller with which a read was authorized.</summary>
public readonly record struct AuthorizationResult(AuthView Auth, Caller Caller)
{
    /// <summary>Requires an authenticated user if authentication is enabled.</summary>
    /// <exception cref="EtcdException">UserEmpty.</exception>
    internal void RequireUser()
    {
        if (Auth.Enabled && Caller.IsAnonymous)
            throw EtcdError.UserEmpty.ToException();
    }
}
