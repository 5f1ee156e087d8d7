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

    /// <summary>
    /// Runs a short work item after the data that has arrived on all streams has been read. Null if each stream has
    /// its own thread.
    /// </summary>
    Action<IThreadPoolWorkItem>? PostLast { get; }
}
