using System.Threading.Channels;
using EtcdNet.Core.Calls;

namespace EtcdNet.Core.Tests;

internal sealed class FakeRequests<T> : IRequestStream<T>
    where T : class
{
    private readonly Channel<T> _channel = Channel.CreateUnbounded<T>();

    public void Send(T request) => Assert.True(_channel.Writer.TryWrite(request));

    public void HalfClose() => _channel.Writer.Complete();

    public void Fail(Exception reason) => _channel.Writer.Complete(reason);

    public async ValueTask<T?> ReadAsync(CancellationToken cancellation) =>
        await _channel.Reader.WaitToReadAsync(cancellation) ? await _channel.Reader.ReadAsync(cancellation) : null;
}

/// <summary>
/// The client side of a response stream. While its window is closed, the writer blocks as it does under flow control.
/// </summary>
internal class FakeResponses<T> : IResponseStream<T>
    where T : class
{
    private readonly Channel<T> _received = Channel.CreateUnbounded<T>();
    private TaskCompletionSource? _closed;

    public Exception? Failure { get; set; }

    public int Waiting => _received.Reader.Count;

    public void CloseWindow() =>
        Volatile.Write(ref _closed, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));

    public void OpenWindow() => Interlocked.Exchange(ref _closed, null)?.SetResult();

    public async ValueTask WriteAsync(T message, CancellationToken cancellation)
    {
        if (Failure is not null)
            throw Failure;
        if (Volatile.Read(ref _closed) is { } closed)
            await closed.Task.WaitAsync(cancellation);
        Assert.True(_received.Writer.TryWrite(message));
    }

    public async Task<T> NextAsync() => await _received.Reader.ReadAsync().AsTask().WaitAsync(Deadline.Limit);

    public bool TryNext(out T? message) => _received.Reader.TryRead(out message);
}
