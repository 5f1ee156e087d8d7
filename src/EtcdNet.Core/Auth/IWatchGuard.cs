using EtcdNet.Core.Calls;

namespace EtcdNet.Core.Auth;

/// <summary>
/// Authorizes watchers. A watcher continues when its token expires, but is cancelled when its user loses the permission
/// (<c>WatchAuthorization</c>).
/// </summary>
public interface IWatchGuard
{
    /// <summary>Requires read permission for the entire range, including keys that do not exist yet.</summary>
    /// <exception cref="StateMachine.Errors.EtcdException">
    /// The caller is not authorized. The error becomes the watcher's cancel reason.
    /// </exception>
    ValueTask CheckAsync(CallContext context, WatchRange range);

    /// <summary>
    /// Like <see cref="CheckAsync"/>, and returns the authorization for later rechecks. Null means that the watcher is
    /// never rechecked.
    /// </summary>
    /// <exception cref="StateMachine.Errors.EtcdException">The caller is not authorized.</exception>
    async ValueTask<AuthorizationResult?> AdmitAsync(CallContext context, WatchRange range)
    {
        await CheckAsync(context, range).ConfigureAwait(false);
        return null;
    }
}
