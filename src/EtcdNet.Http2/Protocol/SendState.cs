namespace EtcdNet.Http2.Protocol;

/// <summary>How far an answer has got. All but the writing end of <see cref="Body"/> is used under the lock of <see cref="FrameWriter"/> only.</summary>
internal sealed class SendState
{
    public BodyBuffer Body { get; } = new();

    /// <summary>Bytes that the client still takes on this stream; below zero when it has taken room back.</summary>
    public long Window { get; set; }

    /// <summary>Bytes of the body that are to be sent.</summary>
    public long Unsent { get; set; }

    public bool HasSentHeaders { get; set; }

    /// <summary>No more bytes will come.</summary>
    public bool IsEnded { get; set; }

    /// <summary>The last frame of the stream has been written, or none will be.</summary>
    public bool IsClosed { get; set; }

    /// <summary>The handler waits until there is room.</summary>
    public bool IsFlushWaiting { get; set; }

    /// <summary>In the queue of those that wait for the connection; null when it never had to.</summary>
    public LinkedListNode<Http2Response>? Place { get; set; }

    public bool IsQueued => Place?.List is not null;

    public void Reset(int window)
    {
        (Window, Unsent) = (window, 0);
        HasSentHeaders = IsEnded = IsClosed = IsFlushWaiting = false;
    }
}
