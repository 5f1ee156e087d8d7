using EtcdNet.Runtime;
using Serilog;

namespace EtcdNet.Operations.Backups;

/// <summary>
/// Deletes backups that are past their retention, and the log files that no remaining backup needs. It deletes only
/// right after the newest backup was read successfully, and never deletes that backup or its log files.
/// </summary>
internal sealed class BackupPruner(
    BackupPlan plan,
    BackupOwner owner,
    IBackupTarget target,
    BackupCatalog catalog,
    LogArchive? archive,
    TimeProvider time,
    ILogger log)
{
    // Deletion continues after a failure, because one locked file must not block the others. It stops after this many
    // failures, because a destination that forbids all deletions may have many files.
    private const int FailuresMax = 10;

    private readonly HashSet<BackupName> _foreign = [];
    private BackupName? _lastExpired;
    private long? _madeRoomAt;

    /// <summary>Prunes after a backup was saved and verified.</summary>
    public async Task AfterSuccessAsync(BackupName saved, CancellationToken cancellation)
    {
        _madeRoomAt = null;
        await catalog.RefreshAsync(cancellation).ConfigureAwait(false);
        if (!catalog.IsVerified(saved))
            return;
        IReadOnlyList<BackupName> surplus = await FindSurplusAsync(0, cancellation).ConfigureAwait(false);
        await DeleteAsync(surplus, cancellation).ConfigureAwait(false);
        if (_lastExpired is not { } expired)
            return;
        foreach (IGrouping<string, object> files in RetiredBackups.Expired(catalog.Files, saved, expired, plan)
            .GroupBy(static file => BackupName.OfFile($"{file}")!.Writer))
        {
            if (await IsSurvivorIntactAsync(files, cancellation).ConfigureAwait(false))
                await DeleteRetiredAsync(files, cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>Prunes before a failed backup is retried.</summary>
    /// <param name="isFull">
    /// Whether the destination is full. If so, the backup to be retried already counts toward the maximum number of
    /// backups, so that the backup that it would replace is deleted first.
    /// </param>
    /// <param name="cancellation">Cancels the work.</param>
    /// <returns>Whether a file was deleted.</returns>
    public async Task<bool> BeforeRetryAsync(bool isFull, CancellationToken cancellation)
    {
        await catalog.RefreshAsync(cancellation).ConfigureAwait(false);
        // Deleting may never help, for example if other files fill the volume. After a jump of the clock, all backups
        // are past their age, so retries delete at most one in each interval.
        bool hasMadeRoom = plan.Retention.Age > TimeSpan.Zero && _madeRoomAt is { } then
            && time.GetElapsedTime(then) < plan.Interval;
        int pending = isFull && !hasMadeRoom ? 1 : 0;
        IReadOnlyList<BackupName> surplus = await FindSurplusAsync(pending, cancellation).ConfigureAwait(false);
        if (surplus.Count > 0 || (isFull && catalog.HasSuspects))
        {
            // The newest backup may have been damaged or deleted since it was verified.
            await catalog.FindNewestAsync(again: true, cancellation).ConfigureAwait(false);
            surplus = await FindSurplusAsync(pending, cancellation).ConfigureAwait(false);
        }
        if (pending > 0 && surplus.Count > 0)
            _madeRoomAt = time.GetTimestamp();
        return await DeleteAsync(surplus, cancellation).ConfigureAwait(false);
    }

    /// <summary>Verifies the last backup that a retired writer keeps, before its other backups are deleted.</summary>
    private async Task<bool> IsSurvivorIntactAsync(IEnumerable<object> expired, CancellationToken cancellation)
    {
        BackupName[] backups = [.. expired.OfType<BackupName>()];
        if (backups.Length == 0
            || BackupOwner.Of(backups[0]).BackupsIn(catalog.Files).Except(backups).LastOrDefault() is not { } survivor)
            return true;
        try
        {
            await BackupVerifier.VerifyAsync(target, survivor, default, plan.Lanes, cancellation).ConfigureAwait(false);
            return true;
        }
        catch (Exception error) when (!cancellation.IsCancellationRequested)
        {
            log.WithFile(survivor).WithError(error)
                .Warning("the last backup of an earlier history or member failed verification; keeping its older ones");
            return false;
        }
    }

    private async Task<IReadOnlyList<BackupName>> FindSurplusAsync(int pending, CancellationToken cancellation)
    {
        IReadOnlySet<BackupName> counted = await catalog.FindCountedAsync(cancellation).ConfigureAwait(false);
        return
        [
            .. plan.Retention.Surplus(catalog.Kept, WallClock.Now(time), counted.Contains, pending, plan.Interval)
                .Where(backup => backup != catalog.LastSaved),
        ];
    }

    private async Task<bool> DeleteAsync(IReadOnlyList<BackupName> surplus, CancellationToken cancellation)
    {
        if (surplus.Count > 0)
            _lastExpired = surplus[0];
        foreach (BackupName backup in surplus)
            catalog.Discard(backup);
        // Oldest first: object locks expire in that order.
        int backups = await DeleteAllAsync(catalog.Discarded.Reverse(), cancellation).ConfigureAwait(false);
        IReadOnlyList<BackupName> kept = catalog.Kept;
        long newest = catalog.Newest?.Sequence ?? 0;
        IEnumerable<ArchiveFileName> unneeded = owner.SegmentsIn(catalog.Files).Where(IsUnneeded);
        return backups + await DeleteSpansAsync(unneeded, IsUnneeded, cancellation).ConfigureAwait(false) > 0;

        // Keep log files written since the newest verified backup began, even if no known backup needs them. The backup
        // that needs them may be missing from the listing.
        bool IsUnneeded(ArchiveFileName file) => archive?.IsAbandoned(file.Chain) == true
            || (file.After < newest && !kept.Any(file.IsNeededBy) && archive?.IsNeededToResume(file) != true);
    }

    private async Task DeleteRetiredAsync(IEnumerable<object> files, CancellationToken cancellation)
    {
        BackupName[] backups = [.. files.OfType<BackupName>()];
        // Backups that cannot be deleted may be locked, and then keep their log.
        if (backups.Length - await DeleteAllAsync(backups, cancellation).ConfigureAwait(false) >= FailuresMax)
            return;
        ArchiveFileName[] samples = [.. files.OfType<ArchiveFileName>()];
        // The writer may have returned since the listing.
        DateTimeOffset latest = samples.Select(static file => file.Time).DefaultIfEmpty().Max();
        await DeleteSpansAsync(samples, file => file.Time <= latest, cancellation).ConfigureAwait(false);
    }

    /// <summary>Deletes the matching log files that share a <see cref="LogSpan"/> with one of the samples.</summary>
    private async Task<int> DeleteSpansAsync(
        IEnumerable<ArchiveFileName> samples, Func<ArchiveFileName, bool> matches, CancellationToken cancellation)
    {
        HashSet<(BackupName, long)> spans = [.. samples.Select(static file => file.Span)];
        if (spans.Count == 0)
            return 0;
        int deleted = 0, listed = 0;
        try
        {
            await foreach (ArchiveFileName[] batch in target
                .LogFilesAsync(file => spans.Contains(file.Span) && matches(file), cancellation).ConfigureAwait(false))
            {
                listed += batch.Length;
                deleted += await DeleteAllAsync(batch, cancellation).ConfigureAwait(false);
                if (listed - deleted >= FailuresMax)
                    break;
            }
        }
        catch (Exception error) when (!cancellation.IsCancellationRequested)
        {
            log.WithError(error).Warning("failed to remove old backups");
        }
        return deleted;
    }

    private async Task<int> DeleteAllAsync(IEnumerable<object> files, CancellationToken cancellation)
    {
        int deleted = 0, failures = 0;
        foreach (object file in files.TakeWhile(_ => failures < FailuresMax))
        {
            try
            {
                if (file is BackupName backup && await IsForeignAsync(backup, cancellation).ConfigureAwait(false))
                    continue;
                await target.DeleteAsync($"{file}", cancellation).ConfigureAwait(false);
                deleted++;
                if (file is BackupName)
                    log.WithFile(file).Information("removed an old backup");
            }
            catch (Exception error) when (!cancellation.IsCancellationRequested)
            {
                if (failures++ == 0)
                    log.WithFile(file).WithError(error).Warning("failed to remove old backups");
            }
        }
        return deleted;
    }

    /// <summary>Returns whether an operator compressed the backup, probably to keep it beyond its retention.</summary>
    private async Task<bool> IsForeignAsync(BackupName backup, CancellationToken cancellation)
    {
        const int HeadBytes = 64;
        if (!backup.IsCompressed || _foreign.Contains(backup))
            return backup.IsCompressed;
        var file = new ChunkStream(target, backup.ToString(), cancellation);
        await using (file.ConfigureAwait(false))
        {
            byte[] head = new byte[HeadBytes];
            int read = await file.ReadAtLeastAsync(head, HeadBytes, throwOnEndOfStream: false, cancellation)
                .ConfigureAwait(false);
            return GzipEncoder.IsForeign(head.AsSpan(0, read)) && _foreign.Add(backup);
        }
    }
}
