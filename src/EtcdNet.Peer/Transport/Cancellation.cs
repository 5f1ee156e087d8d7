namespace EtcdNet.Peer.Transport;

/// <summary>Cancels an operation from another thread when it may have just finished.</summary>
internal static class Cancellation
{
    /// <summary>Cancels a source, unless its owner has already disposed of it.</summary>
    public static void TryCancel(CancellationTokenSource source)
    {
        try
        {
            source.Cancel();
        }
        catch (ObjectDisposedException)
        {
            // A timer's callback may run while the timer is disposed, and a replaced connection may end while it is closed.
        }
    }
}
