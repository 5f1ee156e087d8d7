using System.Buffers;
using System.Diagnostics;
using EtcdNet.Core.Calls;
using EtcdNet.Transport;
using Google.Protobuf;

namespace EtcdNet.Api.Rpc;

/// <summary>Adapts the incoming messages of a gRPC stream to the services' interface.</summary>
internal sealed class RequestStream<T>(GrpcStreamReader<T> requests) : IRequestStream<T>
    where T : class, IMessage<T>
{
    public ValueTask<T?> ReadAsync(CancellationToken cancellation) => requests.ReadAsync(cancellation);

    public ValueTask<T?> ReadAsync(Queue<T> following, Func<int, bool> hasRoom, CancellationToken cancellation) =>
        requests.ReadAsync(following, hasRoom, cancellation);
}

/// <summary>Adapts the outgoing side of a gRPC stream to the services' interface.</summary>
internal sealed class ResponseStream<T>(GrpcOutput output) : IResponseStream<T>, IRawResponseStream
    where T : class, IMessage<T>
{
    // A stream flushes once it has buffered a number of bytes. Each flush of the minimum or more costs a thread pool
    // dispatch and a system call, so that number doubles while the client keeps up and memory is spare. New streams and
    // slow clients get the minimum, and a pause lowers the number, because there may be thousands of streams.
    private const int UnflushedBytesMin = 4 << 10;
    private const int UnflushedBytesAfterPause = 16 << 10;
    private const int UnflushedBytesMax = 64 << 10;
    private const int PromptFlushMilliseconds = 10;

    private int _unflushed;
    private int _unflushedMax = UnflushedBytesMin;

    public ValueTask WriteAsync(T message, CancellationToken cancellation)
    {
        _unflushed = 0;
        return output.WriteAsync(message, cancellation);
    }

    public ValueTask WriteAsync(IReadOnlyList<T> messages, CancellationToken cancellation)
    {
        _unflushed = 0;
        return output.WriteAsync(messages, cancellation);
    }

    public async ValueTask WriteRawAsync(ReadOnlyMemory<byte> head, ReadOnlyMemory<byte> body, CancellationToken cancellation)
    {
        await BeginRawAsync(head, body.Length, cancellation).ConfigureAwait(false);
        await WritePartAsync(body, cancellation).ConfigureAwait(false);
    }

    public async ValueTask BeginRawAsync(ReadOnlyMemory<byte> head, long bodySize, CancellationToken cancellation)
    {
        cancellation.ThrowIfCancellationRequested();
        await output.BeginAsync(head.Length + bodySize).ConfigureAwait(false);
        await WritePartAsync(head, cancellation).ConfigureAwait(false);
    }

    public ValueTask WritePartAsync(ReadOnlyMemory<byte> part, CancellationToken cancellation)
    {
        if (_unflushed + part.Length >= _unflushedMax)
            return WriteInChunksAsync(part, cancellation);
        Write(part.Span);
        return ValueTask.CompletedTask;
    }

    public ValueTask FlushAsync(CancellationToken cancellation) => FlushAsync(UnflushedBytesAfterPause, cancellation);

    private async ValueTask FlushAsync(int nextBytesMax, CancellationToken cancellation)
    {
        int next = Math.Min(2 * _unflushedMax, nextBytesMax);
        (_unflushed, _unflushedMax) = (0, UnflushedBytesMin);
        ValueTask flushing = output.FlushAsync(cancellation);
        long? waitingSince = flushing.IsCompleted ? null : Stopwatch.GetTimestamp();
        await flushing.ConfigureAwait(false);
        if (waitingSince is not { } since
            || (Stopwatch.GetElapsedTime(since).TotalMilliseconds < PromptFlushMilliseconds && output.HasSpareMemory))
            _unflushedMax = next;
    }

    private async ValueTask WriteInChunksAsync(ReadOnlyMemory<byte> part, CancellationToken cancellation)
    {
        try
        {
            while (_unflushed + part.Length >= _unflushedMax)
            {
                int count = _unflushedMax - _unflushed;
                Write(part.Span[..count]);
                part = part[count..];
                await FlushAsync(UnflushedBytesMax, cancellation).ConfigureAwait(false);
            }
        }
        finally
        {
            // Finish the message even on cancellation. A status can follow a complete message, but a partial one would
            // reset the stream. A large rest needs spare memory, because thousands of streams can be canceled at once.
            if (part.Length <= Math.Max(_unflushedMax, UnflushedBytesAfterPause) || output.TryReserveSpare(part.Length))
                Write(part.Span);
        }
    }

    private void Write(ReadOnlySpan<byte> bytes)
    {
        output.Write(bytes);
        _unflushed += bytes.Length;
    }
}
