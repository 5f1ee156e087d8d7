using System.Buffers;
using EtcdNet.Transport.Dispatch;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;

namespace EtcdNet.Transport;

/// <summary>
/// A fast path for parsing request messages. It returns null to fall back to the generated parser. It must copy any
/// bytes that it keeps, because the connection owns them.
/// </summary>
/// <param name="message">A message without its prefix.</param>
public delegate T? GrpcMessageReader<out T>(in ReadOnlySequence<byte> message)
    where T : class;

/// <summary>
/// One RPC method: its path and its handler. Instances come from the static factories and are shared by all calls. They
/// are immutable once the host has started.
/// </summary>
public abstract class GrpcMethod
{
    private protected GrpcMethod(string path, MethodType kind)
    {
        ArgumentNullException.ThrowIfNull(path);
        int slash = path.LastIndexOf('/');
        if (path.Length < 4 || path[0] != '/' || slash < 2 || slash == path.Length - 1)
            throw new ArgumentException($"\"{path}\" is not of the form /service/method", nameof(path));
        Path = path;
        Service = path[1..slash];
        Name = path[(slash + 1)..];
        Kind = kind;
        MayWait = IsLongLived = kind != MethodType.Unary;
    }

    /// <summary>The path, <c>/etcdserverpb.KV/Put</c>.</summary>
    public string Path { get; }

    /// <summary>The service, <c>etcdserverpb.KV</c>.</summary>
    public string Service { get; }

    /// <summary>The method, <c>Put</c>.</summary>
    public string Name { get; }

    /// <summary>The paths at which a JSON gateway serves the method.</summary>
    public IReadOnlyList<string> HttpPaths { get; private set; } = [];

    /// <summary>Which sides are streams.</summary>
    public MethodType Kind { get; }

    /// <summary>
    /// Whether a call may stay open indefinitely. A shutdown cancels such calls instead of waiting for them.
    /// Unary calls never count, even if they wait: the client's retry at another server would race with the cleanup
    /// of the cancelled call.
    /// </summary>
    public bool IsLongLived { get; private set; }

    /// <summary>Whether a call can last indefinitely, and therefore counts its request as session memory.</summary>
    public bool MayWait { get; private set; }

    internal bool IsEssential { get; private set; }

    /// <summary>The type of the request messages.</summary>
    public abstract MessageDescriptor Request { get; }

    /// <summary>The type of the response messages.</summary>
    public abstract MessageDescriptor Response { get; }

    /// <summary>
    /// Arbitrary state for the code that defines the method, such as the method's counters. Set it before the host
    /// starts.
    /// </summary>
    public object? Tag { get; set; }

    /// <summary>
    /// Creates a unary method. The complete request is read before the handler runs. As in the other factory methods,
    /// the optional <c>reader</c> is a fast path for parsing that is tried before <c>parser</c>.
    /// </summary>
    public static GrpcMethod Unary<TRequest, TResponse>(
        string path, MessageParser<TRequest> parser, Func<TRequest, GrpcCall, ValueTask<TResponse>> handler,
        GrpcMessageReader<TRequest>? reader = null)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new() =>
        new UnaryMethod<TRequest, TResponse>(path, parser, handler, reader);

    /// <summary>
    /// Creates a unary method whose handler may write the response to <see cref="GrpcCall.Output"/> and return null.
    /// </summary>
    public static GrpcMethod LargeUnary<TRequest, TResponse>(
        string path, MessageParser<TRequest> parser, Func<TRequest, GrpcCall, ValueTask<TResponse?>> handler,
        GrpcMessageReader<TRequest>? reader = null)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new() =>
        new LargeUnaryMethod<TRequest, TResponse>(path, parser, handler, reader);

    /// <summary>Creates a server-streaming method, whose handler writes to <see cref="GrpcCall.Output"/>.</summary>
    public static GrpcMethod ServerStreaming<TRequest, TResponse>(
        string path, MessageParser<TRequest> parser, Func<TRequest, GrpcCall, Task> handler,
        GrpcMessageReader<TRequest>? reader = null)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new() =>
        new ServerStreamingMethod<TRequest, TResponse>(path, parser, handler, reader);

    /// <summary>
    /// Creates a bidirectional method, whose handler writes to <see cref="GrpcCall.Output"/>. The response headers are
    /// sent before the handler runs, because clients wait for them before they write.
    /// </summary>
    public static GrpcMethod Duplex<TRequest, TResponse>(
        string path, MessageParser<TRequest> parser, Func<GrpcStreamReader<TRequest>, GrpcCall, Task> handler,
        GrpcMessageReader<TRequest>? reader = null)
        where TRequest : class, IMessage<TRequest>, new()
        where TResponse : class, IMessage<TResponse>, new() =>
        new BidirectionalMethod<TRequest, TResponse>(path, parser, handler, reader);

    /// <summary>
    /// Declares that this stream ends by itself, so that a shutdown lets it finish like a unary call. Returns this.
    /// </summary>
    public GrpcMethod Finite()
    {
        MayWait = IsLongLived = false;
        return this;
    }

    /// <summary>Declares that a call of this unary method can wait indefinitely. Returns this.</summary>
    public GrpcMethod Blocking()
    {
        MayWait = true;
        return this;
    }

    /// <summary>Declares that the memory budget must always have room for a few calls. Returns this.</summary>
    public GrpcMethod Essential()
    {
        IsEssential = true;
        return this;
    }

    /// <summary>Sets <see cref="HttpPaths"/>. Returns this.</summary>
    public GrpcMethod At(params string[] httpPaths)
    {
        HttpPaths = httpPaths;
        return this;
    }

    /// <summary>Registers the method with Grpc.AspNetCore.</summary>
    internal abstract void AddTo(ServiceMethodProviderContext<GrpcCall> methods, HostState host);
}
