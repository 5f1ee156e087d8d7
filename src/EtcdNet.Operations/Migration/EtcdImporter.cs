using EtcdNet.Core.Options;
using EtcdNet.Core.Persistence;
using EtcdNet.Core.Versioning;
using EtcdNet.Raft;
using EtcdNet.Runtime;
using EtcdNet.StateMachine;
using EtcdNet.Storage;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;
using EtcdNet.Storage.WriteAhead;
using Serilog;

namespace EtcdNet.Operations.Migration;

/// <summary>
/// Imports a data directory written by etcd or its <c>snapshot restore</c> command at first startup: validates it,
/// converts it, checks that the result starts, and swaps it in. The member keeps its ID, term, vote and log, so the
/// cluster sees an ordinary restart.
/// </summary>
public sealed class EtcdImporter
{
    private const ulong BootstrapTerm = 1;
    private static readonly Version s_termWritten = new(3, 5);
    private static readonly TimeSpan s_reportInterval = TimeSpan.FromSeconds(5);

    private readonly MemberOptions _options;
    private readonly DataDirectorySwap _handover;
    private readonly IDisk _disk;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly CancellationToken _cancellation;
    private readonly long _started;
    private long _reported;

    private EtcdImporter(MemberOptions options, DataDirectorySwap handover, IDisk disk, TimeProvider time, ILogger log, CancellationToken cancellation)
    {
        (_options, _handover, _disk, _time, _cancellation) = (options, handover, disk, time, cancellation);
        _log = log.ForContext<EtcdImporter>().ForContext("data-dir", options.DataDirectory);
        _started = _reported = time.GetTimestamp();
    }

    /// <summary>Imports etcd's files if the directories contain any. Call it before the member is opened.</summary>
    /// <param name="options">The member's settings.</param>
    /// <param name="newDisk">Creates a disk object. A failure makes a disk object unusable.</param>
    /// <param name="time">Clock.</param>
    /// <param name="log">The process log.</param>
    /// <param name="cancellation">Aborts the import, which starts over at the next startup.</param>
    /// <exception cref="DataDirectoryException">The files cannot be imported. Nothing was changed.</exception>
    /// <exception cref="WalCorruptedException">etcd's WAL is corrupt. Nothing was changed.</exception>
    public static void RunIfDue(MemberOptions options, Func<IDisk> newDisk, TimeProvider time, ILogger log, CancellationToken cancellation)
    {
        using DataDirectorySwap? handover =
            DataDirectorySwap.Begin(newDisk(), options.DataDirectory, options.LogDirectory);
        if (handover is null)
            return;
        IDisk disk = newDisk();
        var takeover = new EtcdImporter(StorageSizing.Fit(options, disk), handover, disk, time, log, cancellation);
        using IDisposable? display = options.Progress is { } progress ? options.ImportObserver?.Show(progress) : null;
        // The files stay locked until they are renamed, so an etcd that starts meanwhile blocks on its database.
        using EtcdMemberFiles files = takeover.Make();
        // Windows cannot rename a directory with open files, so close them first. This is safe, because the rename also
        // fails if an etcd process has opened them in the meantime.
        if (OperatingSystem.IsWindows())
            files.Dispose();
        takeover.Finish(newDisk);
    }

    /// <summary>Returns the free space that an import needs in each directory, besides that of the keys.</summary>
    public static IEnumerable<(string Directory, long Bytes)> Reserves(MemberOptions options, IDisk disk) =>
        StorageSizing.Reserves(StorageSizing.Fit(options, disk)).Select(static need => (need.Directory, need.Bytes));

    private EtcdMemberFiles Make()
    {
        EtcdMemberFiles? files = null;
        try
        {
            files = EtcdMemberFiles.Open(_disk, _handover.Member, _handover.EtcdLog, _options.Progress);
            Make(files);
            StartupCheck.Run(
                _options with { DataDirectory = _handover.Staging, LogDirectory = _handover.StagingLog }, _disk,
                files.DatabaseBytes);
            _cancellation.ThrowIfCancellationRequested();
            return files;
        }
        catch
        {
            files?.Dispose();
            _handover.Abandon();
            throw;
        }
    }

