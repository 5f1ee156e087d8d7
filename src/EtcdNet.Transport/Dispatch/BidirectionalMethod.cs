using Google.Protobuf;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;

namespace EtcdNet.Transport.Dispatch;

/// <summary>Many messages in both directions.</summary>
internal sealed class BidirectionalMethod<TRequest, TResponse>(
    string path, MessageParser<TRequest> parser, Func<GrpcStreamReader<TRequest>, GrpcCall, Task> handler,
    GrpcMessageReader<TRequest>? reader)
    : TypedMethod<TRequest, TResponse>(path, MethodType.DuplexStreaming, parser, reader)
    where TRequest : class, IMessage<TRequest>, new()
    where TResponse : class, IMessage<TResponse>, new()
{
    internal override void AddTo(ServiceMethodProviderContext<GrpcCall> methods, HostState host) =>
        methods.AddDuplexStreamingMethod(Describe(Kind, OutgoingMessage.Marshaller, host), [], RunAsync);

    private async Task RunAsync(
        GrpcCall call, IAsyncStreamReader<object> messages, IServerStreamWriter<OutgoingMessage> responses,
        ServerCallContext context)
    {
        var requests = new GrpcStreamReader<TRequest>(call, messages);
        try
        {
            call.Enter(context, responses);
            await context.WriteResponseHeadersAsync(Metadata.Empty).ConfigureAwait(false);
            await handler(requests, call).ConfigureAwait(false);
            context.Status = call.Finished();
        }
        catch (Exception error)
        {
            context.Status = call.Failed(error);
        }
        await requests.CloseAsync().ConfigureAwait(false);
    }
}
