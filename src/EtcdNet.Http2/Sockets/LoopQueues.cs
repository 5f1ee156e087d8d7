namespace EtcdNet.Http2.Sockets;

/// <summary>Queues work for the threads of a loop: one object for each loop.</summary>
/// <param name="Post"><see cref="SocketLoop.Post(IThreadPoolWorkItem)"/>.</param>
/// <param name="PostLast"><see cref="SocketLoop.PostLast"/>.</param>
public sealed record LoopQueues(Action<IThreadPoolWorkItem> Post, Action<IThreadPoolWorkItem> PostLast)
{
    /// <summary>The queues of the loop that the calling thread belongs to, or null.</summary>
    public static LoopQueues? Current => LoopThread.CurrentQueues;
}
