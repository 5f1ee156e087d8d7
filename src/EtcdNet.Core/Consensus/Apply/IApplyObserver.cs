using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine;

namespace EtcdNet.Core.Consensus.Apply;

/// <summary>
/// Observes applied requests. It is called by the apply stage, so it must be fast and must not throw.
/// </summary>
internal interface IApplyObserver
{
    /// <summary>Called after a request has been applied.</summary>
    void Applied(InternalRaftRequest request, in ApplyResult result, TimeSpan took);

    /// <summary>Called after a batch has been written to the store and is visible to readers.</summary>
    void Committed(TimeSpan took);
}
