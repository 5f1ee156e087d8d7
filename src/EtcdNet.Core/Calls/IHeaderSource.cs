using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Core.Calls;

/// <summary>Creates response headers with the cluster ID, the member ID and the current term.</summary>
public interface IHeaderSource
{
    /// <summary>Creates a header that the caller owns. Thread-safe and cheap.</summary>
    /// <param name="revision">The revision; 0 omits the field.</param>
    ResponseHeader Header(long revision);

    /// <summary>
    /// Sets the cluster ID, member ID and current term in a header that the caller owns. Thread-safe and cheap.
    /// </summary>
    void Complete(ResponseHeader header);
}
