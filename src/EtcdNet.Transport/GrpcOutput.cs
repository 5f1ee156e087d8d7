using System.Buffers;
using System.IO.Pipelines;
using EtcdNet.Transport.Dispatch;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Transport;

/// <summary>
/// Sends the responses of a call through the stream writer of Grpc.AspNetCore: message objects, messages that are
/// already encoded, and messages that are produced while they are sent. One writer at a time. Every member throws
/// once the call has ended, because the response body may then belong to another call.
/// </summary>
public sealed class GrpcOutput : IBufferWriter<byte>
{
    /// <summary>Only <see cref="FlushAsync"/> flushes, so that several messages can be sent together.</summary>
    private static readonly WriteOptions s_withoutFlush = new(WriteFlags.BufferHint);

    private readonly GrpcCall _call;
    private readonly IServerStreamWriter<OutgoingMessage> _responses;
    private readonly IGrpcObserver? _observer;
    private readonly OutgoingMessage _message = new();

    internal GrpcOutput(GrpcCall call, IServerStreamWriter<OutgoingMessage> responses, IGrpcObserver? observer)
    {
        (_call, _responses, _observer) = (call, responses, observer);
        responses.WriteOptions = s_withoutFlush;
    }

    /// <summary>
    /// The number of bytes of the current message that are not written yet. If the call ends while bytes are missing,
    /// its stream is reset.
    /// </summary>
    public long Missing { get; private set; }

    /// <summary>Whether the memory budget has room for optional buffers.</summary>
    public bool HasSpareMemory => TryReserveSpare(0);

    /// <summary>The size of the most recent message.</summary>
    internal long Size => _message.Size;

    internal bool HasMessage => _message.Destination is not null;

    private IBufferWriter<byte> Destination
    {
        get
        {
            _call.ThrowIfEnded();
            return _message.Destination ?? throw new InvalidOperationException("no message has been started");
        }
    }

    /// <summary>Starts a message, whose bytes are then written to this writer.</summary>
    /// <exception cref="RpcException">No message can be that large.</exception>
    /// <exception cref="OperationCanceledException">The client has gone.</exception>
    public ValueTask BeginAsync(long size) => size <= int.MaxValue
        ? AddAsync(message: null, (int)size)
        : throw new RpcException(new Status(
            StatusCode.ResourceExhausted, $"grpc: trying to send message larger than max ({size} vs. {int.MaxValue})"));

    /// <summary>Reserves spare memory for bytes that will be written without waiting for the client.</summary>
    public bool TryReserveSpare(long bytes) => _call.Memory.TryReserveSpare(bytes);

    /// <summary>Sends a message.</summary>
    /// <exception cref="OperationCanceledException">The token was cancelled, or the client has gone.</exception>
    public async ValueTask WriteAsync(IMessage message, CancellationToken cancellation)
    {
        ArgumentNullException.ThrowIfNull(message);
        cancellation.ThrowIfCancellationRequested();
        await AddAsync(message).ConfigureAwait(false);
        await FlushAsync(cancellation).ConfigureAwait(false);
    }

    /// <summary>Sends small messages together.</summary>
    /// <exception cref="OperationCanceledException">The token was cancelled, or the client has gone.</exception>
    public async ValueTask WriteAsync(IReadOnlyList<IMessage> messages, CancellationToken cancellation)
    {
        ArgumentNullException.ThrowIfNull(messages);
        cancellation.ThrowIfCancellationRequested();
        for (int i = 0; i < messages.Count; i++)
            await AddAsync(messages[i]).ConfigureAwait(false);
        await FlushAsync(cancellation).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public void Advance(int count)
    {
        if (count > Missing)
            throw new InvalidOperationException($"a message of {_call.Method.Path} is longer than announced");
        Destination.Advance(count);
        Missing -= count;
    }

    /// <inheritdoc/>
    public Memory<byte> GetMemory(int sizeHint = 0) => Destination.GetMemory(sizeHint);

    /// <inheritdoc/>
    public Span<byte> GetSpan(int sizeHint = 0) => Destination.GetSpan(sizeHint);

    /// <summary>
    /// Sends what was written, and waits while HTTP/2 flow control allows no more data to the client.
    /// </summary>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    public ValueTask FlushAsync(CancellationToken cancellation) =>
        FlushAsync(_call.Http.Response.BodyWriter, cancellation);

    internal static ValueTask FlushAsync(PipeWriter body, CancellationToken cancellation)
    {
        // Do not pass the token: Kestrel resets the stream when a flush's token is cancelled, and the client would get
        // no status.
        ValueTask<FlushResult> flushing = body.FlushAsync(CancellationToken.None);
        if (!flushing.IsCompletedSuccessfully)
            return AwaitAsync(body, flushing, cancellation);
        _ = flushing.Result;
        // A flush succeeds even if the client has disconnected, because Kestrel silently discards the bytes. Only
        // the token reveals the disconnect.
        cancellation.ThrowIfCancellationRequested();
        return ValueTask.CompletedTask;
    }

    /// <summary>Writes a message without flushing it.</summary>
    private ValueTask AddAsync(IMessage message) => AddAsync(message, message.CalculateSize());

    internal async ValueTask AddAsync(IMessage? message, int size)
    {
        _call.ThrowIfEnded();
        if (Missing > 0)
        {
            throw new InvalidOperationException(
                $"a message of {_call.Method.Path} starts while {Missing} bytes of another one are missing");
        }
        // Set Missing to 1 during the write, so that the message counts as incomplete if the marshaller fails.
        (_message.Message, _message.Size, Missing) = (message, size, 1);
        try
        {
            await _responses.WriteAsync(_message).ConfigureAwait(false);
        }
        catch (InvalidOperationException error) when (_call.IsAborted)
        {
            Missing = 0;
            throw new OperationCanceledException("the client has gone", error, _call.Cancellation);
        }
        Missing = message is null ? size : 0;
        _observer?.MessageSent(_call.Method, size);
    }

    private static async ValueTask AwaitAsync(
        PipeWriter body, ValueTask<FlushResult> flushing, CancellationToken cancellation)
    {
        using (cancellation.UnsafeRegister(static body => CancelFlush((PipeWriter)body!), body))
            await flushing.ConfigureAwait(false);
        cancellation.ThrowIfCancellationRequested();
    }

    private static void CancelFlush(PipeWriter body)
    {
        try
        {
            body.CancelPendingFlush();
        }
        catch (Exception error) when (error is IOException or InvalidOperationException or OperationCanceledException)
        {
            // The stream has already ended, so there is no pending flush to cancel.
        }
    }
}
