namespace EtcdNet.Memory;

/// <summary>
/// Takes data back from clients by closing their connections. Only bytes that wait for a client count against it, not
/// those that wait for a disk, a quorum or the budget. Requires the budget's lock.
/// </summary>
internal static class SlowClients
{
    // Ticks are counted instead of time, so that a paused or starved process does not blame its clients.
    public const int StalledTicksMax = 20;

    /// <summary>Closes the connections that transfer less than a quarter of what they hold in 20 ticks.</summary>
    /// <param name="accounts">The accounts to examine.</param>
    /// <param name="spared">Those that stay open in any case.</param>
    public static void CloseStalled(IEnumerable<MemoryAccount> accounts, HashSet<MemoryAccount> spared)
    {
        foreach (MemoryAccount account in accounts)
        {
            (long target, int ticks) = account.Progress;
            long held = HeldBy(account);
            if (held < MemoryAccount.StepBytes)
                account.Progress = default;
            else if (account.Transferred >= target)
                account.Progress = (account.Transferred + (held / 4), 0);
            else if (ticks < StalledTicksMax)
                account.Progress = (target, ticks + 1);
            else if (!account.IsClosing && !spared.Contains(account))
                account.Close();
        }
    }

    /// <summary>Frees a number of bytes, starting with unauthenticated clients and with the largest holders.</summary>
    /// <returns>False if the memory is held elsewhere, so that closing connections would not help.</returns>
    public static bool CloseLargest(IEnumerable<MemoryAccount> accounts, long bytes)
    {
        List<MemoryAccount> holders = [.. accounts.Where(static one => HeldBy(one) >= MemoryAccount.StepBytes)];
        if (holders.Sum(HeldBy) < bytes / 2)
            return false;
        foreach (MemoryAccount account in holders
            .OrderBy(static account => account.IsClosing ? 0L : account.IsTrusted ? 2 : 1).ThenByDescending(HeldBy))
        {
            if (bytes <= 0)
                break;
            bytes -= HeldBy(account);
            if (!account.IsClosing)
                account.Close();
        }
        return true;
    }

    private static long HeldBy(MemoryAccount account) =>
        account.Buffered + account.Shared + account.PacedBytes - account.WaitingBytes;
}
