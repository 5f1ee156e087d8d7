using Google.Protobuf;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;

namespace EtcdNet.Grpc.Hosting;

/// <summary>
/// One request, many responses. The headers are sent with the first message, so an early error needs no trailers.
/// </summary>
internal sealed class ServerStreamingMethod<TRequest, TResponse>(
    string path, MessageParser<TRequest> parser, Func<TRequest, GrpcCall, Task> handler,
    GrpcMessageReader<TRequest>? reader)
    : TypedMethod<TRequest, TResponse>(path, MethodType.ServerStreaming, parser, reader)
    where TRequest : class, IMessage<TRequest>, new()
    where TResponse : class, IMessage<TResponse>, new()
{
    internal override void AddTo(ServiceMethodProviderContext<GrpcCall> methods, HostState host) =>
        methods.AddServerStreamingMethod(Describe(Kind, OutgoingMessage.Marshaller, host), [], RunAsync);

    private async Task RunAsync(
        GrpcCall call, object request, IServerStreamWriter<OutgoingMessage> responses, ServerCallContext context)
    {
        try
        {
            call.Enter(context, responses);
            await handler((TRequest)request, call).ConfigureAwait(false);
            context.Status = call.Finished();
        }
        catch (Exception error)
        {
            context.Status = call.Failed(error);
        }
    }
}
