using System.Buffers;
using System.Buffers.Binary;

namespace EtcdNet.Epoll.Protocol;

/// <summary>
/// Splits a client's bytes into frames, checks their layout, and handles the frames that concern the connection. The
/// frames of streams go to <see cref="RequestReader"/>. Used by one thread at a time.
/// </summary>
internal sealed class FrameReader(Http2Connection connection, RequestReader requests, IPingPolicy? pings)
{
    private const int GoAwayBytesMin = 8;

    private bool _hasPreface;
    private bool _hasSettings;
    private bool _hasReplied;
    private bool _isProbed;

    /// <summary>
    /// Whether the last <see cref="Read"/> stopped at a frame because too much output is unsent, or because the
    /// connection cannot open another stream yet.
    /// </summary>
    public bool IsPaused { get; private set; }

    /// <summary>Returns whether frames were written in reply since the last call.</summary>
    public bool TakeHasReplied()
    {
        bool hasReplied = _hasReplied | requests.TakeHasReplied();
        _hasReplied = false;
        return hasReplied;
    }

    /// <summary>Writes the server's connection preface.</summary>
    public void WritePreface()
    {
        Span<byte> settings = stackalloc byte[18];
        WriteSetting(settings, 3, connection.MaxStreams);
        WriteSetting(settings[6..], 4, connection.StreamWindow);
        WriteSetting(settings[12..], 6, Http2Request.HeaderBytesMax);
        connection.Output.Write(FrameType.Settings, 0, 0, settings);
        connection.Output.WriteWindowUpdate(0, connection.Window - 65_535);
    }

    /// <summary>Consumes the complete frames, and starts the requests that they opened.</summary>
    /// <exception cref="Http2ConnectionException">The client has violated the protocol.</exception>
    public void Read(ref ReadOnlySequence<byte> buffer)
    {
        if (!_hasPreface && !ReadPreface(ref buffer))
            return;
        IsPaused = false;
        requests.BeginBatch();
        try
        {
            TakeAll(ref buffer);
            if (!IsPaused && (requests.Block.IsOpen || StartsWithHeaders(buffer)))
                requests.Block.StartTimeout();
        }
        finally
        {
            AcknowledgeProbe();
            requests.EndBatch();
        }
    }

    private void TakeAll(ref ReadOnlySequence<byte> buffer)
    {
        bool isLastSegment;
        do
        {
            isLastSegment = buffer.IsSingleSegment;
            buffer = buffer.Slice(TakeContiguous(buffer.FirstSpan));
        }
        while (!isLastSegment && !IsPaused && TryTakeSplit(ref buffer));
    }

    /// <summary>Consumes the frames that are complete within one segment, and returns their size.</summary>
    private int TakeContiguous(ReadOnlySpan<byte> bytes)
    {
        ReadOnlySpan<byte> left = bytes;
        while (left.Length >= FrameHeader.Size)
        {
            FrameHeader header = FrameHeader.ReadChecked(left);
            if (left.Length < FrameHeader.Size + header.Length || PausesAt(header))
                break;
            Take(header, left.Slice(FrameHeader.Size, header.Length));
            left = left[(FrameHeader.Size + header.Length)..];
        }
        return bytes.Length - left.Length;
    }

    /// <summary>Consumes a frame that spans several segments. Returns false if it is incomplete or must wait.</summary>
    private bool TryTakeSplit(ref ReadOnlySequence<byte> buffer)
    {
        if (!FrameHeader.TryPeek(buffer, out FrameHeader header)
            || buffer.Length < FrameHeader.Size + header.Length || PausesAt(header))
        {
            return false;
        }
        byte[] payload = ArrayPool<byte>.Shared.Rent(header.Length);
        buffer.Slice(FrameHeader.Size, header.Length).CopyTo(payload);
        buffer = buffer.Slice(FrameHeader.Size + header.Length);
        Take(header, payload.AsSpan(0, header.Length));
        ArrayPool<byte>.Shared.Return(payload);
        return true;
    }

    /// <summary>
    /// Whether reading must pause before this frame. It never pauses inside a header block, so that the block's timeout
    /// measures only delays caused by the client.
    /// </summary>
    private bool PausesAt(in FrameHeader header)
    {
        bool mustWait = !connection.Output.HasReplyCapacity
            || (header.Type == FrameType.Headers && header.Stream > requests.LastStream && !requests.CanOpenStream);
        if (!mustWait || requests.Block.IsOpen)
            return false;
        requests.Block.StopTimeout();
        return IsPaused = true;
    }

    private static bool StartsWithHeaders(in ReadOnlySequence<byte> buffer) =>
        !buffer.IsEmpty && FrameHeader.TryPeek(buffer, out FrameHeader header) && header.Type == FrameType.Headers;

    private bool ReadPreface(ref ReadOnlySequence<byte> buffer)
    {
        ReadOnlySpan<byte> preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8;
        Span<byte> start = stackalloc byte[(int)Math.Min(preface.Length, buffer.Length)];
        buffer.Slice(0, start.Length).CopyTo(start);
        if (!preface.StartsWith(start))
            throw ProtocolError("invalid connection preface");
        _hasPreface = start.Length == preface.Length;
        if (_hasPreface)
            buffer = buffer.Slice(preface.Length);
        return _hasPreface;
    }

