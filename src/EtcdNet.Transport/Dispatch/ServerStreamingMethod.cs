using Google.Protobuf;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;

namespace EtcdNet.Transport.Dispatch;

/// <summary>
/// A method with one request and many responses. The response headers are sent with the first message, so the status of
/// an error before that message goes in the headers, without separate trailers.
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
            call.FitToRequest((TRequest)request);
            await handler((TRequest)request, call).ConfigureAwait(false);
            context.Status = call.Finished();
        }
        catch (Exception error)
        {
            context.Status = call.Failed(error);
        }
    }
}
