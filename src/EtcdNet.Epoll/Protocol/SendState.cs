namespace EtcdNet.Epoll.Protocol;

/// <summary>
/// The send progress of a response. Everything except the writing end of <see cref="Body"/> is accessed only under the
/// lock of <see cref="FrameWriter"/>.
/// </summary>
internal sealed class SendState(ConnectionArrays arrays)
{
    public BodyBuffer Body { get; } = new(arrays);

    /// <summary>
    /// Whether the handler has flushed unsent bytes and is not writing, so that the thread that sends the last of them
    /// may free <see cref="Body"/>. Only the handler changes it, so the handler can read it without the lock.
    /// </summary>
    public bool IsDraining { get; set; }

    /// <summary>The stream's send window in bytes. It can be negative after the client has reduced it.</summary>
    public long Window { get; set; }

    /// <summary>The number of flushed body bytes that have not been framed yet.</summary>
    public long Unsent { get; set; }

    public bool HasSentHeaders { get; set; }

    /// <summary>Whether the handler has finished writing.</summary>
    public bool IsEnded { get; set; }

    /// <summary>Whether the last frame of the stream has been written, or none will be.</summary>
    public bool IsClosed { get; set; }

    /// <summary>Whether the handler is waiting in a flush until more of its response has been sent.</summary>
    public bool IsFlushWaiting { get; set; }

    /// <summary>
    /// This response's node in the frame writer's queue of responses that wait to be sent; null until first needed.
    /// </summary>
    public LinkedListNode<Http2Response>? Place { get; set; }

    public bool IsQueued => Place?.List is not null;

    public void Reset(int window)
    {
        (Window, Unsent) = (window, 0);
        HasSentHeaders = IsEnded = IsClosed = IsFlushWaiting = false;
    }
}
