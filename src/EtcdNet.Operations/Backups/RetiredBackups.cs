namespace EtcdNet.Operations.Backups;

/// <summary>
/// The retention of files that their writer no longer prunes: those of other histories of the cluster, and those of
/// members that were removed or renamed. Another history keeps each member's last backup and its log, because it may be
/// the only copy of that data.
/// </summary>
/// <remarks>
/// Time is measured by the backups of the running member, so a clock that jumps ahead or a long outage expires nothing
/// until a whole retention of new backups has been saved.
/// </remarks>
internal static class RetiredBackups
{
    /// <summary>How much longer than the member's own backups such files are kept.</summary>
    public static readonly TimeSpan Grace = TimeSpan.FromDays(7);

    /// <summary>Returns the backups and log files to delete. The log files of a writer follow its backups.</summary>
    /// <param name="files">A listing of the destination.</param>
    /// <param name="newest">The backup that the running member has just verified.</param>
    /// <param name="expired">A backup of the running member that is past its retention.</param>
    /// <param name="plan">The interval, and the current members.</param>
    public static IEnumerable<object> Expired(
        IReadOnlyList<string> files, BackupName newest, BackupName expired, BackupPlan plan)
    {
        // Sequence numbers start again in each history. The grace period must also have passed since the restore, which
        // may have been long after the last file of its source.
        if (expired.Sequence <= Grace / plan.Interval || plan.ClusterMembers?.Invoke() is not { } members)
            return [];
        DateTimeOffset limit = (expired.Time < newest.Time ? expired.Time : newest.Time) - Grace;
        // Without an ID, another name may be an unrelated cluster: all single members on the default URL have the same
        // cluster ID.
        bool isHistoryKnown = newest.History != 0 || members.Count > 1;
        var expiredFiles = new List<object>();
        foreach (IGrouping<string?, string> own in files.GroupBy(file =>
            BackupName.OfFile(file) is { } backup && backup.Cluster == newest.Cluster ? backup.Writer : null))
        {
            if (own.Key is null || own.Key == newest.Writer)
                continue;
            BackupName sample = BackupName.OfFile(own.First())!;
            bool isSameHistory = sample.History == newest.History;
            if (isSameHistory && members.Any(sample.IsOf))
                continue;
            BackupName[] successor = isSameHistory && isHistoryKnown ? [newest with { Sequence = long.MaxValue }] : [];
            expiredFiles.AddRange(OfWriter(BackupOwner.Of(sample), own, successor, limit));
        }
        return expiredFiles;
    }

    /// <summary>Keeps only the last backup of a writer that is idle since a time, or its successor.</summary>
    private static IEnumerable<object> OfWriter(
        BackupOwner writer, IEnumerable<string> files, BackupName[] successor, DateTimeOffset limit)
    {
        IReadOnlyList<BackupName> backups = writer.BackupsIn(files);
        IReadOnlyList<ArchiveFileName> log = writer.SegmentsIn(files);
        if (backups.Any(backup => backup.Time >= limit) || log.Any(file => file.Time >= limit))
            return [];
        IReadOnlyList<BackupName> surplus =
            new BackupRetention(1, default).Surplus([.. backups, .. successor], limit, isVerified: static _ => true);
        BackupName[] kept = [.. backups.Except(surplus)];
        return [.. surplus.Reverse(), .. log.Where(file => !kept.Any(file.IsNeededBy))];
    }
}
