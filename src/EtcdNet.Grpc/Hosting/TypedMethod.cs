using System.Buffers;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Grpc.Hosting;

/// <summary>What the kinds of methods share: how messages are read and written.</summary>
internal abstract class TypedMethod<TRequest, TResponse>(
    string path, MethodType kind, MessageParser<TRequest> parser, GrpcMessageReader<TRequest>? reader)
    : GrpcMethod(path, kind, new TRequest().Descriptor, new TResponse().Descriptor), IRequestParser<TRequest>
    where TRequest : class, IMessage<TRequest>, new()
    where TResponse : class, IMessage<TResponse>, new()
{
    private readonly string _readingFailed = kind == MethodType.DuplexStreaming
        ? "grpc: failed to unmarshal the received message: "
        : "grpc: error unmarshalling request: ";

    protected Method<TRequest, TResponse> Describe(HostState host) => new(
        Kind, Service, Name,
        new Marshaller<TRequest>(static (_, _) => throw new NotSupportedException(), context => Read(context.PayloadAsReadOnlySequence(), host)),
        new Marshaller<TResponse>((message, context) => Write(message, context, host), static _ => throw new NotSupportedException()));

    protected virtual void Write(TResponse message, SerializationContext context, HostState host)
    {
        int size = message.CalculateSize();
        context.SetPayloadLength(size);
        message.WriteTo(context.GetBufferWriter());
        context.Complete();
        host.Observer?.MessageSent(this, size);
    }

    public TRequest Read(in ReadOnlySequence<byte> payload, HostState host)
    {
        try
        {
            TRequest message = reader?.Invoke(payload) ?? parser.ParseFrom(payload);
            host.Observer?.MessageReceived(this, (int)payload.Length);
            return message;
        }
        catch (InvalidProtocolBufferException error)
        {
            throw new RpcException(new Status(StatusCode.Internal, _readingFailed + error.Message, error));
        }
        catch (Exception error)
        {
            throw new RpcException(host.StatusOf(this, error));
        }
    }
}
