namespace EtcdNet.Epoll.Sockets;

/// <summary>The methods that queue work on a socket loop. Each loop has one instance.</summary>
/// <param name="Post"><see cref="SocketLoop.Post(IThreadPoolWorkItem)"/>.</param>
/// <param name="PostLast"><see cref="SocketLoop.PostLast"/>.</param>
public sealed record LoopQueues(Action<IThreadPoolWorkItem> Post, Action<IThreadPoolWorkItem> PostLast)
{
    /// <summary>The queues of the loop that the calling thread belongs to, or null.</summary>
    public static LoopQueues? Current => LoopThread.CurrentQueues;
}
