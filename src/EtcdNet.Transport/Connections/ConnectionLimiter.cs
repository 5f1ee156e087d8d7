namespace EtcdNet.Transport.Connections;

/// <summary>Limits the connections of one listener. The accept loop waits here while the limit is reached.</summary>
/// <param name="max">The maximum number of open connections.</param>
/// <param name="time">The clock.</param>
internal sealed class ConnectionLimiter(int max, TimeProvider time)
{
    // The report is repeated, so that an alert lasts as long as the listener is full.
    private static readonly TimeSpan s_reportInterval = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private int _used;
    private TaskCompletionSource<bool>? _waiting;
    private bool _closed;

    /// <summary>Receives a description when the limit is reached, and while that lasts. It must not block.</summary>
    public Action<string>? Reached { get; set; }

    /// <summary>
    /// Waits for a free slot and takes it. Returns false after <see cref="Close"/>. One caller at a time.
    /// </summary>
    public ValueTask<bool> TakeAsync()
    {
        lock (_lock)
        {
            if (_closed)
                return new(false);
            if (_used < max)
            {
                _used++;
                return new(true);
            }

            _waiting = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
            return WaitAsync(_waiting.Task);
        }
    }

    /// <summary>Releases the slot of a closed connection.</summary>
    public void GiveBack()
    {
        lock (_lock)
        {
            if (_waiting is null)
                _used--;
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

    private async ValueTask<bool> WaitAsync(Task<bool> slot)
    {
        Report(null);
        using ITimer timer = time.CreateTimer(Report, null, s_reportInterval, s_reportInterval);
        return await slot.ConfigureAwait(false);

        void Report(object? _) => Reached?.Invoke($"{max} connections are open, so new ones wait");
    }
}
