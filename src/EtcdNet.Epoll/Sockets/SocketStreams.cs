using System.Buffers;
using System.Net.Sockets;

namespace EtcdNet.Epoll.Sockets;

/// <summary>
/// Reads outgoing connections and runs their consumers on one thread, where .NET would wake two threads per read. It
/// suits a few connections with frequent small messages and fast consumers. A standby thread takes over if a consumer
/// stalls.
/// </summary>
/// <param name="name">The name of the threads.</param>
public sealed class SocketStreams(string name) : IDisposable
{
    private SocketLoop? _loop;
    private object? _gate;

    internal Func<SocketLoop> NewLoop { get; init; } = () => new SocketLoop(name) { PollsBeforeLast = false };

    // The threads start with the first connection. A Lazy would keep a temporary lack of file descriptors forever.
    private SocketLoop Loop => LazyInitializer.EnsureInitialized(ref _loop, ref _gate, NewLoop);

    /// <summary>Returns an asynchronous-only stream that owns a connected socket.</summary>
    public Stream Open(Socket socket)
    {
        var connection = new SocketConnection(socket, MemoryPool<byte>.Shared, Loop);
        Loop.Add(connection);
        return new LoopStream(connection);
    }

    /// <summary>Runs a short work item after the ready sockets have been read, or after a maximum delay.</summary>
    public void PostLast(IThreadPoolWorkItem work) => Loop.PostLast(work);

    /// <summary>Stops the threads. Call this after the last connection has closed.</summary>
    public void Dispose() => _loop?.Dispose();
}
