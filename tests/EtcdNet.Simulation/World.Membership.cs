using System.Text;
using EtcdNet.Raft;
using Google.Protobuf;
using ConfChange = EtcdNet.Protocol.Raftpb.ConfChange;
using ConfChangeSingle = EtcdNet.Protocol.Raftpb.ConfChangeSingle;
using ConfChangeTransition = EtcdNet.Protocol.Raftpb.ConfChangeTransition;
using ConfChangeType = EtcdNet.Protocol.Raftpb.ConfChangeType;
using ConfChangeV2 = EtcdNet.Protocol.Raftpb.ConfChangeV2;

namespace EtcdNet.Simulation;

/// <content>Membership changes during a run.</content>
internal sealed partial class World
{
    private const int MembersMax = 7;

    private void ChangeMembership()
    {
        if (AnyUp() is not { } asked)
            return;
        ConfState now = asked.Core!.State.Configuration;
        if (now.VotersOutgoing.Count > 0)
        {
            if (!now.AutoLeave)
                Propose(asked, new ConfChangeV2(), "leave the joint configuration");
            return;
        }

        int known = now.Voters.Count + now.Learners.Count;
        ulong[] learners = [.. now.Learners.Where(id => !IsReplica(id))];
        switch (Random.Next(7))
        {
            case 0 when known < MembersMax && NewMember() is { } added:
                Propose(asked, Adding(added.Id, learner: false), $"add {added}");
                break;
            case 1 when known < MembersMax && NewMember() is { } added:
                Propose(asked, Adding(added.Id, learner: true), $"add learner {added}");
                break;
            case 2 when learners.Length > 0:
                ulong learner = AnyOf(learners);
                Propose(asked, Adding(learner, learner: false, promote: true), $"promote {NameOf(learner)}");
                break;
            case 3 when now.Voters.Count > 1:
                ulong removed = AnyOf(now.Voters);
                Propose(asked, Removing(removed), $"remove {NameOf(removed)}");
                break;
            case 4 when learners.Length > 0:
                ulong dropped = AnyOf(learners);
                Propose(asked, Removing(dropped), $"remove learner {NameOf(dropped)}");
                break;
            default:
                ProposeSeveral(asked, now);
                break;
        }
    }

    private void ProposeSeveral(SimMember asked, ConfState now)
    {
        var changes = new List<ConfChange>();
        var voters = new HashSet<ulong>(now.Voters);
        if (now.Voters.Count + now.Learners.Count < MembersMax && Random.Next(2) == 0 && NewMember() is { } added)
        {
            bool asLearner = Random.Next(3) == 0;
            changes.Add(Adding(added.Id, asLearner));
            if (!asLearner)
                voters.Add(added.Id);
        }

        foreach (ulong learner in now.Learners.Where(id => !IsReplica(id) && Random.Next(3) == 0))
            changes.Add(Adding(learner, learner: false, promote: true));
        foreach (ulong voter in now.Voters)
        {
            if (voters.Count > 1 && changes.Count < 4 && Random.Next(3) == 0)
            {
                voters.Remove(voter);
                changes.Add(Removing(voter));
            }
        }

        if (changes.Count == 0)
            return;
        var change = new ConfChangeV2
        {
            Transition = (ConfChangeTransition)Random.Next(3),
            Changes = { changes.Select(static single => new ConfChangeSingle(single.Type, single.NodeId)) },
            Context = ByteString.CopyFromUtf8("[" + string.Join(',', changes.Select(static single =>
                single.Context.IsEmpty ? "null" : Encoding.UTF8.GetString(single.Context.Span))) + "]"),
        };
        Propose(asked, change, $"change several members ({string.Join(", ", changes.Select(single => $"{single.Type} {NameOf(single.NodeId)}"))}; {change.Transition})");
    }

    private void Propose(SimMember asked, ConfChange change, string what)
    {
        Say(asked, $"is asked to {what}");
        // Ignore the result. The member drops the proposal when it times out.
        _ = asked.Core!.Proposer.ProposeConfChangeAsync(change, default);
        asked.PlanLoop(0);
    }

    private void Propose(SimMember asked, ConfChangeV2 change, string what)
    {
        Say(asked, $"is asked to {what}");
        asked.Core!.Loop.ProposeConfChange(0, EntryType.ConfChangeV2, change.ToPayload());
        asked.PlanLoop(0);
    }

    private SimMember? NewMember()
    {
        // Reuse a member whose earlier addition did not succeed.
        if (_members.Find(member => member.IsUp && member.Machine.ConsistentIndex == 0 && member.Node.LastIndex == 0) is { } waiting)
            return waiting;
        if (!_spareIds.TryDequeue(out ulong id))
            return null;
        var made = new SimMember(this, _members.Count + 1, id, []);
        _members.Add(made);
        made.Start();
        return made;
    }

    private static ConfChange Removing(ulong id) => new() { Type = ConfChangeType.ConfChangeRemoveNode, NodeId = id };

    private ulong AnyOf(IReadOnlyList<ulong> ids) => ids[Random.Next(ids.Count)];
}
