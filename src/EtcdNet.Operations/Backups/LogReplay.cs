using EtcdNet.Core.Consensus.Apply;
using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.Progress;
using EtcdNet.Storage.Records;

namespace EtcdNet.Operations.Backups;

/// <summary>Replays the archived log (<c>--backup-log</c>) on a backup, up to a given revision.</summary>
/// <param name="machine">The state loaded from the backup.</param>
/// <param name="progress">Receives the size of each replayed entry; may be null.</param>
internal sealed class LogReplay(StateMachine.StateMachine machine, ProgressMeter? progress = null)
{
    /// <summary>Loads the state of a backup, lets <c>advance</c> apply entries to it, and returns the result.</summary>
    /// <param name="state">The backup's state other than the keys.</param>
    /// <param name="newest">The latest revision of the backup's keys.</param>
    /// <param name="backend">Holds the backup's keys and receives the replayed writes.</param>
    /// <param name="leaseTtlMin">
    /// The minimum lease TTL. etcd and earlier releases log the requested TTL instead of the granted one.
    /// </param>
    /// <param name="progress">Receives the progress; may be null.</param>
    /// <param name="advance">Replays the log.</param>
    public static (EtcdState State, long Newest) Run(
        EtcdState state, long newest, FasterBackend backend, long leaseTtlMin, ProgressMeter? progress,
        Action<StateMachine.StateMachine> advance)
    {
        var machine = new StateMachine.StateMachine(backend, leaseTtlMin, maxLearners: int.MaxValue);
        var records = new MeteredRecords(backend, backend.AppendedBytes, progress);
        machine.Import(state.ToImage(newest, state.Index, state.Term), records);
        progress?.Begin("replaying the archive");
        advance(machine);
        StateImage image = machine.Capture();
        SmallState small = SmallState.Parser.ParseFrom(image.SmallState.Span);
        var result = new EtcdState(
            image.AppliedIndex, image.AppliedTerm, state.StorageVersion, image.FinishedCompactRevision, small);
        return (result, image.Revision);
    }

    /// <summary>Advances the state of a backup file to a later revision.</summary>
    /// <param name="file">The backup, with its original name and in the same directory as its log files.</param>
    /// <param name="revision">The target revision.</param>
    /// <exception cref="InvalidDataException">The log does not reach from the backup to the revision.</exception>
    public void ReplayTo(string file, long revision)
    {
        BackupName backup = BackupName.Parse(Path.GetFileName(file))
            ?? throw new InvalidDataException(
                "--to-revision requires a backup with its original name (MEMBER_TIME_CLUSTER-NUMBER_REVISION.db) "
                + $"and its *.log files in the same directory; got {Path.GetFileName(file)}");
        if (machine.Store.CurrentRevision > revision)
        {
            throw new InvalidDataException(
                $"the backup is already at revision {machine.Store.CurrentRevision}; use an earlier backup for "
                + $"revision {revision}");
        }
        if (machine.Store.CurrentRevision < revision
            && !TryReach(revision, EntriesAfter(file, backup, machine.ConsistentIndex)))
        {
            throw new InvalidDataException(
                $"the archived log ends at revision {machine.Store.CurrentRevision}, "
                + $"before revision {revision}");
        }
    }

    /// <summary>The archived entries that continue a backup, read lazily from the files in its directory.</summary>
    /// <param name="file">The path of the backup.</param>
    /// <param name="backup">Its name.</param>
    /// <param name="index">The last entry in it.</param>
    /// <exception cref="InvalidDataException">The log files belong to another cluster.</exception>
    public static IEnumerable<Entry> EntriesAfter(string file, BackupName backup, ulong index)
    {
        string directory = Path.GetDirectoryName(Path.GetFullPath(file))!;
        string[] files = [.. Directory.EnumerateFiles(directory, "*.log").Select(static log => Path.GetFileName(log))];
        IReadOnlyList<ArchiveFileName> pieces = ArchiveFileName.Behind(backup, files);
        RejectForeignLog(backup, index, pieces, files);
        return Read(pieces, index, piece => ReadFile(Path.Combine(directory, piece.ToString())));
    }

