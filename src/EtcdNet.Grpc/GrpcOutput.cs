using System.Buffers;
using System.IO.Pipelines;
using EtcdNet.Grpc.Hosting;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Grpc;

/// <summary>
/// Sends messages that are encoded already or are made while they are sent. The package takes whole objects only: an event for a thousand
/// watchers would be encoded a thousand times, and a range of a million keys be in memory. One writer at a time.
/// </summary>
public sealed class GrpcOutput : IBufferWriter<byte>
{
    private readonly GrpcCall _call;
    private readonly GrpcMethod _method;
    private readonly HttpResponse _response;
    private readonly PipeWriter _body;
    private readonly IGrpcObserver? _observer;

    internal GrpcOutput(GrpcCall call, IGrpcObserver? observer)
    {
        _call = call;
        _method = call.Method;
        _response = call.Http.Response;
        _body = _response.BodyWriter;
        _observer = observer;
    }

    /// <summary>Size of the message that was begun last.</summary>
    internal long Size { get; private set; }

    /// <summary>Bytes of the message that was begun; a call that ends before they are written cuts its stream.</summary>
    public long Missing { get; private set; }

    /// <summary>Begins a message, whose bytes are then written to this writer.</summary>
    /// <exception cref="RpcException">No message can be that large.</exception>
    public ValueTask BeginAsync(long size)
    {
        ThrowIfBusy();
        if (size > int.MaxValue)
            throw new RpcException(new Status(StatusCode.ResourceExhausted, $"grpc: trying to send message larger than max ({size} vs. {int.MaxValue})"));
        // Kestrel's headers come first, or a later status would be put into them.
        if (!_response.HasStarted && _response.StartAsync() is { IsCompletedSuccessfully: false } starting)
            return BeginAsync(size, starting);
        Begin(size);
        return ValueTask.CompletedTask;
    }

    /// <summary>Sends a message.</summary>
    /// <exception cref="OperationCanceledException">The token fired.</exception>
    public async ValueTask WriteAsync(IMessage message, CancellationToken cancellation)
    {
        ArgumentNullException.ThrowIfNull(message);
        cancellation.ThrowIfCancellationRequested();
        ThrowIfBusy();
        await _response.StartAsync(CancellationToken.None).ConfigureAwait(false);
        Add(message);
        await FlushAsync(cancellation).ConfigureAwait(false);
    }

    /// <summary>Sends small messages together.</summary>
    /// <exception cref="OperationCanceledException">The token fired.</exception>
    public async ValueTask WriteAsync(IReadOnlyList<IMessage> messages, CancellationToken cancellation)
    {
        ArgumentNullException.ThrowIfNull(messages);
        cancellation.ThrowIfCancellationRequested();
        ThrowIfBusy();
        await _response.StartAsync(CancellationToken.None).ConfigureAwait(false);
        for (int i = 0; i < messages.Count; i++)
            Add(messages[i]);
        await FlushAsync(cancellation).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public void Advance(int count)
    {
        if (count > Missing)
            throw new InvalidOperationException($"a message of {_method.Path} is longer than it was said to be");
        _body.Advance(count);
        Missing -= count;
    }

    /// <inheritdoc/>
    public Memory<byte> GetMemory(int sizeHint = 0) => _body.GetMemory(sizeHint);

    /// <inheritdoc/>
    public Span<byte> GetSpan(int sizeHint = 0) => _body.GetSpan(sizeHint);

    /// <summary>Sends what was written and waits while the client's window is closed.</summary>
    /// <exception cref="OperationCanceledException">The token fired.</exception>
    public ValueTask FlushAsync(CancellationToken cancellation)
    {
        ValueTask<FlushResult> flushing = _body.FlushAsync(cancellation);
        if (!flushing.IsCompletedSuccessfully)
            return AwaitAsync(flushing, cancellation);
        _ = flushing.Result;
        // Kestrel takes the bytes for a client that is gone without a word.
        cancellation.ThrowIfCancellationRequested();
        return ValueTask.CompletedTask;
    }

    private async ValueTask BeginAsync(long size, Task starting)
    {
        await starting.ConfigureAwait(false);
        Begin(size);
    }

    private void ThrowIfBusy()
    {
        // Later the response is that of another call.
        _ = _call.Http;
        if (Missing > 0)
            throw new InvalidOperationException($"a message of {_method.Path} begins where {Missing} bytes of another one are missing");
    }

    private void Add(IMessage message)
    {
        // Torn, unless all of it is written.
        Missing = 1;
        (Size, Missing) = (MessagePrefix.WriteWith(_body, message), 0);
        _observer?.MessageSent(_method, (int)Size);
    }

    private void Begin(long size)
    {
        MessagePrefix.Write(_body, (int)size);
        Missing = Size = size;
        _observer?.MessageSent(_method, (int)size);
    }

    private static async ValueTask AwaitAsync(ValueTask<FlushResult> flushing, CancellationToken cancellation)
    {
        await flushing.ConfigureAwait(false);
        cancellation.ThrowIfCancellationRequested();
    }
}
