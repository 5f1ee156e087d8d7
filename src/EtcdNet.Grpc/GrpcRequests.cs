using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using EtcdNet.Grpc.Hosting;
using Grpc.Core;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Grpc;

/// <summary>The client's messages of a stream. One reader at a time.</summary>
/// <typeparam name="T">The type of the messages.</typeparam>
public sealed class GrpcRequests<T>
    where T : class
{
    /// <summary>Bounds what is parsed before the handler has seen any of it: some hundred renewals of leases.</summary>
    private const int FollowingBytesMax = 4 << 10;

    private readonly GrpcCall _call;
    private readonly HostState _host;
    private readonly IRequestParser<T> _parser;
    private readonly PipeReader _body;

    internal GrpcRequests(GrpcCall call, HostState host, IRequestParser<T> parser)
    {
        (_call, _host, _parser) = (call, host, parser);
        _body = call.Http.Request.BodyReader;
    }

    /// <summary>
    /// The next one; null when the client sends no more. When that is because it has left, the call is cancelled, and its handler returns: most streams end so,
    /// and each exception costs more than the rest of a short one.
    /// </summary>
    /// <exception cref="RpcException">What has come is no message, with grpc-go's text.</exception>
    /// <exception cref="OperationCanceledException">The token fired, or the host stops.</exception>
    public ValueTask<T?> ReadAsync(CancellationToken cancellation) => ReadAsync(following: null, cancellation);

    /// <summary>As <see cref="ReadAsync(CancellationToken)"/>, and adds small messages that have arrived behind it to <paramref name="following"/>.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<T?> ReadAsync(Queue<T>? following, CancellationToken cancellation)
    {
        while (true)
        {
            // Later the body is that of another call.
            _ = _call.Http;
            ReadResult read;
            try
            {
                read = await _body.ReadAsync(cancellation).ConfigureAwait(false);
            }
            catch (Exception error)
            {
                return _call.ReadingBroke(error) is { } failure ? throw failure : null;
            }
            ReadOnlySequence<byte> buffer = read.Buffer;
            if (TryTake(buffer, following, out T? message))
                return message;
            _body.AdvanceTo(buffer.Start, buffer.End);
            if (!read.IsCompleted)
                continue;
            if (!buffer.IsEmpty)
                throw new RpcException(RequestFault.Truncated);
            _call.ReadingEnded();
            return null;
        }
    }

    /// <summary>Takes the first message, if it is there as a whole.</summary>
    private bool TryTake(in ReadOnlySequence<byte> buffer, Queue<T>? following, out T? message)
    {
        message = null;
        if (MessagePrefix.Read(buffer) is not { } prefix)
            return false;
        int maxSize = _host.Options.MaxReceiveMessageSize;
        if (RequestFault.Of(prefix, maxSize) is { } fault)
        {
            _body.AdvanceTo(buffer.Start, buffer.End);
            throw new RpcException(fault);
        }
        if (buffer.Length - MessagePrefix.Size < prefix.Length)
            return false;
        ReadOnlySequence<byte> payload = buffer.Slice(MessagePrefix.Size, prefix.Length);
        SequencePosition end = payload.End;
        try
        {
            message = _parser.Read(prefix.Flag == 1 ? Unpack(payload, maxSize) : payload, _host);
            if (following is not null)
                end = buffer.GetPosition(TakeFollowing(buffer.Slice(end).First, following), end);
        }
        finally
        {
            _body.AdvanceTo(end);
        }
        return true;
    }

    /// <summary>Takes whole, uncompressed messages, and gives the number of their bytes.</summary>
    private int TakeFollowing(ReadOnlyMemory<byte> bytes, Queue<T> following)
    {
        int limit = Math.Min(bytes.Length, Math.Min(FollowingBytesMax, _host.Options.MaxReceiveMessageSize));
        int taken = 0;
        try
        {
            while (limit - taken - MessagePrefix.Size is >= 0 and var room && MessagePrefix.Read(bytes.Span[taken..]) is { Flag: 0 } prefix && prefix.Length <= room)
            {
                following.Enqueue(_parser.Read(new ReadOnlySequence<byte>(bytes.Slice(taken + MessagePrefix.Size, (int)prefix.Length)), _host));
                taken += MessagePrefix.Size + (int)prefix.Length;
            }
        }
        catch (RpcException)
        {
            // The next read refuses it, after those before it are answered.
        }
        return taken;
    }

    private ReadOnlySequence<byte> Unpack(in ReadOnlySequence<byte> payload, int maxSize)
    {
        // Other encodings are refused before the call begins.
        if (_call.Http.Request.Headers.GrpcEncoding.ToString() is "" or "identity")
            throw new RpcException(RequestFault.NotCompressed);
        return LimitedGzip.Unpack(payload, maxSize);
    }
}
