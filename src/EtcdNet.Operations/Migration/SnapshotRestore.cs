using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Core.Options;
using EtcdNet.Core.Persistence;
using EtcdNet.Operations.Backups;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Storage;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.Progress;
using EtcdNet.Storage.Snapshots;
using EtcdNet.Storage.WriteAhead;
using Google.Protobuf;

namespace EtcdNet.Operations.Migration;

/// <summary>
/// Creates a data directory for a member of a new cluster from a snapshot. It produces the same IDs, keys, history,
/// leases, users and alarms as <c>etcdutl snapshot restore</c>. Every member must be restored from the same file.
/// </summary>
public static class SnapshotRestore
{
    // Every bootstrapped member starts in this term.
    private const ulong BootstrapTerm = 1;

    /// <summary>Runs the restore.</summary>
    /// <exception cref="DataDirectoryException">The target is not empty or too small, or cannot start.</exception>
    /// <exception cref="InvalidDataException">The file is corrupt or is not a snapshot.</exception>
    /// <exception cref="IOException">The file cannot be read, or the disk fails.</exception>
    public static RestoredMember Run(RestorePlan plan)
    {
        // Put temporary files on the data directory's volume, which must have space for the data anyway. /tmp is often
        // small or read-only.
        using SnapshotFile file = SnapshotInput.Open(plan.File, NearestExisting(plan.DataDirectory), plan.Progress);
        if (plan.ToRevision <= 0)
            return Run(plan, file, advance: null);
        // The archived log files are found by the name that the backup had before it was compressed.
        string backup = Path.GetExtension(plan.File) is ".gz" or ".zip"
            ? Path.ChangeExtension(plan.File, null)
            : plan.File;
        return Run(plan, file, machine => new LogReplay(machine, plan.Progress).ReplayTo(backup, plan.ToRevision));
    }

    /// <summary>Restores an open snapshot. <c>advance</c>, if given, replays log entries on its state.</summary>
    internal static RestoredMember Run(RestorePlan plan, SnapshotFile file, Action<StateMachine.StateMachine>? advance)
    {
        // Open the database first, so that a truncated file is reported as truncated and not as missing its checksum.
        _ = file.OpenDatabase();
        if (!plan.SkipHashCheck && file.IsPlainDatabase)
        {
            throw new InvalidDataException("snapshot missing hash but --skip-hash-check=false; use that flag only for "
                + "a database that was copied from a data directory (member/snap/db)");
        }
        using NewDataDirectory made =
            NewDataDirectory.Begin(FileDisk.Create, plan.DataDirectory, plan.LogDirectory, isForEtcd: false);
        Member[] members = [.. plan.Cluster.Select(founder => New(founder.Key, founder.Value, plan.ClusterToken)).OrderBy(static member => member.Id)];
        var identity = new WalMetadata(members.First(member => member.Name == plan.Name).Id, MemberIds.OfCluster(members.Select(static member => member.Id)));
        var last = new EntryId(BootstrapTerm, (ulong)members.Length);
        MemberOptions options =
            StorageSizing.Fit(StoppedMember.OptionsOf(made.Staging, made.StagingLog), FileDisk.Create());
        var files = new MemberFilesOptions
        {
            LogDirectory = made.StagingLog,
            Faster = options.Store,
            Wal = new WalOptions { SegmentBytes = options.LogSegmentBytes },
            Progress = plan.Progress,
        };
        long dataBytes = 0, bump = 0;
        Member[] former = [];
        StateImage Source(FasterBackend backend)
        {
            (StateImage state, former, bump) = Fill(backend, file, plan, members, last, options.LeaseTtlMin, advance);
            dataBytes = backend.AppendedBytes + state.SmallState.Length;
            return state;
        }
        StateImage Build() => Make(made, files, identity, Source, members[0].Id);
        // Verify before a replay, so that the caller can distinguish a corrupt backup from a corrupt log.
        if (!plan.SkipHashCheck && advance is not null)
            file.VerifyChecksum();
        StateImage image = !plan.SkipHashCheck && advance is null ? file.VerifyChecksumDuring(Build) : Build();
        StartupCheck.Run(options with { Progress = plan.Progress }, FileDisk.Create(), dataBytes);
        made.Complete();
        return new RestoredMember(identity.MemberId, identity.ClusterId, image.Revision, image.RecordCount)
        {
            FormerMembers = former,
            Bump = bump,
        };
    }

    /// <summary>Returns the path if it is a directory, or else its nearest existing ancestor.</summary>
    internal static string NearestExisting(string path)
    {
        string directory = Path.GetFullPath(path);
        while (!Directory.Exists(directory))
            directory = Path.GetDirectoryName(directory)!;
        return directory;
    }

