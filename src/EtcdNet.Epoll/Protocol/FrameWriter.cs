using System.Buffers.Binary;

namespace EtcdNet.Epoll.Protocol;

/// <summary>
/// Encodes all output of a connection as frames in a <see cref="SendBuffer"/>, so that the responses of many calls are
/// sent together. DATA frames wait for flow-control credit and for space in the buffer. Thread-safe.
/// </summary>
internal sealed class FrameWriter
{
    /// <summary>
    /// Response data stays in its stream's body buffer while the send buffer holds this many bytes. With this limit,
    /// the send buffer fits a 64 KiB array, including frame headers.
    /// </summary>
    private const int BufferedBytesMax = 62 << 10;

    /// <summary>The number of unsent bytes above which a handler's flush waits.</summary>
    private const int UnsentBytesMax = 64 << 10;

    /// <summary>
    /// Replaces <see cref="UnsentBytesMax"/> while the streams that wait for the connection's window or for buffer
    /// space have more than <see cref="QueuedBytesMax"/> unsent bytes in total.
    /// </summary>
    private const int UnsentBytesMaxWhenCongested = 4 << 10;

    /// <summary>
    /// The total unsent bytes of all queued streams above which a handler's flush waits at UnsentBytesMaxWhenCongested
    /// instead of UnsentBytesMax.
    /// </summary>
    private const int QueuedBytesMax = 128 << 10;

    /// <summary>
    /// The connection stops reading while more than this many bytes are unsent. This bounds control frames and headers,
    /// which are not subject to flow control.
    /// </summary>
    private const int RepliesBytesMax = 1 << 20;

    private const int DefaultWindow = 65_535;

    /// <summary>
    /// The acknowledgement of a bandwidth probe (a client's PING) may be delayed only if less data than this was sent
    /// since the previous probe. A client enlarges its flow-control window if it receives two thirds of that window
    /// between a probe and its acknowledgement. This limit is well below that amount.
    /// </summary>
    private const int ProbedBytesMin = 16 << 10;

    private readonly Lock _gate = new();
    private readonly IPingPolicy? _pings;
    private readonly ReadOnlyMemory<byte> _probe;
    private readonly SendBuffer _buffer;
    private readonly LinkedList<Http2Response> _queue = new();
    private readonly HeaderEncoder _headers;
    private readonly List<Http2Stream> _closed = [];
    private long _window = DefaultWindow;
    private long _queuedBytes;
    private bool _owesProbeAck;
    private long _dataSinceProbe;
    private volatile int _closedStreams;

    /// <param name="options">The options of the server.</param>
    /// <param name="pings">Notified when headers or data are written.</param>
    /// <param name="send">Sends bytes, and completes when it can accept more. Fails if the connection is lost.</param>
    /// <param name="broken">Called once when the connection is lost.</param>
    /// <param name="arrays">Provides the send buffer.</param>
    public FrameWriter(
        Http2ServerOptions options, IPingPolicy? pings, Func<ReadOnlyMemory<byte>, ValueTask> send, Action broken,
        ConnectionArrays arrays)
    {
        (_pings, _probe) = (pings, options.BandwidthProbe);
        _headers = new HeaderEncoder(options.FrequentHeader, options.FrequentTrailer);
        _buffer = new SendBuffer(_gate, send, Sent, broken, arrays);
    }

    /// <summary>See <see cref="Http2ServerOptions.BandwidthProbe"/>.</summary>
    public ReadOnlySpan<byte> Probe => _probe.Span;

    /// <summary>The initial send window of new streams. Used by the connection's reading side.</summary>
    public int InitialWindow { get; private set; } = DefaultWindow;

    /// <summary>
    /// The number of streams on which the server has finished sending. A stream is counted before its last frame is
    /// sent, so a client that opens another stream on receiving that frame never exceeds the server's stream limit.
    /// </summary>
    public int ClosedStreams => _closedStreams;

    /// <summary>
    /// Whether <see cref="WaitForReplyCapacityAsync"/> would complete immediately. Read without the lock.
    /// </summary>
    public bool HasReplyCapacity => _buffer.Count <= RepliesBytesMax;

    /// <summary>Writes a frame of a few bytes.</summary>
    public void Write(FrameType type, byte flags, int stream, ReadOnlySpan<byte> payload)
    {
        lock (_gate)
        {
            Span<byte> frame = _buffer.Reserve(FrameHeader.Size + payload.Length);
            new FrameHeader(payload.Length, type, flags, stream).Write(frame);
            payload.CopyTo(frame[FrameHeader.Size..]);
        }
    }

