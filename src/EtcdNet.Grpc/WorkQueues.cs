namespace EtcdNet.Grpc;

/// <summary>The work queues of a socket thread. Both are null on other threads.</summary>
/// <param name="Post">See <see cref="GrpcCall.Post"/>.</param>
/// <param name="PostLast">See <see cref="GrpcCall.PostLast"/>.</param>
public readonly record struct WorkQueues(Action<IThreadPoolWorkItem>? Post, Action<IThreadPoolWorkItem>? PostLast);
