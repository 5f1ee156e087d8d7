using EtcdNet.Core.History;
using EtcdNet.Core.Options;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Storage;
using EtcdNet.Storage.WriteAhead;
using Google.Protobuf;
using Serilog;
using ConfChange = EtcdNet.Protocol.Raftpb.ConfChange;
using ConfChangeType = EtcdNet.Protocol.Raftpb.ConfChangeType;

namespace EtcdNet.Core.Persistence;

/// <summary>
/// Turns a member whose peers are permanently lost into a single-member cluster (<c>--force-new-cluster</c>), by
/// appending committed entries that remove them. Unlike etcd, it keeps entries that were not known to be committed,
/// because they may have been acknowledged.
/// </summary>
internal sealed class SingleMemberReset
{
    private readonly MemberFiles _store;
    private readonly HardState _state;
    private readonly int _removed;

    private SingleMemberReset(MemberFiles store, HardState state, List<Entry> entries, int removed) =>
        (_store, _state, Entries, _removed) = (store, state, entries, removed);

    /// <summary>The entries that remove the peers.</summary>
    public IReadOnlyList<Entry> Entries { get; }

    /// <summary>Writes the entries that remove the peers, and returns the resulting log.</summary>
    /// <inheritdoc cref="Plan" path="/exception"/>
    public static RaftEntryLog Make(
        MemberFiles store, StateMachine.StateMachine machine, ConfState configuration, HistoryFile? history,
        MemberOptions options, ILogger log)
    {
        SingleMemberReset reset = Plan(store, machine, configuration, options);
        reset.Append(history, log);
        return store.NewEntryLog(configuration, reset._state, reset.Entries);
    }

    /// <summary>Creates the entries, and writes nothing.</summary>
    /// <exception cref="DataDirectoryException">
    /// This member was removed, or a multi-member change is in progress.
    /// </exception>
    public static SingleMemberReset Plan(
        MemberFiles store, StateMachine.StateMachine machine, ConfState configuration, MemberOptions options,
        bool needsEntry = false)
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
        {
            var member = new Member { Id = self, PeerUrls = options.PeerUrls };
            ByteString context = ByteString.CopyFrom(MemberJson.WriteContext(member, isPromote: true));
            Add(new ConfChange { Type = ConfChangeType.ConfChangeAddNode, NodeId = self, Context = context });
        }
        foreach (ulong other in voters.Concat(learners).Where(id => id != self))
            Add(new ConfChange { Type = ConfChangeType.ConfChangeRemoveNode, NodeId = other });
        // An installed state must be ahead of the WAL, also on a member that is already alone.
        if (needsEntry && entries.Count == 0)
            entries.Add(new Entry(EntryType.Normal, term, ++index, default));
        return new(store, before with { Term = term, Commit = index }, entries, voters.Count + learners.Count - 1);

        void Add(ConfChange change) =>
            entries.Add(new Entry(EntryType.ConfChange, term, ++index, change.ToPayload()));
    }

    /// <summary>Appends the entries to the WAL.</summary>
    public void Append(HistoryFile? history, ILogger log) =>
        Commit(history, log, () => _store.Wal.Save(_state, Entries));

    /// <summary>Replaces the WAL with a state that contains the entries.</summary>
    public void Install(StateImage image, HistoryFile history, ILogger log) =>
        Commit(history, log, () => _store.ResetTo(image, _state));

    private void Commit(HistoryFile? history, ILogger log, Action write)
    {
        WalMetadata self = _store.Wal.Metadata;
        // The dropped members may have entries that this one lacks, so a new history begins. Record it first, so that
        // a crash cannot leave the new membership in the old history.
        if (Entries.Count > 0 && history is not null)
        {
            var record = HistoryRecords.Alone(self, HistoryRecords.NewId);
            if (history.Read(self) is { } former)
                EmptyBeginning.Of(former).WriteTo(record);
            history.Write(record);
        }
        write();
        // The operator has chosen this data over that of any larger cluster.
        if (history?.Read(self) is { } kept && (kept.MayBeWiped || kept.IsWiped))
        {
            (kept.MayBeWiped, kept.IsWiped, kept.Sequence) = (false, false, kept.Sequence + 1);
            history.Write(kept);
        }
        log.ForContext("local-member-id", $"{self.MemberId:x}").Warning(
            "forcing a new single-member cluster; removed {Removed} other member(s)", _removed);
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
            ConfChange change = entry.ReadSingleChange();
            if (change.Type is ConfChangeType.ConfChangeUpdateNode)
                continue;
            voters.Remove(change.NodeId);
            learners.Remove(change.NodeId);
            if (change.Type is ConfChangeType.ConfChangeAddNode)
                voters.Add(change.NodeId);
            if (change.Type is ConfChangeType.ConfChangeAddLearnerNode)
                learners.Add(change.NodeId);
        }
        return (voters, learners);
    }
}
