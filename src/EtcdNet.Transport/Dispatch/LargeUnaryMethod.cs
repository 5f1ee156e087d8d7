using Google.Protobuf;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;

namespace EtcdNet.Transport.Dispatch;

/// <summary>
/// One request and one response that may be too large for memory. Grpc.AspNetCore serializes a unary response in one
/// step, so the method is registered as a server stream with a single message, which is the same on the wire.
/// </summary>
internal sealed class LargeUnaryMethod<TRequest, TResponse>(
    string path, MessageParser<TRequest> parser, Func<TRequest, GrpcCall, ValueTask<TResponse?>> handler,
    GrpcMessageReader<TRequest>? reader)
    : TypedMethod<TRequest, TResponse>(path, MethodType.Unary, parser, reader)
    where TRequest : class, IMessage<TRequest>, new()
    where TResponse : class, IMessage<TResponse>, new()
{
    internal override void AddTo(ServiceMethodProviderContext<GrpcCall> methods, HostState host) =>
        methods.AddServerStreamingMethod(
            Describe(MethodType.ServerStreaming, OutgoingMessage.Marshaller, host), [], RunAsync);

    private async Task RunAsync(
        GrpcCall call, object request, IServerStreamWriter<OutgoingMessage> responses, ServerCallContext context)
    {
        try
        {
            call.Enter(context, responses);
            call.FitToRequest((TRequest)request);
            TResponse? response = await handler((TRequest)request, call).ConfigureAwait(false);
            call.Answer = response;
            if (response is not null)
                await SendAsync(call, response, response.CalculateSize()).ConfigureAwait(false);
            else if (call.Rejection is { } rejection)
                context.Status = rejection;
            else if (!call.Output.HasMessage || call.IsTorn)
                throw new InvalidOperationException($"the handler of {Path} returned no response");
        }
        catch (Exception error)
        {
            context.Status = call.Failed(error);
        }
    }

    private static ValueTask SendAsync(GrpcCall call, IMessage response, int size) =>
        size < LargeResponse.BytesMin ? call.Output.AddAsync(response, size) : SendLargeAsync(call, response, size);

    private static async ValueTask SendLargeAsync(GrpcCall call, IMessage response, int size)
    {
        await call.Output.BeginAsync(size).ConfigureAwait(false);
        await LargeResponse.SendAsync(call, response, size, call.Output).ConfigureAwait(false);
    }
}
