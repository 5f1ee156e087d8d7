namespace EtcdNet.Core.History;

/// <summary>
/// Identifies a history: the sequence of states that began with one bootstrap, restore or forced recovery.
/// </summary>
/// <param name="Id">A random number that all members of the history share. It is 0 while there is none.</param>
/// <param name="IsInherited">
/// Whether the history is older than its ID, because its members ran etcd or EtcdNet 0.1.0 before.
/// </param>
public readonly record struct HistoryIdentity(ulong Id, bool IsInherited)
{
    /// <summary>When the data began without any keys, in Unix seconds; 0 if it was restored or is older.</summary>
    public long BeganEmptyAt { get; init; }
}
