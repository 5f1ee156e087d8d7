namespace EtcdNet.Memory;

/// <summary>
/// The part of the budget for connections, open calls and watchers. A new connection may be a health check, so it is
/// never refused: other connections are closed to make room.
/// </summary>
internal sealed class SessionShare(MemoryBudget budget)
{
    // The time that a new connection has for its handshake, its login and a first call.
    private static readonly TimeSpan s_grace = TimeSpan.FromSeconds(2);

    private readonly List<(MemoryAccount Account, TaskCompletionSource Admitted)> _waiting = [];
    private long _used;
    private volatile bool _hasRejectedUser;

    public long Used => Volatile.Read(ref _used);

    // Connections leave room for their calls.
    private long ConnectionLimit => MemoryShares.Sessions.Connections.Of(budget.SessionBytes);

    public void Add(long bytes) => Interlocked.Add(ref _used, bytes);

    /// <summary>
    /// Returns whether an account may keep a session that it has just added. Its limit is a multiple of the free space,
    /// so large accounts are rejected while small ones still have room.
    /// </summary>
    public bool Permits(MemoryAccount account)
    {
        bool isTrusted = account.IsTrusted;
        if (account.SessionBytes - account.ConnectionBytes <= (budget.SessionBytes - Used) * (isTrusted ? 4 : 1))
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
        // Free more than one connection needs, because others are probably in the listener's backlog.
        long excess = Used - ConnectionLimit + (_waiting.Count > 0 ? _waiting[0].Account.ConnectionBytes : 0)
            + MemoryShares.Sessions.FreedAhead.Of(budget.SessionBytes)
            - budget.Accounts.Where(static account => account.IsClosing).Sum(static account => account.SessionBytes);
        foreach (MemoryAccount account in Expendable())
        {
            if (excess <= 0)
                break;
            excess -= account.SessionBytes;
            account.Close();
        }
    }

    /// <summary>
    /// Returns the connections that may be closed: unauthenticated before authenticated, idle before active, and new
    /// before old. The oldest active users keep half of the share, so a flood cannot displace them.
    /// </summary>
    private IEnumerable<MemoryAccount> Expendable()
    {
        List<MemoryAccount> candidates = [];
        long kept = 0, newAnonymous = 0, usersMax = MemoryShares.Sessions.OldestUsers.Of(budget.SessionBytes);
        foreach (MemoryAccount account in budget.Accounts.Where(static account => !account.IsClosing))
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
        if (newAnonymous >= MemoryShares.Sessions.Newcomers.Of(budget.SessionBytes))
            candidates.RemoveAll(static account => account.IsTrusted);
        candidates.Reverse();
        return candidates.OrderBy(static account => (account.IsTrusted ? 2L : 0) + (account.HasSessions ? 1 : 0));
    }

    private void AdmitWaiting()
    {
        while (_waiting is [var (account, admitted), ..]
            && (Used + account.ConnectionBytes <= ConnectionLimit || budget.Accounts.Count == 0))
        {
            _waiting.RemoveAt(0);
            Add(account.ConnectionBytes);
            account.AdmittedAt = budget.Time.GetTimestamp();
            budget.Accounts.AddLast(account.Node);
            admitted.SetResult();
        }
    }
}
