using System.Buffers.Binary;

namespace EtcdNet.Http2.Protocol;

/// <summary>
/// Everything that a connection sends, from any thread, as frames in a <see cref="SendBuffer"/>: the answers of many calls leave together. Data waits for
/// the client's windows, and for its connection.
/// </summary>
internal sealed class FrameWriter
{
    /// <summary>Data waits in its stream while more than this is to be sent. With the headers of its frames it fits an array of 64 KiB.</summary>
    private const int GatheredBytesMax = 62 << 10;

    /// <summary>A handler may write so much ahead of what its client takes,</summary>
    private const int UnsentBytesMax = 64 << 10;

    /// <summary>and only so much when those that wait for the connection</summary>
    private const int UnsentBytesMaxWhenCrowded = 4 << 10;

    /// <summary>hold more than this together.</summary>
    private const int QueuedBytesMax = 128 << 10;

    /// <summary>A client that reads nothing is not read from when so much waits for it: replies and headers have no window.</summary>
    private const int RepliesBytesMax = 1 << 20;

    private const int DefaultWindow = 65_535;

    /// <summary>Well below the two thirds of a window from which a probe makes a client enlarge it.</summary>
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
    /// <param name="pings">Is told when headers or data leave.</param>
    /// <param name="send">Sends bytes; completes when it can take the next ones. Fails when the connection is gone.</param>
    /// <param name="broken">Is told once that it is.</param>
    public FrameWriter(
        Http2ServerOptions options, IPingPolicy? pings, Func<ReadOnlyMemory<byte>, ValueTask> send, Action broken)
    {
        (_pings, _probe) = (pings, options.BandwidthProbe);
        _headers = new HeaderEncoder(options.FrequentHeader, options.FrequentTrailer);
        _buffer = new SendBuffer(_gate, send, Sent, broken);
    }

    /// <summary>See <see cref="Http2ServerOptions.BandwidthProbe"/>.</summary>
    public ReadOnlySpan<byte> Probe => _probe.Span;

    /// <summary>The window that each new stream begins with. Used by the connection's reading side.</summary>
    public int InitialWindow { get; private set; } = DefaultWindow;

    /// <summary>
    /// The number of streams on which the server has finished sending. A stream is counted before its last frame can
    /// leave, so a client that respects the stream limit is never refused.
    /// </summary>
    public int ClosedStreams => _closedStreams;

    /// <summary>Whether <see cref="RoomForRepliesAsync"/> would not have waited a moment ago.</summary>
    public bool HasRoomForReplies => _buffer.Count <= RepliesBytesMax;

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
                _headers.GiveUpTable();
        }
    }

    /// <summary>
    /// Acknowledges a <see cref="Probe"/>. When answers are due and too little was sent for it to tell anything, that waits for the next answer or for
    /// <see cref="WriteOwed"/>: alone it would cost both sides as many system calls as the answers do.
    /// </summary>
    public void AcknowledgeProbe(bool areAnswersDue)
    {
        lock (_gate)
        {
            bool waits = areAnswersDue && !_owesProbeAck && _dataSinceProbe < ProbedBytesMin;
            WriteOwedAck();
            (_owesProbeAck, _dataSinceProbe) = (true, 0);
            if (!waits)
                WriteOwedAck();
        }
    }

    /// <summary>Writes an acknowledgement that waits for an answer. False when none does.</summary>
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

    /// <summary>Takes more of an answer. False when its handler has to wait: <see cref="Http2Response.Resume"/> follows.</summary>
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
            send.IsFlushWaiting = send.Unsent > UnsentMax && !_buffer.IsBroken;
            return !send.IsFlushWaiting;
        }
    }

    /// <summary>Whether this answer waits for the connection, and no other does: who sends now is not kept busy with those of others.</summary>
    public bool IsAloneInQueue(Http2Response response)
    {
        lock (_gate)
            return response.Send.IsQueued && _queue.Count == 1;
    }

    /// <summary>Takes the last of an answer. True when that closed the stream.</summary>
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

    /// <summary>Nothing more of an answer is sent. False when it had been closed before.</summary>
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

    /// <summary>The handler no longer waits. False when it does not, or is being told.</summary>
    public bool StopWaiting(Http2Response response)
    {
        lock (_gate)
        {
            bool waited = response.Send.IsFlushWaiting;
            response.Send.IsFlushWaiting = false;
            return waited;
        }
    }

    /// <summary>The client takes more on one stream. False when that is more than there can be.</summary>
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

    /// <summary>The client takes more on all streams together. False when that is more than there can be.</summary>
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

    /// <summary>The client has set the window that each stream begins with, which moves those of open ones. False when one gets too large.</summary>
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

    /// <summary>Sends what has been written, unless somebody does: then it follows.</summary>
    public void Flush() => _buffer.Flush();

    /// <summary>Waits for a client that does not take what it has asked for.</summary>
    public Task RoomForRepliesAsync()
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

    /// <summary>Streams that were closed by what the client granted, or by room on the connection: their calls have ended before.</summary>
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

    /// <summary>Puts into frames what may leave of an answer whose handler does not do it.</summary>
    private void AdvanceLater(Http2Response response)
    {
        Advance(response);
        SendState send = response.Send;
        if (send.IsClosed)
            _closed.Add(response.Owner);
        if (!send.IsFlushWaiting || send.Unsent > UnsentMax / 2)
            return;
        send.IsFlushWaiting = false;
        response.Resume();
    }

    /// <summary>Those that wait for the connection take turns, a frame each.</summary>
    private void AdvanceQueue()
    {
        while (_queue.Count > 0 && Room > 0)
        {
            Http2Response response = _queue.First!.Value;
            Dequeue(response.Send);
            if (response.Send is { IsClosed: false, Unsent: > 0 })
                AdvanceLater(response);
        }
    }

    private int UnsentMax => _queuedBytes > QueuedBytesMax ? UnsentBytesMaxWhenCrowded : UnsentBytesMax;

    private long Room => Math.Min(_window, GatheredBytesMax - _buffer.Count);

    /// <summary>Puts into frames what may leave of an answer.</summary>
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
            int count = (int)Math.Min(Math.Min(send.Unsent, FrameHeader.PayloadBytesMax), Math.Min(send.Window, Room));
            if (count > 0)
                WriteData(response, count, endsStream: send.IsEnded && count == send.Unsent && !hasTrailers);
            if (send.Unsent == 0 || (count > 0 && _queue.Count == 0))
                continue;
            // Whoever waits for its own window is heard of again when the client opens it.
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
