using System.Diagnostics;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using EtcdNet.Transport.Dispatch;
using Grpc.Core;
using Microsoft.AspNetCore.Connections;

namespace EtcdNet.Transport;

/// <summary>
/// Reads the requests of a stream from Grpc.AspNetCore, and reports errors as grpc-go does. One reader at a time.
/// </summary>
/// <typeparam name="T">The type of the messages.</typeparam>
public sealed class GrpcStreamReader<T>
    where T : class
{
    private readonly GrpcCall _call;
    private readonly IAsyncStreamReader<object> _messages;
    private Task<bool>? _pending;
    private bool _isBroken;
    private volatile bool _isClosed;

    internal GrpcStreamReader(GrpcCall call, IAsyncStreamReader<object> messages) =>
        (_call, _messages) = (call, messages);

    /// <summary>
    /// Returns the next message, or null if the client sends no more. If that is because the client has gone, the call
    /// is cancelled.
    /// </summary>
    /// <exception cref="RpcException">The client sent an invalid message.</exception>
    /// <exception cref="OperationCanceledException">The token was cancelled, or the host is stopping.</exception>
    public ValueTask<T?> ReadAsync(CancellationToken cancellation) =>
        ReadAsync(following: null, static _ => false, cancellation);

    /// <summary>
    /// Like <see cref="ReadAsync(CancellationToken)"/>, and adds further messages that have already arrived to
    /// <paramref name="following"/>, as long as <paramref name="hasRoom"/> accepts the number that it has added.
    /// </summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<T?> ReadAsync(Queue<T>? following, Func<int, bool> hasRoom, CancellationToken cancellation)
    {
        ObjectDisposedException.ThrowIf(_isClosed, this);
        if (cancellation.IsCancellationRequested)
            return Broken(new OperationCanceledException(cancellation));
        Task<bool> reading = _pending ??= MoveNextAsync();
        await ((Task)reading.WaitAsync(cancellation)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (_isClosed)
            throw new OperationCanceledException("the call has ended");
        if (!reading.IsCompleted)
            return Broken(new OperationCanceledException(cancellation));
        _pending = null;
        if (!reading.IsCompletedSuccessfully || _isBroken)
            return Failed(reading.Exception?.InnerException);
        T? message = reading.Result ? (T)_messages.Current : null;
        if (message is not null)
            _call.MessagesRead(following is null ? 1 : 1 + ReadAhead(following, hasRoom));
        return message;
    }

    /// <summary>
    /// Cancels and awaits a pending read, because the request body may be reused by another call after this one ends.
    /// </summary>
    internal async ValueTask CloseAsync()
    {
        _isClosed = true;
        if (_pending is not Task pending)
            return;
        if (!pending.IsCompleted)
            PendingRead.Cancel(_call.Http);
        await pending.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>
    /// Queues the messages that have already arrived. It stops at the first read that is still pending, has failed or
    /// has reached the end of the stream, and keeps that read for the next <c>ReadAsync</c>.
    /// </summary>
    /// <returns>The number of messages that were queued.</returns>
    private int ReadAhead(Queue<T> following, Func<int, bool> hasRoom)
    {
        int count = 0;
        for (; hasRoom(count); count++)
        {
            _pending = MoveNextAsync();
            if (_pending is not { IsCompletedSuccessfully: true, Result: true })
                return count;
            _pending = null;
            following.Enqueue((T)_messages.Current);
        }
        return count;
    }

    /// <summary>
    /// Waits for bytes before Grpc.AspNetCore reads them. Most streams end with a reset, whose exception each of that
    /// library's layers would throw again, which costs more than the rest of a short stream.
    /// </summary>
    private async Task<bool> MoveNextAsync()
    {
        PipeReader body = _call.Http.Request.BodyReader;
#pragma warning disable CA2012 // Completion does not consume the read.
        ValueTask<ReadResult> arriving = body.ReadAsync();
#pragma warning restore CA2012
        await new Completion(arriving);
        if (_isBroken = !arriving.IsCompletedSuccessfully)
            return false;
        ReadResult read = await arriving.ConfigureAwait(false);
        body.AdvanceTo(read.Buffer.Start);
        return !(_isBroken = read.IsCanceled) && await _messages.MoveNext(CancellationToken.None).ConfigureAwait(false);
    }

    /// <param name="error">Null if the transport aborted the read.</param>
    private T? Failed(Exception? error)
    {
        // Pass on a status from our own marshallers. It has an exception attached, unlike the errors of
        // Grpc.AspNetCore.
        if (error is RpcException { Status.DebugException: not null } ours)
            throw new RpcException(ours.Status);
        if (error is not (null or ConnectionResetException) && _call.FindRequestError() is { } fault)
            throw new RpcException(fault);
        return Broken(error ?? new IOException("the request was aborted"));
    }

    private T? Broken(Exception error) => _call.ReadingBroke(error) is { } failure ? throw failure : null;

    /// <summary>Awaits a read without taking its result, so that a failure is not thrown.</summary>
    private readonly struct Completion(ValueTask<ReadResult> read) : ICriticalNotifyCompletion
    {
        public bool IsCompleted => read.IsCompleted;

        public Completion GetAwaiter() => this;

        public void OnCompleted(Action continuation) =>
            read.ConfigureAwait(false).GetAwaiter().OnCompleted(continuation);

        public void UnsafeOnCompleted(Action continuation) =>
            read.ConfigureAwait(false).GetAwaiter().UnsafeOnCompleted(continuation);

        public void GetResult() => Debug.Assert(read.IsCompleted);
    }
}
