using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Core.Services;

/// <summary>Fills response headers with the cluster ID, the member ID and the current term.</summary>
internal sealed class HeaderSource(ConsensusState state) : IHeaderSource
{
    /// <inheritdoc/>
    public ResponseHeader Header(long revision)
    {
        var header = new ResponseHeader { Revision = revision };
        Complete(header);
        return header;
    }

    /// <inheritdoc/>
    public void Complete(ResponseHeader header)
    {
        header.ClusterId = state.ClusterId;
        header.MemberId = state.MemberId;
        header.RaftTerm = state.Term;
    }
}
