using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Core.Tests;

/// <summary>A proposer that treats all proposals alike, whatever their term, client or size.</summary>
internal abstract class StubProposer : IProposer
{
    public int RequestBytesMax => int.MaxValue;

    public abstract ValueTask<IMessage> ProposeAsync(InternalRaftRequest request, CancellationToken cancellation);

    public ValueTask<IMessage> ProposeAsync(
        InternalRaftRequest request, IProposalClient client, CancellationToken cancellation) =>
        ProposeAsync(request, cancellation);

    public ValueTask<IMessage> ProposeAsLeaderAsync(
        InternalRaftRequest request, ulong term, CancellationToken cancellation) => ProposeAsync(request, cancellation);
}