    private void Make(EtcdMemberFiles files)
    {
        EtcdState state = files.State;
        RejectNewerSchema(state);
        (EntryId last, IReadOnlyList<Entry> entries) = ReadLog(files);
        RemoveEmptyKeyPermissions(state, entries);
        EtcdKeys keys = Measure(files);
        _log.ForContext("etcd-release", Release(state)).ForContext("local-member-id", $"{files.Log.Metadata.MemberId:x}").ForContext("cluster-id", $"{files.Log.Metadata.ClusterId:x}")
            .ForContext("revision", keys.Revision).ForContext("index", last.Index).ForContext("database-bytes", files.DatabaseBytes)
            .Information(
                "importing etcd data; {Records} records, {Entries} entries to apply", keys.Count, entries.Count);
        HardState known = files.Log.HardState;
        // etcd writes the hard state after the entries, so the entries and the database may both be ahead of the hard
        // state. Raise its term and commit index to match them.
        ulong term = entries.Count > 0 ? entries[^1].Term : last.Term;
        var hardState = new HardState(Math.Max(known.Term, term), known.Term < term ? 0 : known.Vote, Math.Max(known.Commit, last.Index));
        var made = new MemberFilesOptions
        {
            LogDirectory = _handover.StagingLog,
            Faster = _options.Store,
            Wal = new WalOptions { SegmentBytes = _options.LogSegmentBytes },
            Progress = _options.Progress,
        };
        if (last.Index == 0)
        {
            DataDirectoryBuilder.MakeOfLog(_disk, _handover.Staging, made, files.Log.Metadata, hardState, entries);
            return;
        }
        DataDirectoryBuilder.Make(_disk, _handover.Staging, made, files.Log.Metadata, Copy, _ => (hardState, entries));

        StateImage Copy(IBackend backend)
        {
            _options.Progress?.Begin("importing the keys", keys.Bytes);
            long newest = files.Database.CopyKeys(backend, bytes => Report(bytes, keys.Bytes));
            _options.Progress?.Report(keys.Bytes);
            return state.ToImage(newest, last.Index, last.Term);
        }
    }

    private void Finish(Func<IDisk> newDisk)
    {
        string kept;
        try
        {
            kept = _handover.Complete();
        }
        catch
        {
            _handover.AbandonUnlessSwapped(newDisk());
            throw;
        }
        _options.Progress?.End();
        _log.Information(
            "imported etcd data in {Took}; the original files are in {Kept} and can be deleted",
            _time.GetElapsedTime(_started), kept);
        var location = new MemberLocation(_options.DataDirectory, _options.LogDirectory);
        if (ForeignFiles.FindInOldMember(_disk, kept, location).ToArray() is [_, ..] others)
            _log.ForContext("files", others).Warning("other files were moved with etcd's; check them before deleting");
        _options.ImportObserver?.Imported(kept);
    }

    private void RemoveEmptyKeyPermissions(EtcdState state, IReadOnlyList<Entry> entries)
    {
        bool isAlone = state.Small.Members.Count <= 1
            && entries.All(static entry => entry.Type == EntryType.Normal);
        if (!isAlone && EmptyKeyPermissions.FindProblem(state.Small.Auth) is { } problem)
            throw new DataDirectoryException($"{problem}. Nothing was changed");
        foreach (string role in EmptyKeyPermissions.Remove(state.Small.Auth))
            _log.Warning("not importing a permission with an empty key, which allows nothing; role {Role}", role);
    }

    private static void RejectNewerSchema(EtcdState state)
    {
        if (EtcdVersion.FindLater(state) is { } later)
        {
            throw new DataDirectoryException(
                $"the data was written by etcd {later}, but only versions up to {EtcdVersion.Cluster} can be "
                + "imported: downgrade its cluster first (etcdnet downgrade). Nothing was changed");
        }
    }

