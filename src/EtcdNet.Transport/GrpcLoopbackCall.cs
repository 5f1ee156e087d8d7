using System.Buffers;
using System.IO.Pipelines;
using EtcdNet.Memory;
using EtcdNet.Transport.Connections;
using EtcdNet.Transport.Dispatch;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Transport;

/// <summary>
/// One call of <see cref="GrpcLoopback"/>, which must be disposed. It supports one sender and one receiver at a time.
/// </summary>
public sealed class GrpcLoopbackCall : IAsyncDisposable
{
    // The pipes' backpressure threshold: a flush waits while this many written bytes are still unread.
    private const int BufferBytes = 64 << 10;

    // One event can reach thousands of watch streams at once, and none of them has reserved memory for it.
    private const int DuplexBufferBytes = 4 << 10;

    private static readonly PipeOptions s_requestOptions = Options(PipeScheduler.ThreadPool, pool: null, BufferBytes);

    private readonly LoopbackFeatures _features;
    private readonly Pipe _requests = new(s_requestOptions);
    private readonly Pipe _responses;
    private long _unreadBytes;

    internal GrpcLoopbackCall(
        Calls calls, GrpcMethod method, IHeaderDictionary metadata, ConnectionState? connection, IMessage? request,
        MemoryReservation? reserved, CancellationToken aborted)
    {
        // The reader of a unary response continues on the thread that wrote it, which saves a thread switch per call.
        PipeScheduler reader = method.Kind == MethodType.Unary ? PipeScheduler.Inline : PipeScheduler.ThreadPool;
        int bufferBytes = method.Kind == MethodType.DuplexStreaming ? DuplexBufferBytes : BufferBytes;
        _responses = new Pipe(Options(reader, connection?.Pool, bufferBytes));
        _features = new LoopbackFeatures(_requests.Reader, _responses.Writer, aborted) { Reserved = reserved };
        HttpContext http = _features.NewRequest(method.Path, metadata);
        if (request is not null)
        {
            Write(request);
            CompleteRequests();
        }
        End = RunAsync(calls, http, connection);
    }

    /// <summary>The status; completes when the call has ended. Never faults.</summary>
    public Task<(StatusCode Code, string Message)> End { get; }

    /// <summary>Sends a message. Returns false if the call has ended.</summary>
    public async ValueTask<bool> SendAsync(IMessage request)
    {
        ArgumentNullException.ThrowIfNull(request);
        Write(request);
        FlushResult flushed = await _requests.Writer.FlushAsync().ConfigureAwait(false);
        return !flushed.IsCompleted;
    }

    /// <summary>Signals that there are no more requests.</summary>
    public void CompleteRequests() => _requests.Writer.Complete();

    /// <summary>Waits for the next response message, whose bytes are then read with <see cref="ReadAsync"/>.</summary>
    /// <returns>The size of the message, or null if there are no more; <see cref="End"/> then has the status.</returns>
    public async ValueTask<long?> NextMessageAsync()
    {
        if (_unreadBytes > 0)
            throw new InvalidOperationException("the previous message has not been read completely");
        ReadResult read = await _responses.Reader.ReadAtLeastAsync(MessagePrefix.Size).ConfigureAwait(false);
        if (MessagePrefix.Read(read.Buffer) is not { } prefix)
        {
            _responses.Reader.AdvanceTo(read.Buffer.End);
            return null;
        }
        _responses.Reader.AdvanceTo(read.Buffer.GetPosition(MessagePrefix.Size));
        return _unreadBytes = prefix.Length;
    }

    /// <summary>Reads the next part of the current message.</summary>
    /// <param name="consume">
    /// Receives the unread bytes of the message that have arrived, and returns how many it has consumed. If it
    /// returns 0, it is called again when there are more.
    /// </param>
    /// <returns>False if the call ended in the middle of the message; <see cref="End"/> then has the status.</returns>
    public async ValueTask<bool> ReadAsync(Func<ReadOnlySequence<byte>, long> consume)
    {
        ArgumentNullException.ThrowIfNull(consume);
        if (_unreadBytes == 0)
        {
            consume(ReadOnlySequence<byte>.Empty);
            return true;
        }
        PipeReader reader = _responses.Reader;
        while (true)
        {
            ReadResult read = await reader.ReadAsync().ConfigureAwait(false);
            ReadOnlySequence<byte> buffer = read.Buffer;
            bool hasRest = buffer.Length >= _unreadBytes;
            if (read.IsCompleted && !hasRest)
            {
                reader.AdvanceTo(buffer.End);
                return false;
            }
            long consumed = consume(hasRest ? buffer.Slice(0, _unreadBytes) : buffer);
            if (consumed > 0)
            {
                _unreadBytes -= consumed;
                reader.AdvanceTo(buffer.GetPosition(consumed));
                return true;
            }
            if (hasRest)
                throw new InvalidOperationException("the rest of a message was not consumed");
            reader.AdvanceTo(buffer.Start, buffer.End);
        }
    }

    /// <summary>Aborts the call, like a client disconnect, if it is still running.</summary>
    public async ValueTask DisposeAsync()
    {
        _features.Abort();
        // Unblocks a handler that is waiting for its responses to be read.
        _responses.Reader.Complete();
        await End.ConfigureAwait(false);
        _requests.Writer.Complete();
        _features.Dispose();
    }

    private void Write(IMessage request) => MessagePrefix.WriteWith(_requests.Writer, request);

    private async Task<(StatusCode Code, string Message)> RunAsync(
        Calls calls, HttpContext http, ConnectionState? connection)
    {
        await calls.RunAsync(http, http.Features.GetRequiredFeature<IHttpRequestFeature>(), connection)
            .ConfigureAwait(false);
        _responses.Writer.Complete();
        _requests.Reader.Complete();
        return StatusFields.Read(http.Response.Headers);
    }

    private static PipeOptions Options(PipeScheduler readerScheduler, MemoryPool<byte>? pool, int bufferBytes) => new(
        pool, readerScheduler, pauseWriterThreshold: bufferBytes, resumeWriterThreshold: bufferBytes / 2,
        useSynchronizationContext: false);
}