    /// <param name="shrinksTable">The client has lowered the size of its header table.</param>
    public void AcknowledgeSettings(bool shrinksTable)
    {
        lock (_gate)
        {
            Write(FrameType.Settings, FrameFlags.Ack, 0, []);
            if (shrinksTable)
                _headers.DisableTable();
        }
    }

    /// <summary>
    /// Acknowledges a bandwidth <see cref="Probe"/>. If new requests will soon produce responses, and too little data
    /// was sent for the client to estimate bandwidth, the acknowledgement is deferred until the next response or
    /// <see cref="WriteOwed"/>. Sending it separately would double the system calls on both sides.
    /// </summary>
    public void AcknowledgeProbe(bool areResponsesDue)
    {
        lock (_gate)
        {
            bool waits = areResponsesDue && !_owesProbeAck && _dataSinceProbe < ProbedBytesMin;
            WriteOwedAck();
            (_owesProbeAck, _dataSinceProbe) = (true, 0);
            if (!waits)
                WriteOwedAck();
        }
    }

    /// <summary>Writes a deferred probe acknowledgement. Returns false if there is none.</summary>
    public bool WriteOwed()
    {
        lock (_gate)
            return WriteOwedAck();
    }

    public void WriteReset(int stream, Http2Error error) => WriteNumber(FrameType.Reset, stream, (int)error);

    public void WriteWindowUpdate(int stream, int bytes) => WriteNumber(FrameType.WindowUpdate, stream, bytes);

    public void WriteGoAway(int lastStream, Http2Error error, ReadOnlySpan<byte> text)
    {
        byte[] payload = new byte[8 + text.Length];
        BinaryPrimitives.WriteInt32BigEndian(payload, lastStream);
        BinaryPrimitives.WriteInt32BigEndian(payload.AsSpan(4), (int)error);
        text.CopyTo(payload.AsSpan(8));
        Write(FrameType.GoAway, 0, 0, payload);
    }

    /// <summary>
    /// Writes frames for bytes that the handler has added to a response's body buffer, as far as flow control and the
    /// send buffer allow. Returns false if the handler must wait for <see cref="Http2Response.Resume"/>.
    /// </summary>
    public bool Write(Http2Response response, long bytes)
    {
        lock (_gate)
        {
            SendState send = response.Send;
            if (send.IsClosed)
                send.Body.Release();
            if (send.IsClosed || send.IsEnded)
                return true;
            AddUnsent(send, bytes);
            Advance(response);
            if (send.Unsent == 0)
                send.Body.ReleaseTaken();
            send.IsDraining = send.Unsent > 0;
            send.IsFlushWaiting = send.Unsent > UnsentMax && !_buffer.IsBroken;
            return !send.IsFlushWaiting;
        }
    }

    /// <summary>
    /// Whether this response is the only one that waits for the connection's window or for buffer space. Its handler
    /// can then flush on its own thread, without being kept busy sending the data of other responses.
    /// </summary>
    public bool IsAloneInQueue(Http2Response response)
    {
        lock (_gate)
            return response.Send.IsQueued && _queue.Count == 1;
    }

    /// <summary>
    /// Ends a response with the last bytes that the handler has added to its body buffer. Returns true if all frames
    /// could be written now, which closes the stream.
    /// </summary>
    public bool End(Http2Response response, long bytes)
    {
        lock (_gate)
        {
            SendState send = response.Send;
            if (send.IsClosed || send.IsEnded)
                return false;
            AddUnsent(send, bytes);
            send.IsEnded = true;
            Advance(response);
            return send.IsClosed;
        }
    }

    /// <summary>Stops sending a response. Returns false if it was already closed.</summary>
    public bool Close(Http2Response response)
    {
        bool wasWaiting;
        lock (_gate)
        {
            SendState send = response.Send;
            if (send.IsClosed)
                return false;
            wasWaiting = send.IsFlushWaiting;
            if (send.IsQueued)
                Dequeue(send);
            (send.IsFlushWaiting, send.Unsent) = (false, 0);
            MarkClosed(send);
        }
        if (wasWaiting)
            response.Resume();
        return true;
    }

