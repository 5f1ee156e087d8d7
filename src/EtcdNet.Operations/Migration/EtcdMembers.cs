using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Raft;
using EtcdNet.Raft.Membership;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.V2;
using EtcdNet.Storage;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Etcd;
using EtcdNet.Storage.Records;
using Google.Protobuf;
using ConfChange = EtcdNet.Protocol.Raftpb.ConfChange;

namespace EtcdNet.Operations.Migration;

/// <summary>
/// Computes the cluster membership and the v2 store at the last entry of an etcd database, from the newest snapshot
/// file and the entries after it. The database has no v2 store, and its membership is unreliable: up to etcd 3.5 it may
/// miss changes, and after a <c>snapshot restore</c> by those releases it lists the members or voters of the previous
/// cluster.
/// </summary>
internal sealed class EtcdMembers
{
    private readonly StateMachine.StateMachine _machine;
    private ConfState _configuration;

    /// <summary>Starts with the members of a snapshot file.</summary>
    /// <param name="snapshot">The snapshot file, or null if the WAL is replayed from its start.</param>
    /// <param name="learnersMax">The maximum number of learners in the cluster.</param>
    /// <param name="database">
    /// The database's state, which reveals the etcd release: only 3.5 and later record the term in it.
    /// </param>
    public EtcdMembers(EtcdSnapFile? snapshot, int learnersMax, EtcdState database)
    {
        _machine = Begin(snapshot, learnersMax);
        V2.UpdatesDirectories = database.Term == 0;
        _configuration = ConfState.Parse(_machine.ConfState);
    }

    /// <summary>Whether the cluster has a single voter, which commits every entry that it has stored.</summary>
    public bool HasSingleVoter => _configuration.Voters.Count == 1;

    /// <summary>The v2 store after the entries that were replayed.</summary>
    public V2Store V2 => _machine.V2.Store;

    /// <summary>
    /// The index of the last replayed entry that updated a v2 directory, or 0. Only etcd 3.4 allows such updates.
    /// </summary>
    public ulong LastDirectoryUpdateIndex { get; private set; }

    /// <summary>Applies the entries that <see cref="MembershipEntryScanner"/> selects.</summary>
    public void Replay(IEnumerable<Entry> entries)
    {
        foreach (Entry entry in entries.Where(static entry => entry.Data.Length > 0))
        {
            if (entry.Type != EntryType.Normal)
                ApplyConfChange(entry);
            else if (MembershipEntryScanner.Contains(entry.Type, entry.Data.Span))
                ApplyRequest(entry);
        }
    }

    /// <summary>Replaces the members and the v2 store in the database's state with the computed ones.</summary>
    /// <param name="database">The database's state. Its cluster version is trusted only from etcd 3.6 on.</param>
    public void CopyTo(EtcdState database)
    {
        SmallState known = SmallState.Parser.ParseFrom(_machine.Capture().SmallState.Span);
        SmallState state = database.Small;
        if (database.StorageVersion.Length == 0)
            state.ClusterVersion = known.ClusterVersion;
        state.ConfState = known.ConfState;
        state.V2 = known.V2;
        state.Members.Clear();
        state.Members.Add(known.Members);
        state.RemovedMembers.Clear();
        state.RemovedMembers.Add(known.RemovedMembers);
    }

    private void ApplyRequest(in Entry entry)
    {
        ApplyResult result =
            _machine.Apply(entry.Index, entry.Term, EntryReader.Read(entry.Data.Span), isAwaited: false);
        if (result.Response is V2Result { Event: { Action: "update", Node.Dir: true } })
            LastDirectoryUpdateIndex = entry.Index;
    }

    private void ApplyConfChange(in Entry entry)
    {
        ConfChange change = entry.ReadSingleChange();
        bool isAccepted = _machine.Members.Validate(change) is null;
        var effective = new ConfChange(change) { NodeId = isAccepted ? change.NodeId : 0 };
        _configuration = ConfStateChange.After(_configuration, effective.AsV2());
        _machine.ApplyConfChange(entry.Index, entry.Term, change, _configuration.ToProtobuf().ToByteArray());
    }

    private static StateMachine.StateMachine Begin(EtcdSnapFile? snapshot, int learnersMax)
    {
        var backend = new MemoryBackend();
        var machine = new StateMachine.StateMachine(backend, minLeaseTtl: 1, learnersMax);
        if (snapshot is null)
            return machine;
        var known = new SmallState { CompactRevision = -1, ConfState = snapshot.ConfState.ToByteString() };
        EtcdMembership membership = EtcdV2Store.Read(snapshot.Store)
            ?? throw new DataDirectoryException(
                $"etcd's snapshot file at index {snapshot.Mark.Index} lists no members. {RecoveryHints.Text}");
        known.V2 = V2Backup.ImageOf(V2Store.Load(snapshot.Store), isUsed: false);
        known.ClusterVersion = membership.ClusterVersion;
        known.Members.Add(membership.Members.Select(MemberCodec.Write));
        known.RemovedMembers.Add(membership.Removed);
        machine.Restore(new StateImage(snapshot.Mark.Index, snapshot.Mark.Term, 1, 0, 0, 0, 0, known.ToByteArray()), backend);
        return machine;
    }
}
