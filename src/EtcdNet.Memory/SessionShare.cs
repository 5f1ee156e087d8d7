namespace EtcdNet.Memory;

/// <summary>
/// The part of the budget for connections, open calls and watchers. A new connection may be a health check, so it is
/// never refused. Connections with watchers keep their place and leave some room, in which the others take turns.
/// </summary>
internal sealed class SessionShare(MemoryBudget budget)
{
    // The time that a new connection has for its handshake, its login and a first call.
    private static readonly TimeSpan s_grace = TimeSpan.FromSeconds(2);

    private readonly List<(MemoryAccount Account, TaskCompletionSource Admitted)> _waiting = [];
    private long _used;

    // The memory of the connections without watchers, excluding their calls.
    private long _unwatched;

    // The memory of the other connections and of their watchers.
    private long _watching;
    private volatile bool _hasRejectedUser;

    public long Used => Volatile.Read(ref _used);

    // Connections leave room for their calls.
    private long ConnectionLimit => MemoryShares.Sessions.Connections.Of(budget.SessionBytes);

    // Watchers stay when the share shrinks, so their excess must not count against calls.
    private long WatchingExcess => Math.Max(0, Volatile.Read(ref _watching) - ConnectionLimit);

    private long NewcomerBytes => MemoryShares.Sessions.Newcomers.Of(budget.SessionBytes);

    private long ClosingBytes =>
        budget.Accounts.Where(static account => account.IsClosing).Sum(static account => account.SessionBytes);

    public void Add(long bytes) => Interlocked.Add(ref _used, bytes);

    public void AddWatching(long bytes) => Interlocked.Add(ref _watching, bytes);

    /// <summary>
    /// Returns whether an account may keep a session that it has just added. Its limit is a multiple of the free space,
    /// so large accounts are rejected while small ones still have room.
    /// </summary>
    public bool Permits(MemoryAccount account, bool isWatch)
    {
        bool isTrusted = account.IsTrusted;
        long held = account.SessionBytes - account.ConnectionBytes - (isWatch ? 0 : account.WatcherBytes);
        long free = budget.SessionBytes - Used + (isWatch ? 0 : WatchingExcess);
        if (held <= free * (isTrusted ? 4 : 1))
            return true;
        budget.Report(Shortage.Rejected);
        if (isTrusted && !_hasRejectedUser)
        {
            _hasRejectedUser = true;
            lock (budget.Gate)
                budget.ScheduleTick();
        }
        return false;
    }

    public bool TryBeginWatching(MemoryAccount account)
    {
        lock (budget.Gate)
        {
            if (account is { WatchStreams: 0, Node.List: not null })
            {
                if (Used - _unwatched + account.ConnectionBytes > ConnectionLimit)
                {
                    budget.Report(Shortage.Rejected);
                    return false;
                }
                _unwatched -= account.ConnectionBytes;
                AddWatching(account.ConnectionBytes);
            }
            account.WatchStreams++;
            return true;
        }
    }

    public void EndWatching(MemoryAccount account)
    {
        lock (budget.Gate)
        {
            if (--account.WatchStreams > 0 || account.Node.List is null)
                return;
            _unwatched += account.ConnectionBytes;
            AddWatching(-account.ConnectionBytes);
        }
    }

    public Task AdmitAsync(MemoryAccount account)
    {
        var admitted = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (budget.Gate)
        {
            _waiting.Add((account, admitted));
            AdmitWaiting();
            if (_waiting.Count > 0)
            {
                budget.Report(Shortage.Waited);
                budget.ScheduleTick();
            }
        }
        return admitted.Task;
    }

    public void Remove(MemoryAccount account)
    {
        lock (budget.Gate)
        {
            if (account.Node.List is null)
            {
                _waiting.RemoveAll(waiter => waiter.Account == account);
                return;
            }
            budget.Accounts.Remove(account.Node);
            Add(-account.ConnectionBytes);
            if (account.WatchStreams == 0)
                _unwatched -= account.ConnectionBytes;
            else
                AddWatching(-account.ConnectionBytes);
            AdmitWaiting();
        }
    }

    /// <summary>Closes connections if a new one waits or a user was rejected. Requires the budget's lock.</summary>
    public void Tick()
    {
        AdmitWaiting();
        if (_waiting.Count > 0)
            budget.ScheduleTick();
        else if (!_hasRejectedUser)
            return;
        _hasRejectedUser = false;
        long excess = Used - WatchingExcess - ConnectionLimit;
        if (_waiting is [var (next, _), ..])
            excess = Math.Min(excess, _unwatched - NewcomerBytes) + next.ConnectionBytes;
        // Free more than one connection needs, because others are probably in the listener's backlog.
        Close(Expendable(), excess + MemoryShares.Sessions.FreedAhead.Of(budget.SessionBytes));
    }

    /// <summary>Closes connections of any kind until the rest fit in a size. Requires the budget's lock.</summary>
    public void Reclaim(long bytes)
    {
        if (Used - bytes - MemoryShares.Sessions.Newcomers.Of(bytes) is > 0 and var excess)
            Close([.. budget.Accounts.Where(static account => !account.IsClosing)], excess);
    }

    /// <summary>Frees bytes: unauthenticated before authenticated, idle before active, and new before old.</summary>
    private void Close(List<MemoryAccount> oldestFirst, long bytes)
    {
        bytes -= ClosingBytes;
        oldestFirst.Reverse();
        foreach (MemoryAccount account in oldestFirst.OrderBy(static one => (one.IsTrusted, one.HasSessions)))
        {
            if (bytes <= 0)
                break;
            bytes -= account.SessionBytes;
            account.Close();
        }
    }

    /// <summary>
    /// Returns the connections that may be closed for a new one. Users with watchers stay. So do the oldest other
    /// active users, as long as they leave room for new connections.
    /// </summary>
    private List<MemoryAccount> Expendable()
    {
        List<MemoryAccount> candidates = [];
        ILookup<bool, MemoryAccount> byWatching = budget.Accounts.Where(static account => !account.IsClosing)
            .ToLookup(static account => account is { IsTrusted: true, WatchStreams: > 0 });
        long kept = byWatching[true].Sum(static account => account.SessionBytes);
        long newAnonymous = 0, usersMax = MemoryShares.Sessions.OldestUsers.Of(budget.SessionBytes);
        foreach (MemoryAccount account in byWatching[false])
        {
            if (account is { IsTrusted: true, HasSessions: true } && (_waiting.Count == 0
                || kept + account.SessionBytes <= (kept == 0 ? ConnectionLimit : usersMax)))
                kept += account.SessionBytes;
            else if (budget.Time.GetElapsedTime(account.AdmittedAt) >= s_grace)
                candidates.Add(account);
            else if (!account.IsTrusted)
                newAnonymous += account.SessionBytes;
        }
        // Unauthenticated connections replace each other once they have some room.
        if (newAnonymous >= NewcomerBytes)
            candidates.RemoveAll(static account => account.IsTrusted);
        return candidates;
    }

    private void AdmitWaiting()
    {
        while (_waiting is [var (account, admitted), ..]
            && (Used + account.ConnectionBytes <= ConnectionLimit || _unwatched == 0
                || _unwatched + account.ConnectionBytes <= NewcomerBytes))
        {
            _waiting.RemoveAt(0);
            Add(account.ConnectionBytes);
            _unwatched += account.ConnectionBytes;
            account.AdmittedAt = budget.Time.GetTimestamp();
            budget.Accounts.AddLast(account.Node);
            admitted.SetResult();
        }
    }
}
