namespace EtcdNet.Grpc.Transport;

/// <summary>The queues behind <see cref="GrpcCall.Post"/> and <see cref="GrpcCall.PostLast"/>.</summary>
internal readonly record struct WorkQueues(Action<IThreadPoolWorkItem>? Post, Action<IThreadPoolWorkItem>? PostLast);
