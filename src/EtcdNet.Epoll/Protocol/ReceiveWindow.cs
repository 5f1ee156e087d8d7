namespace EtcdNet.Epoll.Protocol;

/// <summary>
/// A flow-control window for received data (RFC 9113, section 5.2). The reading side consumes credit, and any thread
/// may return it.
/// </summary>
internal sealed class ReceiveWindow
{
    /// <summary>
    /// The most flow-control credit, in bytes, that accumulates before it is returned to the client. Returning it in
    /// bulk saves WINDOW_UPDATE frames.
    /// </summary>
    public const int WithheldBytesMax = 512 << 10;

    private readonly int _size;
    private int _left;
    private int _read;

    public ReceiveWindow(int size) => _left = _size = size;

    /// <summary>Consumes credit. Returns false if the client has exceeded the window.</summary>
    public bool TryTake(int bytes) => Interlocked.Add(ref _left, -bytes) >= 0;

    /// <summary>
    /// Records body bytes that were read. Returns the increment for a WINDOW_UPDATE frame, or 0 if too few bytes have
    /// accumulated to send one.
    /// </summary>
    public int Return(int bytes)
    {
        if (Interlocked.Add(ref _read, bytes) < Math.Min(_size / 2, WithheldBytesMax))
            return 0;
        int granted = Interlocked.Exchange(ref _read, 0);
        Interlocked.Add(ref _left, granted);
        return granted;
    }

    /// <summary>Restores the full window for a new stream.</summary>
    public void Reset() => (_left, _read) = (_size, 0);
}