    /// <summary>
    /// Applies entries that the state does not contain yet, until it reaches the revision. A restore defines new
    /// members, but membership changes are still applied because they advance the index of the v2 store.
    /// </summary>
    /// <returns>False if the entries end before the revision.</returns>
    /// <exception cref="InvalidDataException">An entry is missing or is not a valid request.</exception>
    public bool TryReach(long revision, IEnumerable<Entry> entries)
    {
        bool reached = false;
        LargeStackThread.Run(() => reached = Apply(revision, entries));
        return reached;
    }

    private bool Apply(long revision, IEnumerable<Entry> entries)
    {
        foreach (Entry entry in entries)
        {
            if (entry.Index == machine.ConsistentIndex ? entry.Term != machine.ConsistentTerm : entry.Index > machine.ConsistentIndex && entry.Term < machine.ConsistentTerm)
            {
                throw new InvalidDataException(
                    $"log entry {entry.Index} has term {entry.Term}, which conflicts with the backup's term "
                    + $"{machine.ConsistentTerm}: the log belongs to another cluster");
            }
            if (entry.Index <= machine.ConsistentIndex)
                continue;
            if (machine.Store.CurrentRevision == revision)
                return true;
            if (entry.Index != machine.ConsistentIndex + 1)
                throw new InvalidDataException($"entry {machine.ConsistentIndex + 1} of the log is missing: the next one is {entry.Index}");
            if (entry.Data.IsEmpty && entry.Type != EntryType.ConfChangeV2)
                machine.ApplyEmpty(entry.Index, entry.Term);
            else
                DirectApply.To(machine, entry);
            progress?.Add(entry.Data.Length);
            // Later files are not read, so damage in them does not matter.
            if (machine.Store.CurrentRevision == revision)
                return true;
        }
        return machine.Store.CurrentRevision == revision;
    }

    private static void RejectForeignLog(
        BackupName backup, ulong index, IReadOnlyList<ArchiveFileName> pieces, string[] files)
    {
        if (pieces.FirstOrDefault(piece => !piece.IsOf(backup, index)) is { } older)
        {
            throw new InvalidDataException(
                $"no archived log continues the backup: {older} is older and belongs to another cluster with the "
                + "same ID");
        }
        if (pieces.Count == 0 && files.Select(ArchiveFileName.Parse).FirstOrDefault(piece => piece?.Chain.Member == backup.Member && piece.Chain.Cluster != backup.Cluster) is { } foreign)
        {
            throw new InvalidDataException(
                $"no archived log continues the backup: the backup belongs to cluster {backup.Cluster:x}, but "
                + $"{foreign} belongs to cluster {foreign.Chain.Cluster:x}");
        }
    }

    private static IReadOnlyList<Entry> ReadFile(string path)
    {
        try
        {
            return LogArchiveSegment.Read(File.ReadAllBytes(path));
        }
        catch (InvalidDataException error)
        {
            throw new InvalidDataException($"{path}: {error.Message}", error);
        }
    }

    /// <summary>
    /// Reads the files that can have entries from an index on. Files overlap after an interrupted write, so a damaged
    /// file is an error only if no other file has its entries.
    /// </summary>
    public static IEnumerable<Entry> Read(
        IReadOnlyList<ArchiveFileName> pieces, ulong index, Func<ArchiveFileName, IReadOnlyList<Entry>> readFile)
    {
        (ulong Last, InvalidDataException? Error) damaged = default;
        ulong last = index;
        foreach (ArchiveFileName piece in pieces.Where(piece => piece.Last >= index).OrderBy(
            static piece => piece.First))
        {
            if (piece.First > last + 1 && damaged.Last > last)
                break;
            IReadOnlyList<Entry> entries = [];
            try
            {
                entries = readFile(piece);
                last = Math.Max(last, piece.Last);
            }
            catch (InvalidDataException error)
            {
                if (piece.Last > damaged.Last)
                    damaged = (piece.Last, error);
            }
            foreach (Entry entry in entries)
                yield return entry;
        }
        if (damaged.Last > last)
            throw damaged.Error!;
    }
}
