namespace EtcdNet.Epoll.Protocol;

/// <summary>
/// Tracks which frames and how many body bytes a client may still send on a stream. If the server ends the stream
/// first, this state is kept, because more of the client's frames may be in flight.
/// </summary>
internal sealed class ReceiveState
{
    private volatile bool _isClosedByClient;
    private volatile bool _isResetByServer;
    private volatile bool _mayOweReset;
    private long? _contentLeft;

    public int Id { get; private set; }

    /// <summary>Whether the client has sent END_STREAM or RST_STREAM.</summary>
    public bool IsClosedByClient { get => _isClosedByClient; set => _isClosedByClient = value; }

    /// <summary>Whether the server has reset the stream with an error. Later frames are ignored.</summary>
    public bool IsResetByServer { get => _isResetByServer; set => _isResetByServer = value; }

    /// <summary>
    /// Whether the stream was added to <see cref="DeferredResets"/>, so the server may still have to send RST_STREAM
    /// for it.
    /// </summary>
    public bool MayOweReset { get => _mayOweReset; set => _mayOweReset = value; }

    /// <summary>
    /// The stream's send window after the response has ended. It is kept only to detect a WINDOW_UPDATE frame that
    /// overflows it.
    /// </summary>
    public long SendWindow { get; set; }

    /// <summary>Starts a request.</summary>
    public void Begin(int id, long? contentLength, bool hasBody)
    {
        (Id, _contentLeft) = (id, contentLength);
        (IsClosedByClient, IsResetByServer, MayOweReset) = (!hasBody, false, false);
    }

    /// <summary>Counts body bytes. Returns false if they contradict content-length (RFC 9113, 8.1.1).</summary>
    public bool TryCount(int bytes, bool isLast)
    {
        if (_contentLeft is not { } left)
            return true;
        _contentLeft = left - bytes;
        return isLast ? bytes == left : bytes <= left;
    }
}
