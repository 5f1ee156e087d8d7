using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Operations.Joining;

/// <summary>The next step of an empty member, or of the leader that it has asked.</summary>
public abstract record JoinStep
{
    /// <summary>Nothing is safe yet.</summary>
    /// <param name="Kind">The label of the metric.</param>
    /// <param name="Text">The reason, with advice for the operator.</param>
    public sealed record Wait(string Kind, string Text) : JoinStep;

    /// <summary>Ask the leader at this URL for a membership.</summary>
    public sealed record Ask(string Url) : JoinStep;

    /// <summary>Start as the learner that the cluster has added.</summary>
    public sealed record Join(WalMetadata Identity) : JoinStep;

    /// <summary>Bootstrap with these members, including this one, once they have the same plan.</summary>
    public sealed record Bootstrap(ulong ClusterId, IReadOnlyList<JoinCard> Members) : JoinStep;

    /// <summary>As the leader, remove an inactive member.</summary>
    internal sealed record Remove(ulong Member) : JoinStep;

    /// <summary>As the leader, add the candidate as a learner.</summary>
    internal sealed record Add : JoinStep;
}
