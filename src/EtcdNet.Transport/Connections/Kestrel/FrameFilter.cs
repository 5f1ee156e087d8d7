using System.Buffers;
using System.Buffers.Binary;
using System.Text;
using EtcdNet.Transport.Connections.Http2;

namespace EtcdNet.Transport.Connections.Kestrel;

/// <summary>
/// Confines the problems of a call to that call. Kestrel closes the whole connection for a late frame or an invalid
/// header, where grpc-go ignores the frame or resets one stream. So Kestrel gets only valid requests and the frames of
/// its active streams. The frames that concern the connection pass unchanged. Used by one thread at a time.
/// </summary>
internal sealed class FrameFilter(
    HostState host, ConnectionState connection, KestrelStreams streams, OutgoingFrames output, FrameBatch batch)
{
    /// <summary>The dropped bytes at which they are returned to the connection's flow-control window.</summary>
    private const int DroppedBytesMax = 256 << 10;

    /// <summary>Kestrel's decoder keeps three buffers, which grow to the longest string that it has seen.</summary>
    private const int DecoderBuffers = 3;

    private const int InitialWindowSetting = 4;

    // The reasons for resetting a stream.
    private const string AfterEnd = "a frame follows the end of the request";
    private const string AtLimit = "a connection has the maximum number of concurrent streams";
    private const string InvalidTrailers = "a second header block is not a trailer that ends the request";
    private const string NoIncrement = "a window increment of 0";
    private const string TooLarge = "the request headers are too large";
    private const string WindowExceeded = "the request exceeds its flow-control window";

    private readonly RequestTranscoder _request = new();
    private readonly PingPolicy _pings = new(host.Options, connection);
    private int _lastStream;
    private int _droppedBytes;
    private int _longestString = HeaderBudget.BytesPerRequest;

    /// <summary>The header block that is arriving.</summary>
    public HeaderBlockBuffer Block { get; } = new(host.Options.TimeProvider, new(connection.Account.AddBuffered));

    /// <summary>Handles the client's next frame.</summary>
    /// <exception cref="Http2ConnectionException">The connection cannot continue.</exception>
    public void Take(in FrameHeader header, in ReadOnlySequence<byte> frame)
    {
        Block.CheckPosition(header);
        // Kestrel itself rejects the frames that pass here although their stream or length is invalid.
        bool passes = header switch
        {
            { Type: FrameType.Headers or FrameType.Continuation } => TakeHeaders(header, frame),
            { Type: FrameType.Data, Stream: > 0 } => TakeData(header, frame),
            { Type: FrameType.Reset, Stream: > 0, Length: sizeof(int) } => streams.TryCancel(header.Stream),
            { Type: FrameType.WindowUpdate, Stream: > 0, Length: sizeof(int) } => TakeWindowUpdate(header, frame),
            { Type: FrameType.Settings } => TakeSettings(frame),
            { Type: FrameType.Priority, Stream: > 0, Length: FrameHeader.PriorityBytes } => false,
            { Type: FrameType.Ping } when !header.Has(FrameFlags.Ack) && _pings.PingArrived() =>
                throw new Http2ConnectionException(Http2Error.EnhanceYourCalm, PingPolicy.TooManyPings),
            _ => header.Type <= FrameType.Continuation,
        };
        if (passes)
            batch.Add(frame);
    }

    /// <summary>Tells the client why its connection ends. No frame may be taken afterwards.</summary>
    public void Fail(Http2ConnectionException error)
    {
        byte[] payload = [.. new byte[2 * sizeof(int)], .. Encoding.Latin1.GetBytes(error.Message)];
        BinaryPrimitives.WriteInt32BigEndian(payload, _lastStream);
        BinaryPrimitives.WriteInt32BigEndian(payload.AsSpan(sizeof(int)), (int)error.Error);
        Report(error.Error, error.Message, closesConnection: true);
        output.Send(FrameType.GoAway, 0, payload, batch);
    }

    private void Report(Http2Error error, string reason, bool closesConnection)
    {
        if (error == Http2Error.EnhanceYourCalm)
            host.Options.Http2LimitReached?.Invoke(reason);
        host.ReportProtocolError(connection, reason, closesConnection);
    }

    private bool TakeHeaders(in FrameHeader header, in ReadOnlySequence<byte> frame)
    {
        if (header.Stream % 2 == 0)
            throw new Http2ConnectionException(Http2Error.Protocol, $"a header block on stream {header.Stream}");
        byte[]? copy = frame.IsSingleSegment ? null : ArrayPool<byte>.Shared.Rent(FrameHeader.Size + header.Length);
        if (copy is not null)
            frame.CopyTo(copy);
        ReadOnlySpan<byte> bytes = copy is null ? frame.FirstSpan : copy;
        ReadOnlySpan<byte> fragment = header.ContentOf(bytes.Slice(FrameHeader.Size, header.Length));
        if (header.Type == FrameType.Headers && header.Has(FrameFlags.EndHeaders))
        {
            TakeBlock(header, fragment);
        }
        else
        {
            Block.Add(header, fragment);
            if (header.Has(FrameFlags.EndHeaders))
                TakeBlock(Block.First, Block.Take());
        }
        if (copy is not null)
            ArrayPool<byte>.Shared.Return(copy);
        return false;
    }

    private void TakeBlock(FrameHeader header, ReadOnlySpan<byte> block)
    {
        Block.StopTimeout();
        bool isLast = header.Has(FrameFlags.EndStream);
        _request.Decode(block, hasBody: !isLast);
        if (header.Stream > _lastStream)
            Open(_lastStream = header.Stream, hasBody: !isLast);
        else
            TakeTrailers(header.Stream, isLast);
        _request.Clear();
    }

    private void Open(int id, bool hasBody)
    {
        // The last permitted stream is reported too, because a correct client waits instead of exceeding the limit.
        int available = streams.Available;
        if (available <= 1)
            host.Options.Http2LimitReached?.Invoke(AtLimit);
        if (_request.IsTooLarge)
        {
            Reset(id, Http2Error.EnhanceYourCalm, TooLarge);
        }
        else if (_request.Problem is { } problem)
        {
            Reset(id, Http2Error.Protocol, problem);
        }
        else if (available <= 0)
        {
            Reset(id, Http2Error.RefusedStream, AtLimit);
        }
        else
        {
            if (_request.LongestString > _longestString)
                connection.Account.AddBuffered(DecoderBuffers * (_request.LongestString - _longestString));
            _longestString = Math.Max(_longestString, _request.LongestString);
            streams.Open(id, hasBody, _request.Size);
            _request.Encode(id, hasBody, batch);
        }
    }

    /// <summary>No handler reads trailers, so Kestrel learns only that the request has ended.</summary>
    private void TakeTrailers(int id, bool isLast)
    {
        bool isRequest = _request.Problem is null;
        if (!streams.IsActive(id))
        {
            if (isRequest)
                throw new Http2ConnectionException(Http2Error.Protocol, $"a request on closed stream {id}");
        }
        else if (isRequest || !isLast)
        {
            Reset(id, Http2Error.Protocol, InvalidTrailers);
        }
        else if (TryReceive(id, 0, isLast))
        {
            batch.Add(FrameType.Data, FrameFlags.EndStream, id, []);
        }
    }

    private bool TakeData(in FrameHeader header, in ReadOnlySequence<byte> frame)
    {
        int bytes = header.Length;
        if (header.Has(FrameFlags.Padded))
        {
            new SequenceReader<byte>(frame).TryPeek(FrameHeader.Size, out byte padding);
            bytes = Math.Max(0, bytes - 1 - padding);
        }
        if (TryReceive(header.Stream, bytes, header.Has(FrameFlags.EndStream)))
            return true;
        _droppedBytes += header.Length;
        if (_droppedBytes >= DroppedBytesMax)
            Send(FrameType.WindowUpdate, 0, Interlocked.Exchange(ref _droppedBytes, 0));
        return false;
    }

    private bool TryReceive(int id, int bytes, bool isLast)
    {
        if (streams.TryReceive(id, bytes, isLast, out Http2Error error))
            return true;
        if (error != Http2Error.None)
            Reset(id, error, error == Http2Error.FlowControl ? WindowExceeded : AfterEnd);
        return false;
    }

    private bool TakeWindowUpdate(in FrameHeader header, in ReadOnlySequence<byte> frame)
    {
        if (!streams.IsActive(header.Stream))
            return false;
        var payload = new SequenceReader<byte>(frame.Slice(FrameHeader.Size));
        if (payload.TryReadBigEndian(out int bytes) && (bytes & int.MaxValue) != 0)
            return true;
        Reset(header.Stream, Http2Error.Protocol, NoIncrement);
        return false;
    }

    private bool TakeSettings(in ReadOnlySequence<byte> frame)
    {
        var settings = new SequenceReader<byte>(frame.Slice(FrameHeader.Size));
        while (settings.TryReadBigEndian(out short setting) && settings.TryReadBigEndian(out int value))
        {
            if (setting == InitialWindowSetting)
                streams.OnResponseWindow(value);
        }
        return true;
    }

    private void Reset(int id, Http2Error error, string reason)
    {
        if (streams.TryCancel(id))
            batch.AddReset(id);
        Report(error, reason, closesConnection: false);
        Send(FrameType.Reset, id, (int)error);
    }

    private void Send(FrameType type, int stream, int number)
    {
        Span<byte> payload = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32BigEndian(payload, number);
        output.Send(type, stream, payload, batch);
    }
}
