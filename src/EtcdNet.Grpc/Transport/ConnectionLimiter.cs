namespace EtcdNet.Grpc.Transport;

/// <summary>Limits the connections of one listener. The accept loop waits here while the limit is reached.</summary>
/// <param name="max">The maximum number of open connections.</param>
internal sealed class ConnectionLimiter(int max)
{
    private readonly Lock _lock = new();
    private int _free = max;
    private TaskCompletionSource<bool>? _waiting;
    private bool _closed;

    /// <summary>
    /// Waits for a free slot and takes it. Returns false after <see cref="Close"/>. One caller at a time.
    /// </summary>
    public ValueTask<bool> TakeAsync()
    {
        lock (_lock)
        {
            if (_closed)
                return new(false);
            if (_free > 0)
            {
                _free--;
                return new(true);
            }

            _waiting = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
            return new(_waiting.Task);
        }
    }

    /// <summary>Releases the slot of a closed connection.</summary>
    public void GiveBack()
    {
        lock (_lock)
        {
            if (_waiting is null)
                _free++;
            else
                _waiting.TrySetResult(true);
            _waiting = null;
        }
    }

    /// <summary>Makes the pending and all later calls to <see cref="TakeAsync"/> return false.</summary>
    public void Close()
    {
        lock (_lock)
        {
            _closed = true;
            _waiting?.TrySetResult(false);
            _waiting = null;
        }
    }
}
