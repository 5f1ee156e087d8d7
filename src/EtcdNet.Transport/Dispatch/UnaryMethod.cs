using System.Buffers;
using Google.Protobuf;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;

namespace EtcdNet.Transport.Dispatch;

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
            (call, context) => Write((GrpcCall)call, context, host),
            static _ => throw new NotSupportedException());
        methods.AddUnaryMethod(Describe(Kind, marshaller, host), [], RunAsync);
    }

    private async Task<object> RunAsync(GrpcCall call, object request, ServerCallContext context)
    {
        try
        {
            call.Enter(context, responses: null);
            call.FitToRequest((TRequest)request);
            TResponse? response = await handler((TRequest)request, call).ConfigureAwait(false);
            call.Answer =
                response ?? throw new InvalidOperationException($"the handler of {Path} returned no response");
            return call;
        }
        catch (Exception error)
        {
            throw new RpcException(call.Failed(error));
        }
    }

    private void Write(GrpcCall call, SerializationContext context, HostState host)
    {
        var message = (TResponse)call.Answer!;
        int size = call.AnswerSize = message.CalculateSize();
        context.SetPayloadLength(size);
        IBufferWriter<byte> body = context.GetBufferWriter();
        // A marshaller cannot wait for the client, so the bytes of a large message follow later.
        call.IsAnswerPending = size >= LargeResponse.BytesMin;
        if (!call.IsAnswerPending)
            message.WriteTo(body);
        context.Complete();
        host.Observer?.MessageSent(this, size);
    }
}
