namespace EtcdNet.Cluster.Tests.ClientLibrary.Faults;

/// <summary>What must occur in a run, because a check would otherwise pass without having been tried.</summary>
internal enum Situation
{
    AcknowledgedWrite,
    RejectedWrite,
    AppliedWriteWithUnknownOutcome,
    UpdateConflict,
    WatchCompacted,
    GuardedWrite,
    LockTakenFromLiveHolder,
    GuardedWriteOfFormerHolder,
    ExpiredToken,
}