    private void Take(in FrameHeader header, ReadOnlySpan<byte> payload)
    {
        CheckPosition(header);
        switch (header.Type)
        {
            case FrameType.Data:
                requests.OnData(header, header.ContentOf(payload));
                break;
            case FrameType.Headers:
                requests.OnHeaders(header, header.ContentOf(payload));
                break;
            case FrameType.Continuation:
                requests.OnContinuation(header, payload);
                break;
            case FrameType.Reset:
                CheckSize(header, 4);
                requests.OnReset(header);
                break;
            case FrameType.Settings:
                TakeSettings(header, payload);
                break;
            case FrameType.Ping:
                TakePing(header, payload);
                break;
            case FrameType.WindowUpdate:
                TakeWindowUpdate(header, payload);
                break;
            case FrameType.Priority:
                CheckSize(header, FrameHeader.PriorityBytes);
                break;
            case FrameType.PushPromise:
                throw ProtocolError("a client must not send PUSH_PROMISE");
            case FrameType.GoAway when header.Length < GoAwayBytesMin:
                throw header.WrongSize();
        }
    }

    /// <summary>Checks that a frame of this type may come now, and on this stream.</summary>
    private void CheckPosition(in FrameHeader header)
    {
        if (!_hasSettings && (header.Type != FrameType.Settings || header.Has(FrameFlags.Ack)))
            throw ProtocolError("the first frame is not SETTINGS");
        _hasSettings = true;
        requests.Block.CheckPosition(header);
        bool isAllowed = header.Type switch
        {
            FrameType.Headers => (header.Stream & 1) == 1,
            FrameType.Data or FrameType.Reset or FrameType.Priority => header.Stream != 0,
            FrameType.Settings or FrameType.Ping or FrameType.GoAway => header.Stream == 0,
            _ => true,
        };
        if (!isAllowed)
            throw ProtocolError($"unexpected {header.Type} frame on stream {header.Stream}");
    }

    private void TakeSettings(in FrameHeader header, ReadOnlySpan<byte> payload)
    {
        if (header.Has(FrameFlags.Ack))
        {
            CheckSize(header, 0);
            return;
        }
        if (header.Length % 6 != 0)
            throw header.WrongSize();
        int window = connection.Output.InitialWindow;
        bool shrinksTable = false;
        for (; !payload.IsEmpty; payload = payload[6..])
        {
            uint value = BinaryPrimitives.ReadUInt32BigEndian(payload[2..]);
            Apply(BinaryPrimitives.ReadUInt16BigEndian(payload), value, ref window, ref shrinksTable);
        }
        // Apply only the frame's last initial window size, because each change has to update every open stream.
        if (window != connection.Output.InitialWindow)
            requests.OnInitialWindow(window);
        connection.Output.AcknowledgeSettings(shrinksTable);
        _hasReplied = true;
    }

    /// <summary>Other settings have no effect: the server never pushes, and sends frames of the default size.</summary>
    private static void Apply(int setting, uint value, ref int window, ref bool shrinksTable)
    {
        const int HeaderTableSize = 1;
        const int EnablePush = 2;
        const int InitialWindow = 4;
        const int MaxFrameSize = 5;
        switch (setting)
        {
            case HeaderTableSize:
                shrinksTable |= value < HeaderEncoder.InitialTableBytes;
                break;
            case InitialWindow when value > int.MaxValue:
                throw new Http2ConnectionException(Http2Error.FlowControl, $"a window of {value} bytes is too large");
            case InitialWindow:
                window = (int)value;
                break;
            case EnablePush when value > 1:
            case MaxFrameSize when value is < FrameHeader.PayloadBytesMax or >= 1 << 24:
                throw ProtocolError($"invalid value {value} for setting {setting}");
        }
    }

    private void TakePing(in FrameHeader header, ReadOnlySpan<byte> payload)
    {
        CheckSize(header, 8);
        if (header.Has(FrameFlags.Ack))
            return;
        if (pings?.OnPing() is { } reason)
            throw new Http2ConnectionException(Http2Error.EnhanceYourCalm, reason);
        AcknowledgeProbe();
        if (payload.SequenceEqual(connection.Output.Probe))
        {
            _isProbed = true;
        }
        else
        {
            // Write any deferred acknowledgement first, so that pings are acknowledged in order.
            connection.Output.WriteOwed();
            connection.Output.Write(FrameType.Ping, FrameFlags.Ack, 0, payload);
        }
        _hasReplied = true;
    }

    /// <summary>
    /// Acknowledges a pending bandwidth probe (a PING). This runs after the frames that arrived with the probe, because
    /// they usually include requests, and the acknowledgement can then be sent with a response.
    /// </summary>
    private void AcknowledgeProbe()
    {
        if (_isProbed)
            connection.Output.AcknowledgeProbe(areResponsesDue: requests.HasNewRequests);
        _isProbed = false;
    }

    private void TakeWindowUpdate(in FrameHeader header, ReadOnlySpan<byte> payload)
    {
        CheckSize(header, 4);
        int bytes = BinaryPrimitives.ReadInt32BigEndian(payload) & int.MaxValue;
        _hasReplied = true;
        if (header.Stream != 0)
            requests.OnWindowUpdate(header, bytes);
        else if (bytes == 0)
            throw ProtocolError(RequestReader.NoIncrement);
        else if (!connection.Output.Grant(bytes))
            throw new Http2ConnectionException(Http2Error.FlowControl, "the connection window is too large");
    }

    private static void CheckSize(in FrameHeader header, int size)
    {
        if (header.Length != size)
            throw header.WrongSize();
    }

    private static void WriteSetting(Span<byte> setting, short id, int value)
    {
        BinaryPrimitives.WriteInt16BigEndian(setting, id);
        BinaryPrimitives.WriteInt32BigEndian(setting[2..], value);
    }

    private static Http2ConnectionException ProtocolError(string message) => new(Http2Error.Protocol, message);
}
