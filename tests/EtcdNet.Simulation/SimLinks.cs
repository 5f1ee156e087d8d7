using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine;
using Member = EtcdNet.StateMachine.Cluster.Member;

namespace EtcdNet.Simulation;

/// <summary>Tells a member which peers it reaches, by which leaders rank their followers. It sends nothing.</summary>
internal sealed class SimLinks(World world, SimMember self) : IPeerClient
{
    public long? ActiveSince(ulong member) =>
        world.Find(member) is { IsUp: true } && !world.Network.IsCut(self.Id, member)
        && !world.Network.IsCut(member, self.Id) ? 0 : null;

    public ValueTask<string?> AskServerVersionAsync(ulong member, CancellationToken cancellation) =>
        throw new NotSupportedException();

    public ValueTask<V2Support> AskV2SupportAsync(ulong member, CancellationToken cancellation) =>
        throw new NotSupportedException();

    public ValueTask<MemberHash?> AskHashAsync(ulong member, long revision, CancellationToken cancellation) =>
        throw new NotSupportedException();

    public ValueTask<StateSummary[]?> AskSummariesAsync(ulong member, CancellationToken cancellation) =>
        throw new NotSupportedException();

    public Task<MemberCondition> AskConditionAsync(ulong member, CancellationToken cancellation) =>
        throw new NotSupportedException();

    public ValueTask<long[]> RenewLeasesAsync(ulong leader, long[] ids, CancellationToken cancellation) =>
        throw new NotSupportedException();

    public ValueTask<LeaseTimeToLiveResponse?> LeaseTimeToLiveAsync(
        ulong leader, LeaseTimeToLiveRequest request, CancellationToken cancellation) =>
        throw new NotSupportedException();

    public ValueTask<IReadOnlyList<Member>> PromoteAsync(
        ulong leader, ulong id, ForwardedUser user, CancellationToken cancellation) =>
        throw new NotSupportedException();
}
