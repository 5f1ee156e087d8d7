namespace EtcdNet.Core.Consensus;

/// <summary>The flags that decide how a member takes part in elections and reacts to stalls.</summary>
public sealed record ConsensusOptions
{
    /// <summary>An arbiter's priority, which is lower than any that the flag accepts.</summary>
    internal const sbyte ArbiterPriority = sbyte.MinValue;

    /// <summary>The role (<c>--etcdnet-role</c>).</summary>
    public MemberRole Role { get; init; }

    /// <summary>Whether to use Raft's pre-vote phase (<c>--pre-vote</c>).</summary>
    public bool PreVote { get; init; } = true;

    /// <summary>
    /// A leader hands over to a healthy member with a higher value (<c>--etcdnet-leader-priority</c>).
    /// </summary>
    public sbyte LeaderPriority { get; init; }

    /// <summary>
    /// Whether a stalled or isolated member sends Go clients and their watches elsewhere at once, not only after the
    /// request timeout (<c>--etcdnet-early-redirect</c>). All Go clients must know several endpoints.
    /// </summary>
    public bool RedirectsEarly { get; init; }

    /// <summary>The priority in effect.</summary>
    internal sbyte EffectivePriority => Role == MemberRole.Arbiter ? ArbiterPriority : LeaderPriority;
}
