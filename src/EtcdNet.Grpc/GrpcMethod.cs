using System.Buffers;
using EtcdNet.Grpc.Hosting;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;

namespace EtcdNet.Grpc;

/// <summary>
/// Reads the messages of a method that it can read better than the generated parser does, which gets those for which it gives null.
/// It must copy what it keeps: the bytes are the connection's.
/// </summary>
/// <param name="message">A message without its prefix.</param>
public delegate T? GrpcMessageReader<out T>(in ReadOnlySequence<byte> message)
    where T : class;

/// <summary>
/// One RPC: its path and what runs for it. Made by the factories below; immutable but for <see cref="Tag"/> and shared by all calls.
/// </summary>
public abstract class GrpcMethod
{
    private protected GrpcMethod(string path, MethodType kind, MessageDescriptor request, MessageDescriptor response)
    {
        ArgumentNullException.ThrowIfNull(path);
        int slash = path.LastIndexOf('/');
        if (path.Length < 4 || path[0] != '/' || slash < 2 || slash == path.Length - 1)
            throw new ArgumentException($"\"{path}\" is not of the form /service/method", nameof(path));
        Path = path;
        Service = path[1..slash];
        Name = path[(slash + 1)..];
        Kind = kind;
        Request = request;
        Response = response;
    }

    /// <summary>The path, <c>/etcdserverpb.KV/Put</c>.</summary>
    public string Path { get; }

    /// <summary>The service, <c>etcdserverpb.KV</c>.</summary>
    public string Service { get; }

    /// <summary>The method, <c>Put</c>.</summary>
    public string Name { get; }

    /// <summary>Which sides are streams.</summary>
    public MethodType Kind { get; }

    /// <summary>
    /// Whether a call may stay open indefinitely. A shutdown cancels such calls instead of waiting for them.
    /// Unary calls never count, even if they wait: the client's retry at another server would race with the cleanup
    /// of the cancelled call.
    /// </summary>
    public bool IsLongLived => Kind != MethodType.Unary;

    /// <summary>The type of the request messages.</summary>
    public MessageDescriptor Request { get; }

    /// <summary>The type of the response messages.</summary>
    public MessageDescriptor Response { get; }

    /// <summary>Free for the owner of the table, for example the counters of this method. Set before the host starts.</summary>
    public object? Tag { get; set; }

    /// <summary>
    /// A method with one message each way. The whole request is read before the handler runs. Here as in the other kinds messages are read by the
    /// reader, if there is one and it can.
    /// </summary>
    public static GrpcMethod Unary<TRequest, TResponse>(
        string path, MessageParser<TRequest> parser, Func<TRequest, GrpcCall, ValueTask<TResponse>> handler,
        GrpcMessageReader<TRequest>? reader = null)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new() =>
        new UnaryMethod<TRequest, TResponse>(path, parser, handler, reader);

    /// <summary>The same, for a handler that may send its answer itself, through <see cref="GrpcCall.Output"/>, and then gives null.</summary>
    public static GrpcMethod LargeUnary<TRequest, TResponse>(
        string path, MessageParser<TRequest> parser, Func<TRequest, GrpcCall, ValueTask<TResponse?>> handler, GrpcMessageReader<TRequest>? reader = null)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new() =>
        new LargeUnaryMethod<TRequest, TResponse>(path, parser, handler, reader);

    /// <summary>A method that answers one request with many messages, through <see cref="GrpcCall.Output"/>.</summary>
    public static GrpcMethod ServerStreaming<TRequest, TResponse>(
        string path, MessageParser<TRequest> parser, Func<TRequest, GrpcCall, Task> handler,
        GrpcMessageReader<TRequest>? reader = null)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new() =>
        new ServerStreamingMethod<TRequest, TResponse>(path, parser, handler, reader);

    /// <summary>A method with many messages each way; the answers go through <see cref="GrpcCall.Output"/>. The response headers go out before the handler runs: clients wait for them before they write.</summary>
    public static GrpcMethod Duplex<TRequest, TResponse>(
        string path, MessageParser<TRequest> parser, Func<GrpcStreamReader<TRequest>, GrpcCall, Task> handler,
        GrpcMessageReader<TRequest>? reader = null)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new() =>
        new BidirectionalMethod<TRequest, TResponse>(path, parser, handler, reader);

    /// <summary>Tells the package of it.</summary>
    internal abstract void AddTo(ServiceMethodProviderContext<GrpcCall> methods, HostState host);
}
