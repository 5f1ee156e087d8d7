using EtcdNet.Protocol.Raftpb;
using EtcdNet.Raft.Tracking;

namespace EtcdNet.Raft.Membership;

/// <summary>
/// Computes the result of a committed configuration change without a Raft node, for code that persists the
/// configuration.
/// </summary>
public static class ConfStateChange
{
    /// <summary>
    /// Returns the configuration after <paramref name="change"/>, as <c>RaftNode.ApplyConfChange</c> would.
    /// </summary>
    /// <exception cref="ConfChangeException">The change is invalid for <paramref name="before"/>.</exception>
    public static ConfState After(ConfState before, ConfChangeV2 change)
    {
        var tracker = new ProgressTracker(maxInflightMessages: 1, maxInflightBytes: 0);
        (Configuration configuration, Progress[] members) = Restore.From(tracker, lastIndex: 1, before);
        tracker.Switch(configuration, members);
        return ConfChanger.Apply(tracker, lastIndex: 1, change).Configuration.ToConfState();
    }
}
