using EtcdNet.Protocol.Raftpb;
using EtcdNet.Raft.Tracking;

namespace EtcdNet.Raft.Membership;

/// <summary>Rebuilds a configuration from a snapshot or from storage.</summary>
internal static class Restore
{
    /// <summary>
    /// Replays <paramref name="state"/> as changes on an empty tracker: first the outgoing voters one at a time, then
    /// the rest in one joint step. A restored configuration therefore passes the same checks as one built from live
    /// changes.
    /// </summary>
    public static (Configuration Configuration, Progress[] Members) From(ProgressTracker empty, ulong lastIndex, ConfState state)
    {
        foreach (var id in state.VotersOutgoing)
            Step(empty, lastIndex, new ConfChangeSingle(ConfChangeType.ConfChangeAddNode, id));

        List<ConfChangeSingle> incoming = [];
        foreach (var id in state.VotersOutgoing)
            incoming.Add(new ConfChangeSingle(ConfChangeType.ConfChangeRemoveNode, id));
        foreach (var id in state.Voters)
            incoming.Add(new ConfChangeSingle(ConfChangeType.ConfChangeAddNode, id));
        foreach (var id in state.Learners)
            incoming.Add(new ConfChangeSingle(ConfChangeType.ConfChangeAddLearnerNode, id));
        foreach (var id in state.LearnersNext)
            incoming.Add(new ConfChangeSingle(ConfChangeType.ConfChangeAddLearnerNode, id));

        if (state.VotersOutgoing.Count > 0)
            return ConfChanger.EnterJoint(empty, lastIndex, state.AutoLeave, incoming);
        foreach (var change in incoming)
            Step(empty, lastIndex, change);
        return (empty.Configuration, empty.Members);
    }

    private static void Step(ProgressTracker tracker, ulong lastIndex, ConfChangeSingle change)
    {
        var (configuration, members) = ConfChanger.Simple(tracker, lastIndex, [change]);
        tracker.Switch(configuration, members);
    }
}
