using EtcdNet.Core.Consensus.Apply;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.Raft.Membership;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Testing.Simulated;
using Google.Protobuf;
using ConfChange = EtcdNet.Protocol.Raftpb.ConfChange;
using ConfChangeSingle = EtcdNet.Protocol.Raftpb.ConfChangeSingle;
using ConfChangeType = EtcdNet.Protocol.Raftpb.ConfChangeType;
using ConfChangeV2 = EtcdNet.Protocol.Raftpb.ConfChangeV2;

namespace EtcdNet.Simulation;

/// <content>The final phase: faults stop, members converge and all guarantees are checked.</content>
internal sealed partial class World
{
    private const long RecoveryTime = 60_000_000;
    private const long CheckInterval = 20_000;
    private const long PauseOfTheRemoved = 2_000_000;

    private bool _isStuckInJoint;

    private void Recover()
    {
        _faults = false;
        Network.Calm();
        Tell("net", "the faults are over");
        foreach (SimMember member in _members.ToArray())
        {
            (member.DiskDelay, member.DiskStalledUntil, member.PausedUntil) = (0, 0, 0);
            member.Clock.Rate = 1;
            member.Disk.BeforeChange = null;
            // Restart removed members too, because one may be the only member that knows its removal was committed.
            if (!member.IsUp)
                member.Start();
        }

        long end = Schedule.Now + RecoveryTime;
        RunUntil(() => _clients.TrueForAll(static client => !client.IsWaiting) && Leader() is { } leader && Agrees(leader), end, "agree");
        MoveWatchers();
        ServeEverybody(end);
        RunUntil(() => Leader() is { } leader && Members(leader).All(static member => member.Core?.Pending.Bytes == 0), end, "account for every proposal");
        RunUntil(() => Leader() is { } leader && Agrees(leader) && Members(leader).All(IsCompacted), end, "agree in the end");
        // A membership change proposed during the fault phase may have removed another member by now.
        MoveWatchers();
    }

    /// <summary>Moves watchers off stopped or removed members, which no longer deliver events.</summary>
    private void MoveWatchers()
    {
        foreach (SimWatcher watcher in _watchers)
        {
            if (watcher.Member is not { } at || !Members(Leader()!).Contains(at))
                watcher.Attach(Leader());
        }
    }

    /// <summary>
    /// Restarts a removed member after the fault phase, because it may be the only one that knows its removal was
    /// committed. This repeats until the others know too.
    /// </summary>
    public void OnLeft(SimMember member)
    {
        if (_faults)
            return;
        Schedule.After(PauseOfTheRemoved, () =>
        {
            if (!member.IsUp)
                member.Start();
        });
    }

    /// <summary>Sends a write to every member and reads every key from a random member.</summary>
    private void ServeEverybody(long end)
    {
        SimMember[] members = [.. Members(Leader()!)];
        foreach (SimMember member in members)
            Ask(member, Random.Next(Settings.Keys), RegisterAction.Write, NewValue(), end);
        for (int key = 0; key < Settings.Keys; key++)
            Ask(members[Random.Next(members.Length)], key, RegisterAction.Read, 0, end);
    }

    private void Ask(SimMember member, int key, RegisterAction action, long value, long end)
    {
        SimClient client = _clients[Random.Next(_clients.Count)];
        int answered = Answered;
        // Retry, because a member that is unaware of its removal can still trigger a few elections.
        for (int attempt = 0; Answered == answered; attempt++)
        {
            // A change proposed earlier can still remove this member.
            if (!member.IsUp || (Leader() is { } leader && !Members(leader).Contains(member)))
                return;
            client.Begin(member, key, action, attempt > 0 && value != 0 ? NewValue() : value);
            RunUntil(() => !client.IsWaiting, end, $"answer {client.Name} at {member}");
        }
    }

    private void RunUntil(Func<bool> condition, long end, string what)
    {
        while (!condition())
        {
            if (Schedule.Now >= end)
            {
                _isStuckInJoint = !_members.Exists(static member => member.IsUp && member.Node.Role == RaftRole.Leader)
                    && _members.Exists(NeedsRemovedVoters);
                throw new SimulationFailure($"liveness: the members do not {what}: {Picture()}");
            }

            long until = Schedule.Now + CheckInterval;
            while (Schedule.Step(until))
            {
                // Run events until the next check.
            }

            LeaveJoint();
        }
    }

    /// <summary>
    /// Whether a voter is in a joint configuration that only voters with shorter logs have left, and cannot win an
    /// election without voters whose messages they already reject. A server never proposes a joint change.
    /// </summary>
    private bool NeedsRemovedVoters(SimMember member) =>
        member.IsUp && member.Core!.State.Configuration is { VotersOutgoing: { Count: > 0 } outgoing } joint
        && joint.Voters.Contains(member.Id)
        && joint.Voters.Select(Find).All(other => other is not { IsUp: true }
            || other.Core!.State.Configuration.VotersOutgoing.Count > 0 || other.Node.LastIndex < member.Node.LastIndex)
        && joint.Voters.Select(Find).Any(other =>
            other is { IsUp: true } && 2 * outgoing.Count(other.Core!.Inbox.IsRemoved) >= outgoing.Count);

    private void LeaveJoint()
    {
        if (Leader() is { } leader && leader.Core!.State.Configuration is { VotersOutgoing.Count: > 0, AutoLeave: false } && Random.Next(10) == 0)
            Propose(leader, new ConfChangeV2(), "leave the joint configuration");
    }

