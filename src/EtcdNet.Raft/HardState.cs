namespace EtcdNet.Raft;

/// <summary>
/// The state that a member must persist (Raft paper §5.1, figure 2). The term and vote must be durable before any
/// message that depends on them is sent. The stored commit index may lag.
/// </summary>
/// <param name="Term">Latest term seen.</param>
/// <param name="Vote">Member voted for in <paramref name="Term"/>, 0 for none.</param>
/// <param name="Commit">Highest index known to be committed.</param>
public readonly record struct HardState(ulong Term, ulong Vote, ulong Commit)
{
    /// <summary>True if no state has been stored yet.</summary>
    public bool IsEmpty => Term == 0 && Vote == 0 && Commit == 0;
}
