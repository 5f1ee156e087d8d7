using System.Collections.Immutable;
using EtcdNet.Core.History;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Raft;
using EtcdNet.Storage.WriteAhead;
using ConfChange = EtcdNet.Protocol.Raftpb.ConfChange;

namespace EtcdNet.Simulation.Tests.Replicas;

/// <summary>One run of a member: the real Raft node and history rules on a <see cref="Volume"/>.</summary>
internal abstract class Replica
{
    private readonly Random _random;
    private readonly List<Data> _snapshots;
    private readonly RaftEntryLog _log;

    /// <param name="self">The member's IDs.</param>
    /// <param name="volume">Its data directory.</param>
    /// <param name="random">The simulation's only source of randomness.</param>
    /// <param name="snapshots">The states that any member has sent. A snapshot holds an index into this list.</param>
    /// <param name="messageBytesMax">The size limit of an append.</param>
    /// <param name="forgetsLeader">Whether the member has the replica role.</param>
    protected Replica(
        WalMetadata self, Volume volume, Random random, List<Data> snapshots, ulong messageBytesMax = 1 << 20,
        bool forgetsLeader = false)
    {
        (_random, _snapshots, Id) = (random, snapshots, self.MemberId);
        (Volume, Data, Applied) = (volume with { IsBlank = false }, volume.Base, volume.BaseEntry.Index);
        _log = new RaftEntryLog(volume.State, Data.Configuration, volume.BaseEntry, volume.Entries);
        _log.SetSnapshotSource(TakeSnapshot);
        var options = new RaftOptions
        {
            Id = Id,
            Applied = Applied,
            PreVote = true,
            CheckQuorum = true,
            LearnerForgetsLeader = forgetsLeader,
            MaxSizePerMessage = messageBytesMax,
            Random = random,
        };
        Node = new RaftNode(options, _log);
        HistoryRecord record =
            HistoryRecords.AtStart(volume.Record, self, volume.State.Term, _log.LastIndex, Origin, NewId);
        Agreement = new HistoryAgreement(record, ReferenceEquals(record, volume.Record), Store, NewId);
    }

    public ulong Id { get; }

    public RaftNode Node { get; }

    public Volume Volume { get; private set; }

    public Data Data { get; private set; }

    public ulong Applied { get; private set; }

    public (ulong Term, ulong Index) LastEntry => (_log.Term(_log.LastIndex), _log.LastIndex);

    public HistoryAgreement Agreement { get; }

    public ulong HistoryId => Agreement.Record.HistoryId;

    public HistoryCard Card
    {
        get
        {
            HistoryCard card = HistoryCards.Of(Agreement.Record, Data.Members, Applied);
            card.HasLeader = Node.Leader != 0 && Data.Find(Id) is { IsLearner: false };
            return card;
        }
    }

    protected abstract TimeSpan Now { get; }

    public void Propose(int write) => Propose(BitConverter.GetBytes(write));

    public void Step(Message message)
    {
        Node.Step(message);
        Work();
    }

    public virtual void Receive(ulong peer, HistoryCard? card)
    {
        Agreement.Receive(peer, card, Card);
        AdvanceAgreement();
    }

    public void AdvanceAgreement() => Agreement.Advance(Data.Members, Data.Removed, Data.HasStarted(Id), Now);

    protected abstract void Send(Message message);

    protected abstract void Check(bool holds, string violation);

    protected virtual void OnStored(Ready ready) { }

    protected virtual void OnApplied(in Entry entry) { }

    protected virtual void OnPublished() { }

    protected virtual bool Store(HistoryRecord record)
    {
        Volume = Volume with { Record = record };
        return true;
    }

    protected void Publish() => Propose(BitConverter.GetBytes(Id));

    /// <summary>Stores the state and drops the applied entries, so that a lagging peer needs a snapshot.</summary>
    protected void Checkpoint()
    {
        var last = new EntryId(_log.Term(Applied), Applied);
        ImmutableList<Entry> kept = Volume.Entries.RemoveAll(entry => entry.Index <= last.Index);
        Volume = Volume with { Base = Data, BaseEntry = last, Entries = kept };
        _log.Trim(Applied, 0, 0);
    }

    protected void Work()
    {
        while (Node.HasReady)
        {
            Ready ready = Node.Ready();
            if (ready.Snapshot is { } snapshot)
                Install(snapshot);
            if (ready.Entries is [var first, ..])
            {
                _log.Append(ready.Entries);
                ImmutableList<Entry> kept = Volume.Entries.GetRange(0, (int)(first.Index - Volume.BaseEntry.Index - 1));
                Volume = Volume with { Entries = kept.AddRange(ready.Entries) };
            }
            if (ready.HardState is { } state)
                Volume = Volume with { State = state };
            OnStored(ready);
            foreach (Entry entry in ready.CommittedEntries)
                Apply(entry);
            Node.Advance();
            foreach (Message message in ready.Messages)
            {
                Send(message);
                if (message.Type == MessageType.Snap)
                    Node.ReportSnapshot(message.To, ok: true);
            }
        }
    }

    private void Propose(byte[] entry)
    {
        if (Node.Leader != 0)
            Node.Propose([entry]);
        Work();
    }

    private ulong NewId() => (ulong)_random.NextInt64(1, long.MaxValue);

    private ulong Origin() => Data.Writes.Aggregate(0UL, static (hash, write) => (hash * 1_000_003) + (ulong)write);

    private Snapshot TakeSnapshot()
    {
        _snapshots.Add(Data);
        var metadata = new SnapshotMetadata(Data.Configuration, Applied, _log.Term(Applied));
        return new Snapshot(metadata, BitConverter.GetBytes(_snapshots.Count - 1));
    }

    private void Install(Snapshot snapshot)
    {
        Data received = _snapshots[BitConverter.ToInt32(snapshot.Data.Span)];
        Check(received.Extends(Data), "a snapshot overwrote data");
        var last = new EntryId(snapshot.Metadata.Term, snapshot.Metadata.Index);
        _log.Reset(last);
        (Data, Applied) = (received, last.Index);
        Volume = Volume with { Base = received, BaseEntry = last, Entries = [] };
    }

    private void Apply(in Entry entry)
    {
        Applied = entry.Index;
        if (entry.Type == EntryType.ConfChange)
        {
            ConfChange change = entry.ReadSingleChange();
            Data? changed = Data.Apply(change);
            Node.ApplyConfChange(changed is null ? new ConfChange(change) { NodeId = 0 } : change);
            Data = changed ?? Data;
        }
        else if (entry.Data.Length == sizeof(int))
        {
            Data = Data with { Writes = Data.Writes.Add(BitConverter.ToInt32(entry.Data.Span)) };
        }
        else if (entry.Data.Length == sizeof(ulong))
        {
            ulong member = BitConverter.ToUInt64(entry.Data.Span);
            Data = Data.Publish(member);
            if (member == Id)
                OnPublished();
        }
        OnApplied(entry);
    }
}
