using EtcdNet.Core.Auth;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Watch;

/// <summary>
/// Rechecks a watcher's permission after users, roles or permissions change. etcd checks only at creation.
/// </summary>
internal static class WatchAuthorization
{
    /// <summary>Returns the error with which to cancel a watcher, or null if it may continue.</summary>
    /// <param name="then">The auth state at the last check.</param>
    /// <param name="now">The current auth state.</param>
    /// <param name="user">The watcher's user; empty if it is anonymous.</param>
    /// <param name="range">The watched keys.</param>
    public static EtcdException? Refusal(AuthView then, AuthView now, string user, WatchRange range)
    {
        if (!now.Enabled)
            return null;
        // Authentication was just enabled, so the watcher has no authenticated user or valid token.
        if (!then.Enabled)
            return EtcdError.UserEmpty.ToException();
        if (now.UserOf(user) is not { } account || then.UserOf(user) is not { } known || !account.PasswordHash.Span.SequenceEqual(known.PasswordHash.Span))
            return EtcdError.PermissionDenied.ToException();
        try
        {
            now.CheckRead(new Caller(user, now.Revision), range.Key.Span, range.RangeEnd.Span);
            return null;
        }
        catch (EtcdException refused)
        {
            return refused;
        }
    }
}
