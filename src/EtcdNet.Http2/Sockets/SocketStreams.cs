using System.Buffers;
using System.Net.Sockets;

namespace EtcdNet.Http2.Sockets;

/// <summary>
/// Connections to others whose bytes are waited for, read and used on one thread: for few of them on which little comes often, and whoever uses it is quick.
/// .NET wakes two threads each time. Another thread stands by, and takes over when somebody is not quick.
/// </summary>
/// <param name="name">Of the threads.</param>
public sealed class SocketStreams(string name) : IDisposable
{
    // The threads start with the first connection.
    private readonly Lazy<SocketLoop> _loop = new(() => new SocketLoop(name));

    /// <summary>The stream of a connected socket, which belongs to it from then on. It has no synchronous calls.</summary>
    public Stream Open(Socket socket)
    {
        var connection = new SocketConnection(socket, MemoryPool<byte>.Shared, _loop.Value);
        _loop.Value.Add(connection);
        return new LoopStream(connection);
    }

    /// <summary>Runs something short when everything is read that has come, or soon in any case.</summary>
    public void PostLast(IThreadPoolWorkItem work) => _loop.Value.PostLast(work);

    /// <summary>Ends the threads; after the last connection.</summary>
    public void Dispose()
    {
        if (_loop.IsValueCreated)
            _loop.Value.Dispose();
    }
}
