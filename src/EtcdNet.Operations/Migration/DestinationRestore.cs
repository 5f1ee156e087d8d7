using EtcdNet.Operations.Backups;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using Serilog;

namespace EtcdNet.Operations.Migration;

/// <summary>
/// Restores a member from a backup destination. It reads only the files that it needs, and tries other files if they
/// are damaged. A failure to read is not treated as damage, so that a network error cannot select an older state.
/// A state that may lack requested writes is rejected before the member is created.
/// </summary>
public static class DestinationRestore
{
    /// <summary>Runs the restore. It blocks the calling thread.</summary>
    /// <param name="plan">The member to create. Its file and revision are not used.</param>
    /// <param name="destination">The backups.</param>
    /// <param name="histories">The histories in a complete listing of the destination.</param>
    /// <param name="target">The state to restore.</param>
    /// <param name="log">Receives a warning for each choice of files that fails.</param>
    /// <exception cref="InvalidDataException">The target is ambiguous, or no intact files reach it.</exception>
    /// <exception cref="DataDirectoryException">The data directory is not empty.</exception>
    /// <exception cref="IOException">The destination or the disk failed.</exception>
    public static RestoredState Run(
        RestorePlan plan, IBackupTarget destination, IReadOnlyList<BackupHistory> histories, RestoreTarget target,
        ILogger log)
    {
        if (target.ExpectsLatest)
            RejectLaterWrites(destination, histories, target);
        BackupHistory history = target.SelectFrom(histories);
        // Reject an occupied data directory before downloading anything.
        NewDataDirectory.Begin(FileDisk.Create, plan.DataDirectory, plan.LogDirectory, isForEtcd: false).Dispose();
        TimeCoverage? coverage = target.Time is { } time ? new TimeCoverage(history, time) : null;
        coverage?.ReadAsync(destination, CancellationToken.None).GetAwaiter().GetResult();
        var planner = new RestorePlanner(history, target) { IndexAtTime = coverage?.LastIndex ?? 0 };
        var failures = new List<string>();
        bool hasDamage = false;
        while (planner.Next() is { } source)
        {
            var attempt = new RestoreAttempt(plan, destination, source, target, planner, history, coverage);
            try
            {
                RestoredMember member = attempt.Run();
                var state = new RestoredState(member, history, source, attempt.Revision, attempt.Index, hasDamage)
                {
                    IsComplete = attempt.IsComplete,
                    IsLatest = target.ExpectsLatest,
                };
                return target is { Revision: 0, Time: null } ? AsLatest(state, histories, target) : state;
            }
            catch (InvalidDataException error) when (attempt.Stage != RestoreStage.Writing)
            {
                log.WithFile(source.Backup).WithError(error).Warning("cannot restore from this backup; trying others");
                failures.Add($"\n  {source.Backup}: {error.Message}");
                hasDamage |= attempt.Stage != RestoreStage.CheckingEnd;
                if (attempt.Stage == RestoreStage.ReadingBackup)
                    planner.RejectBackup(source);
                else if (attempt.Stage == RestoreStage.ReplayingLog)
                    planner.RejectLog(source, attempt.Index, attempt.Revision);
                else
                    planner.ReportEnd(source, attempt.Index, attempt.Revision);
            }
        }
        throw new InvalidDataException(
            "no backup can restore the requested state:" + string.Concat(failures) + target.Remedy);
    }

    private static void RejectLaterWrites(
        IBackupTarget destination, IReadOnlyList<BackupHistory> histories, RestoreTarget target)
    {
        // Every backup here may be later than the target, so the revision must not narrow the selection.
        BackupHistory history = (target with { Revision = 0 }).SelectFrom(histories);
        if (history.FindWriteAfterAsync(target.Index, target.Revision, destination).GetAwaiter().GetResult()
            is not { } later)
            return;
        throw new InvalidDataException($"revision {target.Revision} (entry {target.Index}) is not the latest state: "
            + $"{later} has later writes. Nothing was changed.\nTo keep those writes, stop the members that are "
            + "already restored and set their data aside. Then give every host the backups of all members, and "
            + "restore all members again, the first without the printed flags. See \"Restore to a revision or time\" "
            + "in docs/operations/backup-restore.md.\nTo lose them, repeat this command without --expect-latest");
    }

    /// <summary>Adds the reasons to doubt that the last state in the selected files is that of the cluster.</summary>
    private static RestoredState AsLatest(
        RestoredState state, IReadOnlyList<BackupHistory> histories, RestoreTarget target)
    {
        BackupHistory whole =
            histories.First(all => all.Cluster == state.History.Cluster && all.Number == state.History.Number);
        IEnumerable<string> absent = state.Member.FormerVoters.Select(static voter => voter.Name)
            .Where(name => !whole.Sources.Any(source => source.Backup.IsOf(name)));
        state = state with { AbsentVoters = [.. absent] };
        if (target.Member.Length == 0)
            return state with { IsLatest = state.IsComplete };
        string? later = whole.FindFileAfter(state.Index, state.Revision);
        return state with { IsLatest = later is null, ExcludedFile = state.IsComplete ? later : null };
    }
}

/// <summary>The result of a restore from a backup destination.</summary>
/// <param name="Member">The member that was created.</param>
/// <param name="History">The history that was restored.</param>
/// <param name="Source">The backup that was used, and the log files that were available to it.</param>
/// <param name="Revision">The restored revision, before it was bumped.</param>
/// <param name="Index">The last log entry of the old cluster that the state contains.</param>
/// <param name="HasSkippedFiles">Whether a preferred backup or log file was unusable.</param>
public sealed record RestoredState(
    RestoredMember Member, BackupHistory History, RestoreSource Source, long Revision, ulong Index,
    bool HasSkippedFiles)
{
    /// <summary>Whether this is the requested state. See <see cref="RestoreTarget.AllowsIncomplete"/>.</summary>
    public bool IsComplete { get; init; }

    /// <summary>Whether the latest state was requested, and the destination shows no later one.</summary>
    public bool IsLatest { get; init; }

    /// <summary>For the latest state: the voters that have no backup of the history in the destination.</summary>
    public IReadOnlyList<string> AbsentVoters { get; init; } = [];

    /// <summary>For the latest state of <see cref="RestoreTarget.Member"/>: a later file of another member.</summary>
    public string? ExcludedFile { get; init; }
}
