using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;
using EtcdNet.Storage.Progress;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Operations.Migration;

/// <summary>
/// Converts the data of a stopped member to a data directory for etcd 3.5 or later. etcd continues as the same member
/// of the same cluster, with the same IDs, term, vote and log entries.
/// </summary>
public static class EtcdExport
{
    /// <summary>Runs the export.</summary>
    /// <param name="dataDirectory">The member's data directory.</param>
    /// <param name="logDirectory">The value of <c>--wal-dir</c>, or null if the WAL is in the data directory.</param>
    /// <param name="target">The new directory, which must not hold a member.</param>
    /// <param name="progress">Receives the progress; may be null.</param>
    /// <returns>A summary of the exported member.</returns>
    /// <exception cref="DataDirectoryException">The export failed, and no directory was created.</exception>
    public static ExportedMember Run(
        string dataDirectory, string? logDirectory, string target, ProgressMeter? progress = null)
    {
        var source = new MemberLocation(dataDirectory, logDirectory);
        if (Paths.Contains(source.Member, new MemberLocation(target, null).Member))
        {
            throw new DataDirectoryException(
                $"{target} is inside the data directory's own files ({source.Member}); choose another location");
        }
        using StoppedMember member = StoppedMember.Open(dataDirectory, logDirectory, FileDisk.Create(), progress);
        using NewDataDirectory made = NewDataDirectory.Begin(FileDisk.Create, target, null, isForEtcd: true);
        ExportedMember exported = Write(member, Path.Combine(made.Staging, "member"), progress);
        made.Complete();
        return exported;
    }

    /// <summary>Replaces the member with its export, so that etcd can start on the same directories.</summary>
    /// <param name="location">The member's directories.</param>
    /// <param name="progress">Receives the progress; may be null.</param>
    /// <exception cref="DataDirectoryException">
    /// The export failed. <see cref="ExportSwap.Resolve"/> cleans up after any failure.
    /// </exception>
    public static void RunInPlace(MemberLocation location, ProgressMeter? progress = null)
    {
        var disk = FileDisk.Create();
        location.RejectUnconvertible(disk);
        using (StoppedMember member = StoppedMember.Open(location.Root, location.Log, FileDisk.Create(), progress))
        {
            Write(member, ExportSwap.Begin(disk, location), progress);
            ExportSwap.Commit(disk, location);
        }
        ExportSwap.Resolve(disk, location);
    }

    private static ExportedMember Write(StoppedMember member, string directory, ProgressMeter? progress)
    {
        member.ApplyUpTo(member.Committed, progress);
        RejectJointChanges(member);
        using PinnedState state = member.Machine.Pin();
        if (state.V2 is { Unknown: true, Used: true })
        {
            throw new DataDirectoryException(
                $"the member in {member.Files.Directory.Root} has missed v2 writes, so its export would lack v2 data: "
                + "export another member, or remove this one from the cluster and add it again with an empty data "
                + "directory");
        }
        EtcdDataDirectoryWriter.Make(FileDisk.Create(), directory, state, LogOf(member, state), progress);
        return new ExportedMember(
            member.Id, member.Files.Wal.Metadata.ClusterId, member.Machine.Store.CurrentRevision, state.ClusterVersion,
            state.Members.Count, HasV2Data: state.V2 is { HasData: true });
    }

    private static void RejectJointChanges(StoppedMember member)
    {
        if (member.Configuration.VotersOutgoing.Count > 0 || member.Files.Contents.Entries.Any(static entry => entry.Type == EntryType.ConfChangeV2))
        {
            throw new DataDirectoryException(
                $"the WAL in {member.Files.Directory.Root} contains a joint configuration change, which etcd does "
                + "not support: start the member, and stop it after the change has completed");
        }
    }

    /// <summary>
    /// Builds etcd's WAL. It includes available entries that are already applied, so that lagging members do not need a
    /// snapshot. It starts after the last applied membership entry, because etcd 3.5 would apply that entry again.
    /// </summary>
    private static EtcdLog LogOf(StoppedMember member, PinnedState state)
    {
        var begin = new WalSnapshotMark(state.AppliedIndex, state.AppliedTerm);
        IReadOnlyList<Entry> entries = member.Files.Contents.Entries;
        int first = entries.Count;
        while (first > 0 && (entries[first - 1].Index > begin.Index || !MembershipEntryScanner.Contains(entries[first - 1].Type, entries[first - 1].Data.Span)))
            first--;
        // etcd's WAL starts with a snapshot marker that holds the index and term of the preceding entry. If no such
        // entry is available, use the first entry for the marker instead of exporting it.
        if (first == 0 && entries.Count > 0 && entries[0].Index <= begin.Index)
            first++;
        if (first > 0 && entries[first - 1].Index < begin.Index)
            begin = new WalSnapshotMark(entries[first - 1].Index, entries[first - 1].Term);
        HardState known = member.Files.Wal.HardState;
        return new EtcdLog(member.Files.Wal.Metadata, begin, known with { Commit = Math.Max(known.Commit, state.AppliedIndex) }, [.. entries.Where(entry => entry.Index > begin.Index)]);
    }
}

/// <summary>A summary of an exported member.</summary>
/// <param name="MemberId">The member ID.</param>
/// <param name="ClusterId">The cluster ID.</param>
/// <param name="Revision">The latest revision that is known to be committed.</param>
/// <param name="ClusterVersion">The cluster version, or empty if none was agreed on.</param>
/// <param name="Members">The number of members in the cluster.</param>
/// <param name="HasV2Data">Whether the export holds v2 keys, users or roles.</param>
public sealed record ExportedMember(
    ulong MemberId, ulong ClusterId, long Revision, string ClusterVersion, int Members, bool HasV2Data);
