using System.Buffers;
using System.IO.Pipelines;
using EtcdNet.Grpc.Hosting;
using EtcdNet.Grpc.Transport;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Grpc;

/// <summary>One call of <see cref="GrpcLoopback"/>. One sender and one receiver at a time. Dispose it in the end.</summary>
public sealed class GrpcLoopbackCall : IAsyncDisposable
{
    // A stream waits when its reader leaves this much; one answer of a unary call is taken as a whole.
    private const int StreamBufferBytes = 64 << 10;

    private static readonly PipeOptions s_limited = Options(StreamBufferBytes);
    private static readonly PipeOptions s_unlimited = Options(0);

    private readonly LoopbackFeatures _features;
    private readonly Pipe _requests = new(s_limited);
    private readonly Pipe _responses;

    internal GrpcLoopbackCall(Calls calls, GrpcMethod method, IHeaderDictionary metadata, ConnectionState? connection, IMessage? request, CancellationToken aborted)
    {
        _responses = new Pipe(method.Kind == MethodType.Unary ? s_unlimited : s_limited);
        _features = new LoopbackFeatures(_requests.Reader, _responses.Writer, aborted);
        HttpContext http = _features.NewRequest(method.Path, metadata);
        http.Features.Set(connection);
        if (request is not null)
        {
            Write(request);
            CompleteRequests();
        }
        End = RunAsync(calls, http, method.Path);
    }

    /// <summary>The status; completes when the call has ended. Never faults.</summary>
    public Task<(GrpcStatusCode Code, string Message)> End { get; }

    /// <summary>Sends a message. False when the call has ended and takes no more.</summary>
    public async ValueTask<bool> SendAsync(IMessage request)
    {
        ArgumentNullException.ThrowIfNull(request);
        Write(request);
        FlushResult flushed = await _requests.Writer.FlushAsync().ConfigureAwait(false);
        return !flushed.IsCompleted;
    }

    /// <summary>Says that there will be no more requests.</summary>
    public void CompleteRequests() => _requests.Writer.Complete();

    /// <summary>The next answer, or null when there are no more; <see cref="End"/> then says why.</summary>
    /// <typeparam name="T">What the answer is turned into while its bytes are there.</typeparam>
    public async ValueTask<T?> ReceiveAsync<T>(Func<ReadOnlySequence<byte>, T> decode)
        where T : class
    {
        ArgumentNullException.ThrowIfNull(decode);
        PipeReader reader = _responses.Reader;
        while (true)
        {
            ReadResult read = await reader.ReadAsync().ConfigureAwait(false);
            ReadOnlySequence<byte> buffer = read.Buffer;
            if (MessagePrefix.Read(buffer) is { } prefix && buffer.Length - MessagePrefix.Size >= prefix.Length)
            {
                ReadOnlySequence<byte> payload = buffer.Slice(MessagePrefix.Size, prefix.Length);
                T message = decode(payload);
                reader.AdvanceTo(payload.End);
                return message;
            }
            reader.AdvanceTo(buffer.Start, buffer.End);
            if (read.IsCompleted)
                return null;
        }
    }

    /// <summary>Ends the call if it goes on, as when a client leaves.</summary>
    public async ValueTask DisposeAsync()
    {
        _features.Abort();
        // A handler that waits for its reader is let go.
        _responses.Reader.Complete();
        await End.ConfigureAwait(false);
        _requests.Writer.Complete();
        _features.Dispose();
    }

    private void Write(IMessage request) => MessagePrefix.WriteWith(_requests.Writer, request);

    private async Task<(GrpcStatusCode Code, string Message)> RunAsync(Calls calls, HttpContext http, string path)
    {
        await calls.RunAsync(http, path, stream: null).ConfigureAwait(false);
        _responses.Writer.Complete();
        _requests.Reader.Complete();
        return StatusFields.Read(http.Response.Headers);
    }

    private static PipeOptions Options(int bytesMax) =>
        new(pauseWriterThreshold: bytesMax, resumeWriterThreshold: bytesMax / 2, useSynchronizationContext: false);
}
