namespace EtcdNet.StateMachine.Auth;

/// <summary>
/// Receives the auth changes that affect tokens. It is called on the applier thread, before the change becomes visible.
/// </summary>
public interface IAuthObserver
{
    /// <summary>
    /// Called when a user has authenticated. From now on, the token identifies the user on every member.
    /// </summary>
    void OnAuthenticated(ulong index, string user, string token);

    /// <summary>Called when a user is deleted or its password changes, which invalidates its tokens.</summary>
    void OnUserInvalidated(string user);

    /// <summary>
    /// Called when authentication is disabled or the state is replaced, which invalidates all tokens.
    /// </summary>
    void OnAllInvalidated();
}
