using System.Threading.Tasks.Sources;

namespace EtcdNet.Server.Consensus;

/// <summary>A client that waits for a read to be confirmed. Whoever removes it from its <see cref="ReadRound"/> tells it.</summary>
internal sealed class PendingRead(IWaitingClient client) : IValueTaskSource, IAnswer
{
    // Told only by threads that hold nothing.
    private ManualResetValueTaskSourceCore<bool> _core;
    private bool _isCompleted;

    public IWaitingClient Client { get; } = client;

    /// <summary>Why the read cannot be made; null when it can.</summary>
    public Exception? Error { get; set; }

    public ValueTask Task => new(this, _core.Version);

    /// <inheritdoc/>
    public void TellHere()
    {
        // A round whose completion failed is completed again when the member stops.
        if (Interlocked.Exchange(ref _isCompleted, true))
            return;
        if (Error is { } error)
            _core.SetException(error);
        else
            _core.SetResult(true);
    }

    public void GetResult(short token) => _core.GetResult(token);

    public ValueTaskSourceStatus GetStatus(short token) => _core.GetStatus(token);

    public void OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _core.OnCompleted(continuation, state, token, flags);
}
