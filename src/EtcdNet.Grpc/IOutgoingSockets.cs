using System.Net.Sockets;

namespace EtcdNet.Grpc;

/// <summary>
/// Reads from the connections that this process opens to other servers, using a transport's threads. Dispose it after
/// the last connection.
/// </summary>
public interface IOutgoingSockets : IDisposable
{
    /// <summary>Returns an asynchronous stream that owns a connected socket.</summary>
    Stream Open(Socket socket);

    /// <summary>Runs a short work item after the data that has arrived so far has been read.</summary>
    void PostLast(IThreadPoolWorkItem work);
}
