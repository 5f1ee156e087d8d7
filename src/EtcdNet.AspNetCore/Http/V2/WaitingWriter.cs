using EtcdNet.Core.Calls;
using EtcdNet.Grpc;

namespace EtcdNet.AspNetCore.Http.V2;

/// <summary>
/// A client that waits for a v2 write. Its proposal and its response are batched with those of the other clients on the
/// same socket thread, as for a gRPC call.
/// </summary>
internal sealed class WaitingWriter(WorkQueues queues) : CallContext
{
    public override Action<IThreadPoolWorkItem>? PostCompletion => queues.Post;

    public override Action<IThreadPoolWorkItem>? PostBatch => queues.PostLast;
}
