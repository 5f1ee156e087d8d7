namespace EtcdNet.Epoll.Sockets;

/// <summary>
/// Passes received bytes directly to the reader of a connection's pipe, if that reader is waiting and has consumed all
/// earlier bytes. For a small request, the pipe costs more than parsing the frames. The reader opens the bypass before
/// each wait and closes it afterwards, so it never runs on two threads.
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

    /// <summary>
    /// Receives bytes that are valid only during the call, and returns how many it consumed. It must not throw, and
    /// must be set before the bypass is opened.
    /// </summary>
    public Func<ReadOnlyMemory<byte>, int>? Reader { get; set; }

    /// <summary>Opens the bypass before the reader waits on the pipe.</summary>
    /// <param name="consumed">The total number of bytes consumed from the pipe so far.</param>
    public void Open(long consumed)
    {
        _consumed = consumed;
        Interlocked.Exchange(ref _state, State.Open);
    }

    /// <summary>
    /// Closes the bypass after the wait. Completes when no call to <see cref="Reader"/> is in progress.
    /// </summary>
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

    /// <summary>Offers received bytes to the reader, and returns the rest for the pipe. One thread at a time.</summary>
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
