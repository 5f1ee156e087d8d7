namespace EtcdNet.Epoll.Sockets;

/// <summary>The sizes at which a connection applies backpressure.</summary>
/// <param name="UnreadMax">The number of unconsumed bytes at which reading from the socket pauses.</param>
/// <param name="UnsentMax">The number of unsent bytes at which a flush waits.</param>
public sealed record SocketBuffers(int UnreadMax = 1 << 20, int UnsentMax = 64 << 10);
