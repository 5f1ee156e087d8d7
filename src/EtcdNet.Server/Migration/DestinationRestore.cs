using EtcdNet.Raft;
using EtcdNet.Server.Backups;
using EtcdNet.Storage;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Snapshots;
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
            var attempt = new Attempt(plan, destination, source, target, planner, history, coverage);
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

    private enum RestoreStage
    {
        ReadingBackup,
        ReplayingLog,
        CheckingEnd,
        Writing,
    }

    /// <summary>Restores from one source, and records how far it got.</summary>
    private sealed class Attempt(
        RestorePlan plan, IBackupTarget destination, RestoreSource source, RestoreTarget target, RestorePlanner planner,
        BackupHistory history, TimeCoverage? coverage)
    {
        public bool IsComplete { get; private set; }

        public RestoreStage Stage { get; private set; }

        public ulong Index { get; private set; }

        public long Revision { get; private set; }

        public RestoredMember Run()
        {
            string name = source.Backup.ToString(), scratch = SnapshotRestore.NearestExisting(plan.DataDirectory);
            using SnapshotFile file = destination is DirectoryTarget
                ? SnapshotInput.Open(Path.Combine(destination.Location, name), scratch, plan.Progress)
                : SnapshotInput.Open(
                    new ChunkStream(destination, name, CancellationToken.None), name, scratch, plan.Progress);
            return SnapshotRestore.Run(plan, file, Advance);
        }

        private void Advance(StateMachine.StateMachine machine)
        {
            (Index, Revision) = (machine.ConsistentIndex, machine.Store.CurrentRevision);
            if (Revision != source.Backup.Revision)
                throw new InvalidDataException($"the backup has revision {Revision}, which differs from its name");
            if (target.Index > 0 && Index > target.Index)
                throw new InvalidDataException($"the backup is already at entry {Index}, after entry {target.Index}");
            Stage = RestoreStage.ReplayingLog;
            try
            {
                long stop = target is { Revision: > 0, Index: 0 } ? target.Revision : long.MaxValue;
                if (Revision != stop)
                    _ = new LogReplay(machine, plan.Progress).TryReach(stop, EntriesAfter(Index));
            }
            finally
            {
                (Index, Revision) = (machine.ConsistentIndex, machine.Store.CurrentRevision);
            }
            Stage = RestoreStage.CheckingEnd;
            if (target.Index > 0 ? Index < target.Index : Revision < planner.RevisionMin)
                throw new InvalidDataException($"the archived log ends at revision {Revision} (entry {Index})");
            string? doubt = target.Revision > 0 ? null : FindDoubt(machine);
            if (doubt is not null && planner.ReportIncomplete(source, Index))
                throw new InvalidDataException($"it ends at entry {Index}, and another log is longer");
            Stage = RestoreStage.Writing;
            if (target.Index > 0 && Revision != target.Revision)
            {
                throw new InvalidDataException($"entry {Index} has revision {Revision}, not {target.Revision}; check "
                    + "--to-revision and --to-index, and that every member is restored from the same history");
            }
            if (coverage?.IsTooLate(Index) == true)
            {
                throw new InvalidDataException($"the members' clocks disagree about whether revision {Revision} is "
                    + "after the time. Nothing was changed.\nSelect a member with a correct clock with --member, or "
                    + "use --to-revision");
            }
            IsComplete = doubt is null;
            if (!IsComplete && !target.AllowsIncomplete)
            {
                throw new InvalidDataException($"{doubt}.\nThe closest available state is revision {Revision}, which "
                    + $"{source.Backup.Member} saved at {RestoreTarget.Format(source.SavedAt(Index))}. Nothing was "
                    + "changed.\nUse the backups of another member or --to-revision, or add --allow-incomplete to "
                    + "accept that state and lose any writes after it");
            }
        }

        /// <summary>Returns why the state may be older than the requested time or the latest state, or null.</summary>
        private string? FindDoubt(StateMachine.StateMachine machine)
        {
            if (coverage is null)
            {
                return history.FindFileAfter(Index, Revision) is { } later
                    ? $"files are damaged or missing, so the latest state cannot be reached: {later} has later writes"
                    : null;
            }
            return coverage.Covers(Index, Revision, [.. machine.Members.Members.Select(static member => member.Name)])
                ? null
                : $"the backups do not prove that they have all writes until {RestoreTarget.Format(target.Time!.Value)}"
                    + ". Files are damaged, missing or not yet written, or their member was down, cut off or lagging, "
                    + "ran without --backup-log, or ran EtcdNet 0.2.0 or earlier";
        }

        private IEnumerable<Entry> EntriesAfter(ulong index)
        {
            ulong last = target.Index > 0 ? target.Index : coverage?.LastIndex ?? ulong.MaxValue;
            ArchiveFileName[] files = [.. source.Log.Where(file => file.First <= last)];
            if (Array.Find(files, file => !file.IsOf(source.Backup, index)) is { } older)
                throw new InvalidDataException($"{older} is older than the backup and belongs to another cluster");
            return LogReplay.Read(files, index, Download).TakeWhile(entry => entry.Index <= last);
        }

        private IReadOnlyList<Entry> Download(ArchiveFileName file) =>
            ArchiveFiles.ReadAsync(destination, file, CancellationToken.None).GetAwaiter().GetResult()?.Entries
            ?? throw new InvalidDataException($"{file} is corrupt");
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
