using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Auth;
using Google.Protobuf;

namespace EtcdNet.Core.Auth;

/// <summary>Proposes the server's own requests, such as revoking expired leases, as the root user.</summary>
internal sealed class RootProposer(IProposer proposer, AuthStore store) : IProposer
{
    /// <inheritdoc/>
    public int RequestBytesMax => proposer.RequestBytesMax;

    /// <inheritdoc/>
    public ValueTask<IMessage> ProposeAsync(
        InternalRaftRequest request, IProposalClient client, CancellationToken cancellation) =>
        proposer.ProposeAsync(Sign(request), client, cancellation);

    /// <inheritdoc/>
    public ValueTask<IMessage> ProposeAsync(InternalRaftRequest request, CancellationToken cancellation) =>
        proposer.ProposeAsync(Sign(request), cancellation);

    /// <inheritdoc/>
    public ValueTask<IMessage> ProposeAsLeaderAsync(InternalRaftRequest request, ulong term, CancellationToken cancellation) =>
        proposer.ProposeAsLeaderAsync(Sign(request), term, cancellation);

    private InternalRaftRequest Sign(InternalRaftRequest request)
    {
        AuthView auth = store.View;
        if (auth.Enabled)
            request.Header = new RequestHeader { Username = AuthStore.RootName, AuthRevision = auth.Revision };
        return request;
    }
}
