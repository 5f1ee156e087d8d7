namespace EtcdNet.Memory;

/// <summary>
/// The part of the budget for connections, open calls and watchers. A new connection may be a health check, so it is
/// never refused. Pinned connections keep their place and leave some room, in which the others take turns.
/// </summary>
internal sealed class SessionShare(MemoryBudget budget)
{
    // The time that a new connection has for its handshake, its login and a first call.
    private static readonly TimeSpan s_grace = TimeSpan.FromSeconds(2);

    private readonly List<(MemoryAccount Account, TaskCompletionSource Admitted)> _waiting = [];
    private long _used;

    // The memory of the connections that are not pinned, excluding their calls.
    private long _unpinned;

    // The memory of the other connections and of their watchers.
    private long _pinned;
    private volatile bool _hasRejectedUser;

    public long Used => Volatile.Read(ref _used);

    // Connections leave room for their calls.
    private long ConnectionLimit => MemoryShares.Sessions.Connections.Of(budget.SessionBytes);

    // Watchers stay when the share shrinks, so their excess must not count against calls.
    private long PinnedExcess => Math.Max(0, Volatile.Read(ref _pinned) - ConnectionLimit);

    private long NewcomerBytes => MemoryShares.Sessions.Newcomers.Of(budget.SessionBytes);

    private long ClosingBytes =>
        budget.Accounts.Where(static account => account.IsClosing).Sum(static account => account.SessionBytes);

    public void Add(long bytes) => Interlocked.Add(ref _used, bytes);

    public void AddPinned(long bytes) => Interlocked.Add(ref _pinned, bytes);

    /// <summary>
    /// Returns whether an account may keep a session that it has just added. Its limit is a multiple of the free space,
    /// so large accounts are rejected while small ones still have room.
    /// </summary>
    public bool Permits(MemoryAccount account, bool isWatch)
    {
        bool isTrusted = account.IsTrusted;
        long held = account.SessionBytes - account.ConnectionBytes - (isWatch ? 0 : account.WatcherBytes);
        long free = budget.SessionBytes - Used + (isWatch ? 0 : PinnedExcess);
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

    public bool TryPin(MemoryAccount account)
    {
        lock (budget.Gate)
        {
            if (account is { Pins: 0, Node.List: not null })
            {
                if (Used - _unpinned + account.ConnectionBytes > ConnectionLimit)
                    return false;
                _unpinned -= account.ConnectionBytes;
                AddPinned(account.ConnectionBytes);
            }
            account.Pins++;
            return true;
        }
    }

    public void Unpin(MemoryAccount account)
    {
        lock (budget.Gate)
        {
            if (--account.Pins > 0 || account.Node.List is null)
                return;
            _unpinned += account.ConnectionBytes;
            AddPinned(-account.ConnectionBytes);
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
            if (account.Pins == 0)
                _unpinned -= account.ConnectionBytes;
            else
                AddPinned(-account.ConnectionBytes);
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
        long excess = Used - PinnedExcess - ConnectionLimit;
        if (_waiting is [var (next, _), ..])
            excess = Math.Min(excess, _unpinned - NewcomerBytes) + next.ConnectionBytes;
        // Free more than one connection needs, because others are probably in the listener's backlog.
        Close(Expendable(), excess + MemoryShares.Sessions.FreedAhead.Of(budget.SessionBytes));
    }

    /// <summary>Closes connections of any kind until the rest fit in a size. Requires the budget's lock.</summary>
    public void Reclaim(long bytes)
    {
        if (Used - bytes - MemoryShares.Sessions.Newcomers.Of(bytes) is > 0 and var excess)
            Close([.. budget.Accounts.Where(static account => !account.IsClosing)], excess);
    }

    /// <summary>
    /// Frees bytes: unauthenticated before authenticated, idle before active before pinned, and new before old.
    /// </summary>
    private void Close(List<MemoryAccount> oldestFirst, long bytes)
    {
        bytes -= ClosingBytes;
        oldestFirst.Reverse();
        foreach (MemoryAccount account in
            oldestFirst.OrderBy(static one => (one.IsTrusted, one.Pins > 0, one.HasSessions)))
        {
            if (bytes <= 0)
                break;
            bytes -= account.SessionBytes;
            account.Close();
        }
    }

    /// <summary>
    /// Returns the connections that may be closed for a new one. Pinned ones of users stay. So do the oldest other
    /// active users, as long as they leave room for new connections.
    /// </summary>
    private List<MemoryAccount> Expendable()
    {
        List<MemoryAccount> candidates = [];
        ILookup<bool, MemoryAccount> byPinned = budget.Accounts.Where(static account => !account.IsClosing)
            .ToLookup(static account => account is { IsTrusted: true, Pins: > 0 });
        long kept = byPinned[true].Sum(static account => account.SessionBytes);
        long newAnonymous = 0, usersMax = MemoryShares.Sessions.OldestUsers.Of(budget.SessionBytes);
        foreach (MemoryAccount account in byPinned[false])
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
            && (Used + account.ConnectionBytes <= ConnectionLimit || _unpinned == 0
                || _unpinned + account.ConnectionBytes <= NewcomerBytes))
        {
            _waiting.RemoveAt(0);
            Add(account.ConnectionBytes);
            _unpinned += account.ConnectionBytes;
            account.AdmittedAt = budget.Time.GetTimestamp();
            budget.Accounts.AddLast(account.Node);
            admitted.SetResult();
        }
    }
}
