namespace EtcdNet.Peer.Transport;

/// <summary>Cancels a connection that is idle for too long.</summary>
internal sealed class IdleWatchdog : IDisposable
{
    private readonly CancellationTokenSource _cancellation;
    private readonly ITimer _timer;

    public IdleWatchdog(PeerTransportOptions options, CancellationToken cancellation)
    {
        _cancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        _timer = options.Time.CreateTimer(
            static source => Cancellation.TryCancel((CancellationTokenSource)source!), _cancellation, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        Token = _cancellation.Token;
    }

    public CancellationToken Token { get; }

    /// <summary>Restarts the timer. The token is cancelled unless this is called again within the given time.</summary>
    public void Expect(TimeSpan within) => _timer.Change(within, Timeout.InfiniteTimeSpan);

    public void Dispose()
    {
        _timer.Dispose();
        _cancellation.Dispose();
    }
}
