namespace EtcdNet.Core.Consensus;

/// <summary>The value of <c>--etcdnet-role</c>. It belongs to the process, and is never stored or replicated.</summary>
public enum MemberRole
{
    /// <summary>An ordinary voter or learner.</summary>
    Member,

    /// <summary>A learner that serves clients and is never promoted automatically. A voter ignores it.</summary>
    Replica,

    /// <summary>A voter that leads only when it must.</summary>
    Arbiter,
}
