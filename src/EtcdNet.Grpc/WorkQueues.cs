namespace EtcdNet.Grpc;

/// <summary>The work queues that a transport offers to a request. Either can be null.</summary>
/// <param name="Post">See <see cref="GrpcCall.Post"/>.</param>
/// <param name="PostLast">See <see cref="GrpcCall.PostLast"/>.</param>
public readonly record struct WorkQueues(Action<IThreadPoolWorkItem>? Post, Action<IThreadPoolWorkItem>? PostLast);
