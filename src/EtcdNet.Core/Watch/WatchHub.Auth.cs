using EtcdNet.StateMachine.Auth;

namespace EtcdNet.Core.Watch;

// Cancels the watchers that lose their permission.
public sealed partial class WatchHub
{
    private AuthStore? _auth;
    private AuthView _lastCheckedAuth = AuthView.Initial;

    /// <summary>
    /// Subscribes to auth changes, to cancel watchers that lose their permission. Call it before any entry is applied.
    /// </summary>
    public void SubscribeToAuthChanges(AuthStore auth)
    {
        (_auth, _lastCheckedAuth) = (auth, auth.View);
        auth.Changed = OnAuthChanged;
    }

    /// <summary>
    /// Cancels watchers that lost their permission. They still receive earlier writes, which were already reported to
    /// the hub, but no later ones. This blocks the applier on the hub's lock, which is acceptable because auth changes
    /// are rare.
    /// </summary>
    private void OnAuthChanged()
    {
        lock (_gate)
            RecheckAuthUnderLock();
    }

    private void RecheckAuthUnderLock()
    {
        if (_auth?.View is not { } now || ReferenceEquals(now, _lastCheckedAuth))
            return;
        DeliverUnderLock();
        foreach (WatchStream stream in _streams)
        {
            if (now.Enabled && stream.User is { } user && !now.IsSameFor(user, _lastCheckedAuth))
                CancelUnauthorizedUnderLock(stream, user, now);
        }
        _lastCheckedAuth = now;
    }

    private void CancelUnauthorizedUnderLock(WatchStream stream, string user, AuthView now)
    {
        foreach (HubWatcher watcher in stream.Watchers.Values.ToArray())
        {
            if (WatchAuthorization.Refusal(_lastCheckedAuth, now, user, watcher.Range) is not { } refusal)
                continue;
            EndUnderLock(watcher);
            stream.Enqueue(stream.Refused!(watcher.Id, _revision, refusal));
        }
    }
}
