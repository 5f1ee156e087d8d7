using EtcdNet.Runtime;

namespace EtcdNet.Operations.Backups;

/// <summary>
/// Limits the number or the age of backups. The newest backup is always kept. So is a backup with a higher revision
/// than every later one: revisions never decrease, so the cluster was bootstrapped again after it, and it may be the
/// only copy of the earlier cluster's data.
/// </summary>
/// <param name="Count">The maximum number, or 0 for no limit.</param>
/// <param name="Age">The maximum age, or zero for no limit.</param>
public readonly record struct BackupRetention(int Count, TimeSpan Age)
{
    /// <summary>The backups that may be deleted, newest first.</summary>
    /// <param name="backups">All backups of one member, in any order.</param>
    /// <param name="now">The current time.</param>
    /// <param name="isVerified">Only a verified backup can replace an older one.</param>
    /// <param name="pending">How many backups that wait for space count toward the limits.</param>
    /// <param name="interval">
    /// The time between backups, if known. The clock may have jumped ahead, so <see cref="Age"/> keeps at least as many
    /// backups as are saved in that time. Only the oldest of them is deleted for a pending backup.
    /// </param>
    public IReadOnlyList<BackupName> Surplus(
        IEnumerable<BackupName> backups, DateTimeOffset now, Func<BackupName, bool> isVerified, int pending = 0,
        TimeSpan? interval = null)
    {
        var surplus = new List<BackupName>();
        BackupName? oldestSpared = null;
        long highest = -1, countMin = Age.Ticks / interval?.Ticks ?? 0;
        int newer = pending;
        foreach (BackupName backup in backups.OrderByDescending(static backup => backup.Sequence))
        {
            bool isOld = Age > TimeSpan.Zero && WallClock.Between(backup.Time, now) > Age;
            bool isExpired = (Count > 0 && newer >= Count) || (isOld && newer >= countMin);
            if (isExpired && backup.Revision <= highest)
                surplus.Add(backup);
            else if (isOld && backup.Revision <= highest)
                oldestSpared = backup;
            if (isVerified(backup))
                (highest, newer) = (Math.Max(highest, backup.Revision), newer + 1);
            // When space is needed for a pending backup, an unverified file counts too: it takes as much space as an
            // intact one.
            else if (pending > 0)
                newer++;
        }
        return surplus.Count == 0 && pending > 0 && oldestSpared is not null ? [oldestSpared] : surplus;
    }
}
