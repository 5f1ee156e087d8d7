using System.Buffers;
using EtcdNet.Memory;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;

namespace EtcdNet.Transport.Dispatch;

/// <summary>The base class of all kinds of methods. It parses the request messages.</summary>
internal abstract class TypedMethod<TRequest, TResponse>(
    string path, MethodType kind, MessageParser<TRequest> parser, GrpcMessageReader<TRequest>? reader)
    : GrpcMethod(path, kind)
    where TRequest : class, IMessage<TRequest>, new()
    where TResponse : class, IMessage<TResponse>, new()
{
    private readonly string _readingFailed = kind == MethodType.DuplexStreaming
        ? "grpc: failed to unmarshal the received message: "
        : "grpc: error unmarshalling request: ";

    // The descriptors are loaded on first use, because loading one builds those of its whole proto file.
    public override MessageDescriptor Request => field ??= new TRequest().Descriptor;

    public override MessageDescriptor Response => field ??= new TResponse().Descriptor;

    /// <summary>
    /// Describes the method to Grpc.AspNetCore. Messages are passed as objects, because the native compiler would
    /// otherwise instantiate that library's generic classes for every message type, all in resident memory.
    /// </summary>
    protected Method<object, T> Describe<T>(MethodType type, Marshaller<T> responses, HostState host)
    {
        var requests = new Marshaller<object>(
            static (_, _) => throw new NotSupportedException(),
            context => Read(context.PayloadAsReadOnlySequence(), host));
        return new Method<object, T>(type, Service, Name, requests, responses);
    }

    private TRequest Parse(in ReadOnlySequence<byte> payload) => reader?.Invoke(payload) ?? parser.ParseFrom(payload);

    private TRequest Read(in ReadOnlySequence<byte> payload, HostState host)
    {
        try
        {
            TRequest message = LargeObjects.Create(
                payload.Length, (method: this, payload), static state => state.method.Parse(state.payload));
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
