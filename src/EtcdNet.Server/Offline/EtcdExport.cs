using EtcdNet.Raft;
using EtcdNet.Server.Takeover;
using EtcdNet.StateMachine;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Server.Offline;

/// <summary>
/// Makes a data directory for etcd 3.5 or later out of that of a stopped member. It goes on as the same member of the same cluster: with its
/// ids, its term and vote, and every entry that it has stored.
/// </summary>
public static class EtcdExport
{
    /// <summary>Makes it.</summary>
    /// <param name="dataDirectory">The member's.</param>
    /// <param name="logDirectory">Its log directory (<c>--wal-dir</c>); null: in the data directory.</param>
    /// <param name="target">The new directory, which does not exist or is empty.</param>
    /// <returns>What is in it.</returns>
    /// <exception cref="DataDirectoryException">It cannot be done; no directory was made.</exception>
    public static ExportedMember Run(string dataDirectory, string? logDirectory, string target)
    {
        string source = Path.TrimEndingDirectorySeparator(Path.GetFullPath(dataDirectory));
        if (Paths.IsWithin(Path.GetFullPath(target), source))
            throw new DataDirectoryException($"{target} is inside of the data directory {dataDirectory}; name a directory elsewhere");
        using StoppedMember member = StoppedMember.Open(dataDirectory, logDirectory, FileDisk.Create());
        using NewDataDirectory made = NewDataDirectory.Begin(FileDisk.Create, target, null, isForEtcd: true);
        member.ApplyUpTo(member.Committed);
        RefuseJointChanges(member);
        using PinnedState state = member.Machine.Pin();
        EtcdMemberMaker.Make(FileDisk.Create(), Path.Combine(made.Staging, "member"), state, LogOf(member, state));
        made.Complete();
        return new ExportedMember(member.Id, member.Files.Wal.Metadata.ClusterId, member.Machine.Store.CurrentRevision, state.ClusterVersion, state.Members.Count);
    }

    private static void RefuseJointChanges(StoppedMember member)
    {
        if (member.Configuration.VotersOutgoing.Count > 0 || member.Files.Contents.Entries.Any(static entry => entry.Type == EntryType.ConfChangeV2))
            throw new DataDirectoryException($"a change of several members is in the log in {member.Files.Directory.Root}, which etcd does not know: start the member once more and stop it when the change is done");
    }

    /// <summary>
    /// The entries that the state contains are given to etcd as well, as far as they are there: other members may lag behind, and would otherwise
    /// need the whole state. They must not tell of members, whom etcd up to 3.5 would take from them once more.
    /// </summary>
    private static EtcdLog LogOf(StoppedMember member, PinnedState state)
    {
        var begin = new WalSnapshotMark(state.AppliedIndex, state.AppliedTerm);
        IReadOnlyList<Entry> entries = member.Files.Contents.Entries;
        int first = entries.Count;
        while (first > 0 && (entries[first - 1].Index > begin.Index || !MembershipEntries.Contains(entries[first - 1].Type, entries[first - 1].Data.Span)))
            first--;
        // The entry before the first one gives the term.
        if (first == 0 && entries.Count > 0 && entries[0].Index <= begin.Index)
            first++;
        if (first > 0 && entries[first - 1].Index < begin.Index)
            begin = new WalSnapshotMark(entries[first - 1].Index, entries[first - 1].Term);
        HardState known = member.Files.Wal.HardState;
        return new EtcdLog(member.Files.Wal.Metadata, begin, known with { Commit = Math.Max(known.Commit, state.AppliedIndex) }, [.. entries.Where(entry => entry.Index > begin.Index)]);
    }
}

/// <summary>A member that etcd can go on with.</summary>
/// <param name="MemberId">Its id.</param>
/// <param name="ClusterId">Id of its cluster.</param>
/// <param name="Revision">Newest revision that is known to be committed.</param>
/// <param name="ClusterVersion">Version of the cluster; empty when none was agreed on.</param>
/// <param name="Members">How many members the cluster has.</param>
public sealed record ExportedMember(ulong MemberId, ulong ClusterId, long Revision, string ClusterVersion, int Members);
