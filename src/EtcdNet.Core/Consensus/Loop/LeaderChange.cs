namespace EtcdNet.Core.Consensus.Loop;

/// <summary>The new and the previous leader and term. A leader ID of 0 means no leader.</summary>
public readonly record struct LeaderChange(ulong Leader, ulong Term, ulong OldLeader, ulong OldTerm);
