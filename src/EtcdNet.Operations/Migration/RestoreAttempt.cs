using EtcdNet.Operations.Backups;
using EtcdNet.Raft;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Snapshots;

namespace EtcdNet.Operations.Migration;

/// <summary>The steps of a <see cref="RestoreAttempt"/>.</summary>
internal enum RestoreStage
{
    ReadingBackup,
    ReplayingLog,
    CheckingEnd,
    Writing,
}

/// <summary>Restores from one source, and records how far it got.</summary>
internal sealed class RestoreAttempt(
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
