using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Errors;
using Member = EtcdNet.StateMachine.Cluster.Member;

namespace EtcdNet.Core.Tests.Cluster;

/// <summary>A peer client whose peers are disconnected and never respond.</summary>
internal abstract class SilentClient : IPeerClient
{
    public virtual long? ActiveSince(ulong member) => null;

    public virtual ValueTask<string?> AskServerVersionAsync(ulong member, CancellationToken cancellation) => new((string?)null);

    public virtual ValueTask<string?> AskEtcdNetVersionAsync(ulong member, CancellationToken cancellation) =>
        new((string?)null);

    public virtual ValueTask<V2Support> AskV2SupportAsync(ulong member, CancellationToken cancellation) =>
        new(V2Support.Unreachable);

    public virtual ValueTask<MemberHash?> AskHashAsync(ulong member, long revision, CancellationToken cancellation) => new((MemberHash?)null);

    public virtual ValueTask<StateSummary[]?> AskSummariesAsync(ulong member, CancellationToken cancellation) =>
        new((StateSummary[]?)null);

    public virtual Task<MemberCondition> AskConditionAsync(ulong member, CancellationToken cancellation) =>
        Task.FromResult(new MemberCondition(false, "no response"));

    public virtual ValueTask<long[]> RenewLeasesAsync(ulong leader, long[] ids, CancellationToken cancellation) =>
        throw EtcdError.NotLeader.ToException();

    public virtual ValueTask<LeaseTimeToLiveResponse?> LeaseTimeToLiveAsync(ulong leader, LeaseTimeToLiveRequest request, CancellationToken cancellation) =>
        throw EtcdError.NotLeader.ToException();

    public virtual ValueTask<IReadOnlyList<Member>> PromoteAsync(
        ulong leader, ulong id, ForwardedUser user, CancellationToken cancellation) =>
        throw EtcdError.NotLeader.ToException();
}
