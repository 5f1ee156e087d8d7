namespace EtcdNet.Http2.Sockets;

/// <summary>
/// Hands received bytes straight to the reader of a connection's pipe while it waits and has used all before them: for a small request the pipe costs more than
/// its frames do. The reader opens it before each wait and closes it after, so that it never works on two threads.
/// </summary>
internal sealed class PipeBypass
{
    private State _state;
    private long _piped;
    private long _consumed;
    private TaskCompletionSource? _closed;

    private enum State
    {
        Closed,
        Open,
        InUse,
        Closing,
    }

    /// <summary>Gets bytes that are valid during the call, and gives how many it has used. Must not throw. Set before it is opened.</summary>
    public Func<ReadOnlyMemory<byte>, int>? Reader { get; set; }

    /// <summary>The reader is about to wait for the pipe.</summary>
    /// <param name="consumed">All that was ever taken out of the pipe.</param>
    public void Open(long consumed)
    {
        _consumed = consumed;
        Interlocked.Exchange(ref _state, State.Open);
    }

    /// <summary>The reader's wait is over. Completes when it is not being called.</summary>
    public Task CloseAsync()
    {
        while (Interlocked.CompareExchange(ref _state, State.Closed, State.Open) == State.InUse)
        {
            TaskCompletionSource closed = _closed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            if (Interlocked.CompareExchange(ref _state, State.Closing, State.InUse) == State.InUse)
                return closed.Task;
        }
        return Task.CompletedTask;
    }

    /// <summary>Offers the next bytes, and gives those that have to go into the pipe. One thread at a time.</summary>
    public ReadOnlyMemory<byte> Offer(ReadOnlyMemory<byte> bytes)
    {
        if (Reader is { } reader && Interlocked.CompareExchange(ref _state, State.InUse, State.Open) == State.Open)
        {
            if (_consumed == _piped)
                bytes = bytes[reader(bytes)..];
            if (Interlocked.CompareExchange(ref _state, State.Open, State.InUse) == State.Closing)
                _closed!.SetResult();
        }
        _piped += bytes.Length;
        return bytes;
    }
}