    /// <summary>Writes the member's files. As with etcdutl, every member votes for the first member.</summary>
    private static StateImage Make(NewDataDirectory made, MemberFilesOptions files, WalMetadata identity, DataDirectoryBuilder.StateSource source, ulong vote)
    {
        try
        {
            return DataDirectoryBuilder.Make(FileDisk.Create(), made.Staging, files, identity, source, last =>
                (new HardState(last.Term, vote, last.Index), []));
        }
        catch (Exception error) when (error is StateCorruptedException or BackendCorruptedException)
        {
            throw new InvalidDataException($"the database is damaged: {error.Message}", error);
        }
    }

    private static (StateImage State, Member[] FormerMembers, long Bump) Fill(
        FasterBackend backend, SnapshotFile file, RestorePlan plan, Member[] members, EntryId last, long leaseTtlMin,
        Action<StateMachine.StateMachine>? advance)
    {
        var reader = new EtcdDatabaseReader(file.BeginPass("copying the keys"));
        EtcdState state = reader.ReadBackupState();
        state.RejectNewerSchema();
        long newest = reader.CopyKeys(backend);
        if (advance is not null)
            (state, newest) = LogReplay.Run(state, newest, backend, leaseTtlMin, plan.Progress, advance);
        Member[] former = [.. state.Small.Members.Select(MemberCodec.Read)];
        ResetMembership(state.Small, members);
        if (state.Small.V2 is not { Unknown: false })
            state.Small.V2 = V2Backup.Empty();
        StateImage image = state.ToImage(newest, last.Index, last.Term);
        // As in etcdutl, the amount counts from the newest record, which a compaction can leave below the revision.
        long bump = plan.ChooseRevision is { } choose ? choose(image.Revision) - newest : plan.BumpRevision;
        return (bump > 0 ? BumpRecord.Write(backend, image, newest, bump) : image, former, bump);
    }

    /// <summary>Replaces the membership, and resets the cluster version and the downgrade state.</summary>
    private static void ResetMembership(SmallState state, Member[] members)
    {
        state.Members.Clear();
        state.Members.Add(members.Select(MemberCodec.Write));
        state.RemovedMembers.Clear();
        state.ClusterVersion = "";
        state.Downgrade = null;
        state.ConfState = new ConfState { Voters = [.. members.Select(static member => member.Id)] }
            .ToProtobuf().ToByteString();
    }

    private static Member New(string name, IReadOnlyList<string> peerUrls, string token) =>
        new() { Id = MemberIds.OfMember(peerUrls, token), Name = name, PeerUrls = peerUrls };
}

/// <summary>The settings of a snapshot restore.</summary>
public sealed record RestorePlan
{
    /// <summary>The snapshot or a copied database, in any form that <see cref="SnapshotInput"/> accepts.</summary>
    public required string File { get; init; }

    /// <summary>The data directory to create. It must not hold a member.</summary>
    public required string DataDirectory { get; init; }

    /// <summary>A separate WAL directory, which must not hold a WAL. Null uses the data directory.</summary>
    public string? LogDirectory { get; init; }

    /// <summary>The member name, which must be in <see cref="Cluster"/>.</summary>
    public required string Name { get; init; }

    /// <summary>The peer URLs of each member, by name.</summary>
    public required IReadOnlyDictionary<string, IReadOnlyList<string>> Cluster { get; init; }

    /// <summary>The cluster token, from which member and cluster IDs are derived.</summary>
    public required string ClusterToken { get; init; }

    /// <summary>Accept a file without a checksum, or with a wrong one.</summary>
    public bool SkipHashCheck { get; init; }

    /// <summary>
    /// The revision to reach by replaying the archived log in the backup's directory. 0 restores only the file.
    /// </summary>
    public long ToRevision { get; init; }

    /// <summary>
    /// The amount to add to the latest revision. All earlier revisions then count as compacted. 0 disables both.
    /// </summary>
    public long BumpRevision { get; init; }

    /// <summary>Returns the higher revision for a restored one. If set, it replaces the fixed amount.</summary>
    public Func<long, long>? ChooseRevision { get; init; }

    /// <summary>Receives the progress; may be null.</summary>
    public ProgressMeter? Progress { get; init; }
}

/// <summary>A summary of a restored member: its IDs, its latest revision and its number of key versions.</summary>
public sealed record RestoredMember(ulong MemberId, ulong ClusterId, long Revision, long Records)
{
    /// <summary>The value of <see cref="RestorePlan.BumpRevision"/> that gives the same revision.</summary>
    public long Bump { get; init; }

    /// <summary>The members of the old cluster in the restored state.</summary>
    public IReadOnlyList<Member> FormerMembers { get; init; } = [];

    /// <summary>The voters among them by name, without those that never started and so have none.</summary>
    public IEnumerable<Member> FormerVoters => FormerMembers
        .Where(static member => !member.IsLearner && member.Name.Length > 0)
        .OrderBy(static member => member.Name, StringComparer.Ordinal);
}
