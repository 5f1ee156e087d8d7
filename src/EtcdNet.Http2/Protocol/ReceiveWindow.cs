namespace EtcdNet.Http2.Protocol;

/// <summary>How much a client may send before somebody has read it (RFC 9113 section 5.2). Taken from by the reading side, given back by any thread.</summary>
internal sealed class ReceiveWindow
{
    private readonly int _size;
    private int _left;
    private int _read;

    public ReceiveWindow(int size) => _left = _size = size;

    /// <summary>False when the client sends more than it may.</summary>
    public bool TryTake(int bytes) => Interlocked.Add(ref _left, -bytes) >= 0;

    /// <summary>Notes what was read; gives what the client is to be told of, which is worth a frame from half a window on.</summary>
    public int Return(int bytes)
    {
        if (Interlocked.Add(ref _read, bytes) < _size / 2)
            return 0;
        int granted = Interlocked.Exchange(ref _read, 0);
        Interlocked.Add(ref _left, granted);
        return granted;
    }

    /// <summary>For another stream.</summary>
    public void Reset() => (_left, _read) = (_size, 0);
}