    /// <summary>
    /// Returns the last entry in the database and the entries after it. Also replaces the database's members and v2
    /// store with those computed from the WAL.
    /// </summary>
    private (EntryId Last, IReadOnlyList<Entry> Behind) ReadLog(EtcdMemberFiles files)
    {
        EtcdSnapFile? snapshot = files.FindSnapshot();
        (EntryId last, IReadOnlyList<Entry> before, IReadOnlyList<Entry> behind) = files.ReadEntries(snapshot?.Mark ?? default, MembershipEntryScanner.Contains);
        ulong[] named = [.. files.State.Small.Members.Select(static member => member.ID)];
        var members = new EtcdMembers(snapshot, _options.MaxLearners, files.State);
        members.Replay(before);
        members.CopyTo(files.State);
        if (IsFromOtherCluster(files.State, last, named))
        {
            throw new DataDirectoryException(
                $"the WAL in {_handover.EtcdLog} and the database in {_handover.Member} belong to different "
                + "clusters. Nothing was changed");
        }
        if (!_options.EnableV2)
            V2DataCheck.ThrowIfDataRemains(members, behind, files.Log.HardState.Commit, WallClock.Now(_time));
        else if (members.V2.UpdatesDirectories)
            members.Replay(behind);
        V2DataCheck.ThrowIfDirectoryUpdateRemains(members, last.Index);
        return (last, behind);
    }

    /// <summary>
    /// Returns whether the database's last term or members contradict the WAL. A restored database that has never
    /// served may still describe the previous cluster, and etcd 3.4 and earlier do not record the term, so those cases
    /// are accepted.
    /// </summary>
    private static bool IsFromOtherCluster(EtcdState state, EntryId last, ulong[] named)
    {
        if (last.Term <= BootstrapTerm)
            return false;
        IEnumerable<ulong> known = state.Small.Members.Select(static member => member.ID).Concat(state.Small.RemovedMembers);
        return (named.Length > 0 && !named.Intersect(known).Any())
            || (state.Term != 0 && state.Term != last.Term && EtcdVersion.Minor(state.Small.ClusterVersion) >= s_termWritten);
    }

    /// <summary>
    /// Reads all keys once, to detect a corrupt database or insufficient disk space before anything is written.
    /// </summary>
    private EtcdKeys Measure(EtcdMemberFiles files)
    {
        _options.Progress?.Begin("checking etcd's keys", files.DatabaseBytes);
        EtcdKeys keys = files.Database.MeasureKeys(bytes =>
        {
            _cancellation.ThrowIfCancellationRequested();
            _options.Progress?.Report(bytes);
        });
        _options.Progress?.Report(keys.Bytes);
        if (files.State.Index == 0 && keys.Count > 0)
        {
            throw new DataDirectoryException(
                $"the database in {_handover.Member} does not record its last applied index. Nothing was changed");
        }
        foreach (DiskReserve reserve in StorageSizing.Reserves(_options))
        {
            long needed = reserve.Bytes + (reserve.Directory == _options.DataDirectory ? keys.StoredBytes : 0);
            long free = _disk.FreeBytes(reserve.Directory == _options.DataDirectory ? _handover.Staging : _handover.EtcdLog);
            if (free < needed)
            {
                throw new DataDirectoryException(
                    $"{reserve.Directory} has {free} bytes free, but {needed} are needed to import etcd's data "
                    + "while keeping the original files: free some space. Nothing was changed");
            }
        }
        return keys;
    }

    private void Report(long copied, long all)
    {
        _cancellation.ThrowIfCancellationRequested();
        _options.Progress?.Report(copied);
        if (_time.GetElapsedTime(_reported) < s_reportInterval)
            return;
        _reported = _time.GetTimestamp();
        _log.Information("importing etcd data; {Percent}% copied", copied * 100 / all);
    }

    private static string Release(EtcdState state) => state switch
    {
        { StorageVersion.Length: > 0 } => state.StorageVersion,
        { Term: > 0 } => "3.5",
        _ => "3.4 or earlier",
    };
}
