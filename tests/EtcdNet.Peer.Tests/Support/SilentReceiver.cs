using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Errors;
using Member = EtcdNet.StateMachine.Cluster.Member;

namespace EtcdNet.Peer.Tests.Support;

/// <summary>A receiver that accepts and discards every message, and is never the leader.</summary>
internal abstract class SilentReceiver : IPeerReceiver
{
    public ulong ClusterId => TestPeer.ClusterId;

    public bool IsDowngradeEnabled => false;

    public bool IsAuthEnabled { get; init; }

    public CancellationToken Diverged { get; init; }

    public Task<StateSummary[]> SummarizeAsync(CancellationToken cancellation) => Task.FromResult<StateSummary[]>([]);

    public virtual ReceiveResult Receive(ulong peer, Message message, Action<IThreadPoolWorkItem>? post = null) => ReceiveResult.Taken;

    public virtual ReceiveResult ReceiveSnapshot(ulong peer, Message message, Stream state) => ReceiveResult.Refused;

    public virtual void ReportUnreachable(ulong peer)
    {
    }

    public virtual void ReportSnapshot(ulong peer, bool ok)
    {
    }

    public virtual void ReportGone(ulong peer)
    {
    }

    public virtual bool IsRemoved(ulong member) => false;

    public virtual void RemovedFromCluster()
    {
    }

    public virtual ValueTask<IOutgoingSnapshot?> CaptureAsync(CancellationToken cancellation) => new((IOutgoingSnapshot?)null);

    public virtual ValueTask<HashKVResponse> HashKvAsync(long revision, CancellationToken cancellation) => throw EtcdError.FutureRev.ToException();

    public virtual ValueTask<long> RenewLeaseAsync(long id, CancellationToken cancellation) => throw EtcdError.NotLeader.ToException();

    public virtual async ValueTask<long[]> RenewLeasesAsync(long[] ids, CancellationToken cancellation) =>
        await Task.WhenAll(ids.Select(id => RenewLeaseAsync(id, cancellation).AsTask()));

    public virtual async ValueTask<LeaseTimeToLiveResponse?[]> LeaseTimesToLiveAsync(
        long[] ids, CancellationToken cancellation) =>
        await Task.WhenAll(ids.Select(id => LeaseTimeToLiveAsync(new() { ID = id }, cancellation).AsTask()));

    public virtual ValueTask<LeaseTimeToLiveResponse?> LeaseTimeToLiveAsync(LeaseTimeToLiveRequest request, CancellationToken cancellation) =>
        throw EtcdError.NotLeader.ToException();

    public virtual ValueTask<IReadOnlyList<Member>> PromoteAsync(
        ulong id, ForwardedUser user, string remote, CancellationToken cancellation) =>
        throw EtcdError.NotLeader.ToException();
}