    /// <summary>Gives the body buffer back to the handler. See <see cref="SendState.IsDraining"/>.</summary>
    public void ResumeWriting(SendState send)
    {
        lock (_gate)
            send.IsDraining = false;
    }

    /// <summary>Abandons a pending flush. Returns false if none is pending or it is already being resumed.</summary>
    public bool StopWaiting(Http2Response response)
    {
        lock (_gate)
        {
            bool waited = response.Send.IsFlushWaiting;
            response.Send.IsFlushWaiting = false;
            return waited;
        }
    }

    /// <summary>Enlarges the send window of one stream. Returns false on overflow.</summary>
    public bool Grant(Http2Response response, int bytes)
    {
        Http2Stream[]? closed;
        lock (_gate)
        {
            response.Send.Window += bytes;
            if (response.Send.Window > int.MaxValue)
                return false;
            if (response.Send is { IsClosed: false, Unsent: > 0 })
                AdvanceLater(response);
            closed = TakeClosed();
        }
        Finish(closed);
        return true;
    }

    /// <summary>Enlarges the send window of the connection. Returns false on overflow.</summary>
    public bool Grant(int bytes)
    {
        Http2Stream[]? closed;
        lock (_gate)
        {
            _window += bytes;
            if (_window > int.MaxValue)
                return false;
            AdvanceQueue();
            closed = TakeClosed();
        }
        Finish(closed);
        return true;
    }

    /// <summary>
    /// Applies the client's new initial window size, which also adjusts the windows of open streams. Returns false if
    /// one of them overflows.
    /// </summary>
    public bool SetInitialWindow(int window, IReadOnlyCollection<Http2Stream> streams)
    {
        Http2Stream[]? closed;
        bool isPossible = true;
        lock (_gate)
        {
            int change = window - InitialWindow;
            InitialWindow = window;
            foreach (Http2Stream stream in streams)
            {
                stream.Response.Send.Window += change;
                isPossible &= stream.Response.Send.Window <= int.MaxValue;
                if (stream.Response.Send is { IsClosed: false, Unsent: > 0 })
                    AdvanceLater(stream.Response);
            }
            closed = TakeClosed();
        }
        Finish(closed);
        return isPossible;
    }

    /// <summary>Sends the written frames. If a send is in progress, they are sent after it.</summary>
    public void Flush() => _buffer.Flush();

    /// <summary>Waits until a slow client has read enough that at most RepliesBytesMax bytes are unsent.</summary>
    public Task WaitForReplyCapacityAsync()
    {
        Task sent = _buffer.WhenLeftAsync(RepliesBytesMax);
        if (!sent.IsCompleted)
            Flush();
        return sent;
    }

    /// <summary>Sends everything that has been written.</summary>
    public Task FlushAllAsync()
    {
        Flush();
        return _buffer.WhenLeftAsync(0);
    }

    private void Sent()
    {
        Http2Stream[]? closed;
        lock (_gate)
        {
            AdvanceQueue();
            closed = TakeClosed();
        }
        Finish(closed);
    }

    /// <summary>
    /// Returns and clears the list of streams whose last frames were written after their handlers had finished writing,
    /// once flow-control credit or buffer space became available.
    /// </summary>
    private Http2Stream[]? TakeClosed()
    {
        if (_closed.Count == 0)
            return null;
        Http2Stream[] closed = [.. _closed];
        _closed.Clear();
        return closed;
    }

    private static void Finish(Http2Stream[]? closed)
    {
        foreach (Http2Stream stream in closed ?? [])
            stream.Closed();
    }

    /// <summary>
    /// Writes more frames of a waiting response on behalf of its handler. Resumes the handler's pending flush once the
    /// unsent bytes have dropped to half of the limit that made it wait.
    /// </summary>
    private void AdvanceLater(Http2Response response)
    {
        Advance(response);
        SendState send = response.Send;
        if (send.IsClosed)
            _closed.Add(response.Owner);
        else if (send is { IsDraining: true, Unsent: 0 })
            send.Body.ReleaseTaken();
        if (!send.IsFlushWaiting || send.Unsent > UnsentMax / 2)
            return;
        send.IsFlushWaiting = false;
        response.Resume();
    }

    /// <summary>Serves the queued responses round-robin, one frame each.</summary>
    private void AdvanceQueue()
    {
        while (_queue.Count > 0 && SendCapacity > 0)
        {
            Http2Response response = _queue.First!.Value;
            Dequeue(response.Send);
            if (response.Send is { IsClosed: false, Unsent: > 0 })
                AdvanceLater(response);
        }
    }

