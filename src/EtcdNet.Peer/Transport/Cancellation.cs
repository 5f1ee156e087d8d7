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
            // The operation has already finished. This happens when a timer fires while it is being disposed, or when a
            // replaced connection ends just as it is being closed.
        }
    }
}
