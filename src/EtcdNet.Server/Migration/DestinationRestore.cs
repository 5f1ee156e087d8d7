using EtcdNet.Server.Backups;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using Serilog;

namespace EtcdNet.Server.Migration;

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
                return new RestoredState(member, history, source, attempt.Revision, attempt.Index, hasDamage)
                {
                    IsComplete = attempt.IsComplete,
                };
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
        throw new InvalidDataException("no backup can restore the requested state:" + string.Concat(failures));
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

    /// <summary>The amount by which the revision was increased, or 0.</summary>
    public long Bump => Member.Revision - Revision;
}