    private int UnsentMax => _queuedBytes > QueuedBytesMax ? UnsentBytesMaxWhenCongested : UnsentBytesMax;

    private long SendCapacity => Math.Min(_window, BufferedBytesMax - _buffer.Count);

    /// <summary>Writes as many frames of a response as flow control and the buffer allow.</summary>
    private void Advance(Http2Response response)
    {
        WriteOwedAck();
        SendState send = response.Send;
        bool hasTrailers = response.HasTrailers;
        if (!send.HasSentHeaders)
        {
            send.HasSentHeaders = true;
            if (send.IsEnded && send.Unsent == 0 && !hasTrailers)
                MarkClosed(send);
            WriteHeaders(response, isTrailers: false, endsStream: send.IsClosed);
        }
        while (send.Unsent > 0)
        {
            int count =
                (int)Math.Min(Math.Min(send.Unsent, FrameHeader.PayloadBytesMax), Math.Min(send.Window, SendCapacity));
            if (count > 0)
                WriteData(response, count, endsStream: send.IsEnded && count == send.Unsent && !hasTrailers);
            if (send.Unsent == 0 || (count > 0 && _queue.Count == 0))
                continue;
            // A stream that is blocked by its own window is not queued. The client's WINDOW_UPDATE resumes it.
            if (send.Window > 0 && !send.IsQueued)
                Enqueue(response);
            return;
        }
        if (!send.IsEnded || send.IsClosed)
            return;
        if (hasTrailers)
            WriteHeaders(response, isTrailers: true, endsStream: true);
        else
            WriteData(response, 0, endsStream: true);
        MarkClosed(send);
    }

    private void MarkClosed(SendState send)
    {
        if (send.IsClosed)
            return;
        send.IsClosed = true;
        _closedStreams++;
    }

    private bool WriteOwedAck()
    {
        if (!_owesProbeAck)
            return false;
        _owesProbeAck = false;
        Write(FrameType.Ping, FrameFlags.Ack, 0, Probe);
        return true;
    }

    private void Enqueue(Http2Response response)
    {
        _queue.AddLast(response.Send.Place ??= new LinkedListNode<Http2Response>(response));
        _queuedBytes += response.Send.Unsent;
    }

    private void Dequeue(SendState send)
    {
        _queue.Remove(send.Place!);
        _queuedBytes -= send.Unsent;
    }

    private void AddUnsent(SendState send, long bytes)
    {
        send.Unsent += bytes;
        if (send.IsQueued)
            _queuedBytes += bytes;
    }

    private void WriteData(Http2Response response, int count, bool endsStream)
    {
        SendState send = response.Send;
        Span<byte> frame = _buffer.Reserve(FrameHeader.Size + count);
        new FrameHeader(count, FrameType.Data, endsStream ? FrameFlags.EndStream : (byte)0, response.Owner.Id).Write(frame);
        send.Body.Take(frame[FrameHeader.Size..]);
        send.Window -= count;
        AddUnsent(send, -count);
        if (endsStream)
            MarkClosed(send);
        _window -= count;
        _dataSinceProbe += count;
        _pings?.OnResponseSent();
    }

    private void WriteHeaders(Http2Response response, bool isTrailers, bool endsStream)
    {
        ReadOnlySpan<byte> block = isTrailers ? _headers.Trailers(response) : _headers.Headers(response);
        byte flags = endsStream ? FrameFlags.EndStream : (byte)0;
        FrameType type = FrameType.Headers;
        do
        {
            ReadOnlySpan<byte> part = block[..Math.Min(block.Length, FrameHeader.PayloadBytesMax)];
            block = block[part.Length..];
            if (block.IsEmpty)
                flags |= FrameFlags.EndHeaders;
            Span<byte> frame = _buffer.Reserve(FrameHeader.Size + part.Length);
            new FrameHeader(part.Length, type, flags, response.Owner.Id).Write(frame);
            part.CopyTo(frame[FrameHeader.Size..]);
            (type, flags) = (FrameType.Continuation, 0);
        }
        while (!block.IsEmpty);
        _pings?.OnResponseSent();
    }

    private void WriteNumber(FrameType type, int stream, int number)
    {
        Span<byte> payload = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32BigEndian(payload, number);
        Write(type, 0, stream, payload);
    }
}
