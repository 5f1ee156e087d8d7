using System.Net;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.V2;

namespace EtcdNet.Core.V2;

/// <summary>
/// Holds back a cluster's first v2 write until every member can apply it. Older EtcdNet releases would drop the write,
/// and etcd 3.6 and later would crash. It also initializes the v2 store with the same store index on all members,
/// because that index may differ between members whose state comes from such releases.
/// </summary>
internal sealed class V2Readiness(
    ulong self, V2State state, MembershipStore members, IProposer proposer, IReadIndexGate reads,
    Func<IPeerClient?> client)
{
    /// <summary>The state of this member's v2 store, as it is reported to peers.</summary>
    public V2Support Own => (state.IsKnown, state.IsUsed) switch
    {
        (true, true) => V2Support.Used,
        (true, false) => V2Support.Unused,
        (false, true) => V2Support.Incomplete,
        (false, false) => V2Support.Uninitialized,
    };

    /// <summary>Completes when this member may propose v2 writes and its v2 store reflects the entire log.</summary>
    /// <exception cref="V2RejectedException">A member is not ready.</exception>
    /// <exception cref="StateMachine.Errors.EtcdException">There is no leader, or the request timed out.</exception>
    public async ValueTask EnsureAsync(CancellationToken cancellation)
    {
        // The member list and the local store must be current.
        await reads.WaitAsync(cancellation).ConfigureAwait(false);
        (ulong Id, V2Support Support)[] all = await Task.WhenAll(members.Members.Select(
            async member => (member.Id, await AskAsync(member.Id, cancellation).ConfigureAwait(false))))
            .ConfigureAwait(false);
        if (all.Any(static member => member.Support is V2Support.Used or V2Support.Incomplete))
        {
            // A concurrent request may have just initialized the v2 store, so wait until that entry is applied here.
            await reads.WaitAsync(cancellation).ConfigureAwait(false);
            if (!state.IsKnown)
                throw Incomplete(self);
            return;
        }
        bool hasEtcd = all.Any(static member => member.Support == V2Support.Etcd);
        foreach ((ulong id, V2Support support) in all)
            ThrowUnlessReady(id, support, hasEtcd);
        if (hasEtcd)
            return;
        var request = new InternalRaftRequest { V2 = V2State.Initialization(state.Store.Index) };
        await proposer.ProposeAsync(request, cancellation).ConfigureAwait(false);
        if (!state.IsKnown)
            throw Incomplete(self);
    }

    /// <summary>
    /// Creates the error for a member that may have missed v2 writes and whose store cannot be initialized.
    /// </summary>
    public static V2RejectedException Incomplete(ulong id) => Unavailable(
        $"member {id:x} may have missed v2 writes while it ran an EtcdNet release without the v2 API; "
        + "remove it from the cluster and add it again with an empty data directory");

    private static void ThrowUnlessReady(ulong id, V2Support support, bool hasEtcd)
    {
        if (support == V2Support.Unreachable)
            throw Unavailable($"the first use of the v2 API needs every member, but member {id:x} is unreachable");
        if (support == V2Support.Unsupported)
            throw Unavailable(
                $"member {id:x} cannot apply v2 requests; every member must run etcd 3.5 or an EtcdNet release "
                + "with the v2 API");
        // A member's v2 store cannot be initialized while the cluster has an etcd member: etcd ignores the
        // initialization request, and does not report whether its own v2 store is in use.
        if (support == V2Support.Uninitialized && hasEtcd)
            throw Incomplete(id);
    }

    private static V2RejectedException Unavailable(string message) =>
        new((int)HttpStatusCode.ServiceUnavailable, message);

    private ValueTask<V2Support> AskAsync(ulong id, CancellationToken cancellation) => id == self
        ? new(Own)
        : client()?.AskV2SupportAsync(id, cancellation) ?? new(V2Support.Unreachable);
}
