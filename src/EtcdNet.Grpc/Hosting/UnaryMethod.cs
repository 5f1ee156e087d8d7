using Google.Protobuf;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;

namespace EtcdNet.Grpc.Hosting;

/// <summary>One request, one response.</summary>
internal sealed class UnaryMethod<TRequest, TResponse>(
    string path, MessageParser<TRequest> parser, Func<TRequest, GrpcCall, ValueTask<TResponse>> handler,
    GrpcMessageReader<TRequest>? reader)
    : TypedMethod<TRequest, TResponse>(path, MethodType.Unary, parser, reader)
    where TRequest : class, IMessage<TRequest>, new()
    where TResponse : class, IMessage<TResponse>, new()
{
    internal override void AddTo(ServiceMethodProviderContext<GrpcCall> methods, HostState host)
    {
        var marshaller = new Marshaller<object>(
            (message, context) => Write((TResponse)message, context, host),
            static _ => throw new NotSupportedException());
        methods.AddUnaryMethod(Describe(Kind, marshaller, host), [], RunAsync);
    }

    private async Task<object> RunAsync(GrpcCall call, object request, ServerCallContext context)
    {
        try
        {
            call.Enter(context, responses: null);
            TResponse? response = await handler((TRequest)request, call).ConfigureAwait(false);
            call.Answer = response;
            return response ?? throw new InvalidOperationException($"the handler of {Path} returned no response");
        }
        catch (Exception error)
        {
            throw new RpcException(call.Failed(error));
        }
    }

    private void Write(TResponse message, SerializationContext context, HostState host)
    {
        int size = message.CalculateSize();
        context.SetPayloadLength(size);
        message.WriteTo(context.GetBufferWriter());
        context.Complete();
        host.Observer?.MessageSent(this, size);
    }
}
