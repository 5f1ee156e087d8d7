using EtcdNet.Core.History;
using EtcdNet.Core.Options;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Storage;
using EtcdNet.Storage.WriteAhead;
using Serilog;

namespace EtcdNet.Core.Persistence;

/// <summary>
/// Turns a member whose peers are permanently lost into a single-member cluster (<c>--force-new-cluster</c>), by
/// appending committed entries that remove them. Unlike etcd, it keeps entries that were not known to be committed,
/// because they may have been acknowledged.
/// </summary>
internal static class SingleMemberReset
{
    /// <summary>Writes the entries that remove the peers, and returns the resulting log.</summary>
    /// <exception cref="DataDirectoryException">
    /// This member was removed, or a multi-member change is in progress.
    /// </exception>
    public static RaftEntryLog Make(
        MemberFiles store, StateMachine.StateMachine machine, ConfState configuration, HistoryFile? history,
        MemberOptions options, ILogger log)
    {
        ulong self = store.Wal.Metadata.MemberId;
        (SortedSet<ulong> voters, SortedSet<ulong> learners) = After(configuration, store, machine);
        if (!voters.Contains(self) && !learners.Contains(self))
            throw new DataDirectoryException(
                $"{store.Directory.Root} cannot become a single-member cluster: member {self:x} was removed from its "
                + "cluster");
        HardState before = store.Wal.HardState;
        ulong index = Math.Max(store.Wal.LastIndex, machine.ConsistentIndex);
        ulong term = Math.Max(before.Term, machine.ConsistentTerm);
        var entries = new List<Entry>();
        if (learners.Contains(self))
            Add(new ConfChange { Type = ConfChangeType.AddNode, NodeId = self, Context = MemberJson.WriteContext(new Member { Id = self, PeerUrls = options.PeerUrls }, isPromote: true) });
        foreach (ulong other in voters.Concat(learners).Where(id => id != self))
            Add(new ConfChange { Type = ConfChangeType.RemoveNode, NodeId = other });
        var state = before with { Term = term, Commit = index };
        // The dropped members may have entries that this one lacks, so a new history begins. Record it first, so that
        // a crash cannot leave the new membership in the old history.
        if (entries.Count > 0 && history is not null)
        {
            var record = HistoryRecords.Alone(store.Wal.Metadata, HistoryRecords.NewId);
            record.BeganEmptyAt = history.Read(store.Wal.Metadata)?.BeganEmptyAt ?? 0;
            history.Write(record);
        }
        store.Wal.Save(state, entries);
        log.ForContext("local-member-id", $"{self:x}").Warning(
            "forcing a new single-member cluster; removed {Removed} other member(s)",
            voters.Count + learners.Count - 1);
        return store.NewEntryLog(configuration, state, entries);

        void Add(ConfChange change) => entries.Add(new Entry(EntryType.ConfChange, term, ++index, ConfChangeCodec.Encode(change)));
    }

    /// <summary>Returns the voters and learners at the end of the log.</summary>
    private static (SortedSet<ulong> Voters, SortedSet<ulong> Learners) After(ConfState configuration, MemberFiles store, StateMachine.StateMachine machine)
    {
        if (configuration.VotersOutgoing.Count > 0 || store.Contents.Entries.Any(static entry => entry.Type == EntryType.ConfChangeV2))
            throw new DataDirectoryException(
                $"{store.Directory.Root} cannot become a single-member cluster: a multi-member change was in progress");
        var (voters, learners) = (new SortedSet<ulong>(configuration.Voters), new SortedSet<ulong>(configuration.Learners));
        foreach (Entry entry in store.Contents.Entries.Where(entry => entry.Type == EntryType.ConfChange && entry.Index > machine.ConsistentIndex))
        {
            ConfChange change = ConfChangeCodec.Decode(entry.Data);
            if (change.Type is ConfChangeType.UpdateNode)
                continue;
            voters.Remove(change.NodeId);
            learners.Remove(change.NodeId);
            if (change.Type is ConfChangeType.AddNode)
                voters.Add(change.NodeId);
            if (change.Type is ConfChangeType.AddLearnerNode)
                learners.Add(change.NodeId);
        }
        return (voters, learners);
    }
}