    /// <summary>Returns the leader if exactly one running member considers itself leader, or null.</summary>
    private SimMember? Leader()
    {
        SimMember[] leaders = [.. _members.Where(static member => member.IsUp && member.Node.Role == RaftRole.Leader)];
        return leaders.Length == 1 ? leaders[0] : null;
    }

    private IEnumerable<SimMember> Members(SimMember leader)
    {
        ConfState configuration = leader.Core!.State.Configuration;
        return configuration.Voters.Concat(configuration.VotersOutgoing).Concat(configuration.Learners).Distinct().Select(id => Find(id)!);
    }

    private bool Agrees(SimMember leader)
    {
        ConfState configuration = leader.Core!.State.Configuration;
        if (configuration.VotersOutgoing.Count > 0 || !configuration.Voters.Contains(leader.Id))
            return false;
        ulong last = leader.Node.LastIndex;
        return Members(leader).All(member => member.IsUp && member.Core!.State.Leader == leader.Id && member.Node.LastIndex == last
            && member.Machine.ConsistentIndex == last && member.Node.AppliedIndex == last && member.Core.State.Configuration.Equals(configuration));
    }

    private static bool IsCompacted(SimMember member) => !member.Machine.Compactor.HasWork;

    private void Conclude()
    {
        SimMember leader = Leader()!;
        foreach (SimMember member in Members(leader))
            CheckLog(member, leader);
        CheckReference(leader);
        CheckLinearizability();
        Tell("end", $"{Oracle.LastApplied} entries, {Oracle.Elections} elections, {Answered} operations answered, "
            + $"{Comparisons} summaries compared, revision {leader.Machine.Store.CurrentRevision}, "
            + $"hash {leader.Machine.Hash():x8}");
    }

    private void CheckLinearizability()
    {
        for (int key = 0; key < Settings.Keys; key++)
        {
            if (!RegisterHistory.IsLinearizable(Histories[key]))
            {
                string shown = string.Join("\n  ", RegisterHistory.Shorten(Histories[key]).TakeLast(30));
                throw new SimulationFailure($"linearizability: the history of k{key} has no order:\n  {shown}");
            }
        }
    }

    private void CheckLog(SimMember member, SimMember leader)
    {
        if (member.Machine.Hash() != leader.Machine.Hash())
            throw new SimulationFailure($"{member} and {leader} do not end in the same state");
        _v2Client.Check(member.ToString(), member.Machine, leader);
        RaftLog log = member.Node.Log;
        foreach (Entry entry in Oracle.AppliedEntries)
        {
            if (entry.Index >= log.FirstIndex && log.TermOrZero(entry.Index) != entry.Term)
                throw new SimulationFailure($"{member} does not end with entry {entry.Term}/{entry.Index}");
        }
    }

    /// <summary>
    /// Applies the committed entries to a fresh state machine, and uses it to verify the final state and the events
    /// that watchers saw.
    /// </summary>
    private void CheckReference(SimMember leader)
    {
        var events = new List<StoreEvent>();
        StateMachine.StateMachine machine = SimStore.NewMachine();
        machine.Store.WatchSink = new Recorder(events);
        var configuration = new ConfState();
        foreach (Entry entry in Oracle.AppliedEntries)
            Apply(machine, entry, ref configuration);
        if (machine.Hash() != leader.Machine.Hash())
            throw new SimulationFailure($"{leader} is not where the agreed entries lead");
        _v2Client.Check("the replayed log", machine, leader);
        foreach (StoreEvent happened in events)
        {
            if (long.TryParse(happened.KeyValue.Value.ToStringUtf8(), out long value) && RefusedValues.Contains(value))
                throw new SimulationFailure($"value {value} was refused, and is there at revision {happened.Revision}");
        }

        foreach (SimWatcher watcher in _watchers)
            watcher.Check(events);
    }

    private static void Apply(StateMachine.StateMachine machine, in Entry entry, ref ConfState configuration)
    {
        if (entry.Type == EntryType.Normal && entry.Data.IsEmpty)
        {
            machine.ApplyEmpty(entry.Index, entry.Term);
            return;
        }

        if (entry.Type == EntryType.Normal)
        {
            machine.Apply(entry.Index, entry.Term, InternalRaftRequest.Parser.ParseFrom(entry.Data.Span));
            return;
        }

        ConfChangeV2 change = entry.ReadChange()!;
        IReadOnlyList<ConfChange> changes = ConfChangeSplitter.Of(entry);
        if (machine.Members.Validate(changes) is not null)
            change = new ConfChangeV2 { Changes = { new ConfChangeSingle(ConfChangeType.ConfChangeUpdateNode, 0) } };
        configuration = ConfStateChange.After(configuration, change);
        machine.ApplyConfChange(entry.Index, entry.Term, changes, configuration.ToProtobuf().ToByteArray());
    }

    private string Picture() => string.Concat(_members.Select(member => member.IsUp
        ? $"\n  {member}: {member.Node.Role} term {member.Node.Term} leader {NameOf(member.Node.Leader)} log {member.Node.Log.FirstIndex}–{member.Node.LastIndex} committed {member.Node.CommitIndex} applied {member.Machine.ConsistentIndex}/{member.Node.AppliedIndex} {Describe.ConfState(member.Core!.State.Configuration)}"
        : $"\n  {member}: down"));

    private sealed class Recorder(List<StoreEvent> events) : IWatchSink
    {
        public void OnEvents(long revision, IReadOnlyList<StoreEvent> happened) => events.AddRange(happened);
    }
}
