using System.Buffers;
using System.Buffers.Binary;
using Microsoft.AspNetCore.Connections;

namespace EtcdNet.Http2.Protocol;

/// <summary>Understands the frames of a client, in the order of their arrival. One thread at a time.</summary>
internal sealed class FrameReader(
    Http2Connection connection, StreamTable streams, RequestQueue requests, ReceiveWindow window, IPingPolicy? pings)
{
    /// <summary>The frames of one header block, beyond what <see cref="Http2Request.HeaderBytesMax"/> can take.</summary>
    private const int BlockBytesMax = 320 << 10;

    private readonly HeaderDecoder _headers = new();
    private readonly List<Http2Stream> _arrived = [];
    private ArrayBufferWriter<byte>? _block; // of headers that come in several frames
    private int _blockBytes;
    private FrameHeader _blockBegin;
    private bool _isGreeted;
    private bool _hasSettings;
    private bool _hasReplied;
    private bool _isProbed;

    /// <summary>The last stream that the client has opened.</summary>
    public int LastStream { get; private set; }

    /// <summary>Whether something was written in answer to frames since the last question.</summary>
    public bool TakeHasReplied()
    {
        bool hasReplied = _hasReplied;
        _hasReplied = false;
        return hasReplied;
    }

    /// <summary>What a server says first.</summary>
    public void Greet()
    {
        Span<byte> settings = stackalloc byte[18];
        WriteSetting(settings, 3, connection.MaxStreams);
        WriteSetting(settings[6..], 4, Http2Connection.StreamWindowBytes);
        WriteSetting(settings[12..], 6, Http2Request.HeaderBytesMax);
        connection.Output.Write(FrameType.Settings, 0, 0, settings);
        connection.Output.WriteWindowUpdate(0, Http2Connection.WindowBytes - 65_535);
    }

    /// <summary>Takes the frames that are complete, and has the requests run that began with them.</summary>
    /// <exception cref="Http2ConnectionException">The client has broken the protocol.</exception>
    public void Read(ref ReadOnlySequence<byte> buffer)
    {
        if (!_isGreeted && !ReadGreeting(ref buffer))
            return;
        requests.Hold();
        try
        {
            TakeAll(ref buffer);
        }
        finally
        {
            AcknowledgeProbe();
            RunArrived();
        }
    }

    private void TakeAll(ref ReadOnlySequence<byte> buffer)
    {
        bool isLastPiece;
        do
        {
            isLastPiece = buffer.IsSingleSegment;
            buffer = buffer.Slice(TakeWhole(buffer.FirstSpan));
        }
        while (!isLastPiece && TryTakeSplit(ref buffer));
    }

    /// <summary>Takes the frames that are complete in one piece of memory; gives their size.</summary>
    private int TakeWhole(ReadOnlySpan<byte> bytes)
    {
        ReadOnlySpan<byte> left = bytes;
        while (left.Length >= FrameHeader.Size && ReadHeader(left) is var header && left.Length >= FrameHeader.Size + header.Length)
        {
            Take(header, left.Slice(FrameHeader.Size, header.Length));
            left = left[(FrameHeader.Size + header.Length)..];
        }
        return bytes.Length - left.Length;
    }

    /// <summary>Joins and takes a frame that lies in several pieces. False when it is not complete.</summary>
    private bool TryTakeSplit(ref ReadOnlySequence<byte> buffer)
    {
        if (buffer.Length < FrameHeader.Size)
            return false;
        Span<byte> first = stackalloc byte[FrameHeader.Size];
        buffer.Slice(0, FrameHeader.Size).CopyTo(first);
        FrameHeader header = ReadHeader(first);
        if (buffer.Length < FrameHeader.Size + header.Length)
            return false;
        byte[] payload = ArrayPool<byte>.Shared.Rent(header.Length);
        buffer.Slice(FrameHeader.Size, header.Length).CopyTo(payload);
        buffer = buffer.Slice(FrameHeader.Size + header.Length);
        Take(header, payload.AsSpan(0, header.Length));
        ArrayPool<byte>.Shared.Return(payload);
        return true;
    }

    private static FrameHeader ReadHeader(ReadOnlySpan<byte> bytes)
    {
        FrameHeader header = FrameHeader.Read(bytes);
        return header.Length <= FrameHeader.PayloadBytesMax ? header : throw new Http2ConnectionException(Http2Error.FrameSize, $"a frame of {header.Length} bytes");
    }

    private bool ReadGreeting(ref ReadOnlySequence<byte> buffer)
    {
        ReadOnlySpan<byte> preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8;
        Span<byte> start = stackalloc byte[(int)Math.Min(preface.Length, buffer.Length)];
        buffer.Slice(0, start.Length).CopyTo(start);
        if (!preface.StartsWith(start))
            throw new Http2ConnectionException(Http2Error.Protocol, "the connection does not begin as HTTP/2");
        _isGreeted = start.Length == preface.Length;
        if (_isGreeted)
            buffer = buffer.Slice(preface.Length);
        return _isGreeted;
    }

    /// <summary>Until now nobody but this reader knew them: their bodies could be put in place.</summary>
    private void RunArrived()
    {
        foreach (Http2Stream stream in _arrived)
        {
            stream.IsWaiting = false;
            requests.Add(stream);
        }
        _arrived.Clear();
        requests.Release();
    }

    private void Take(in FrameHeader header, ReadOnlySpan<byte> payload)
    {
        if (!_hasSettings && (header.Type != FrameType.Settings || header.Has(FrameFlags.Ack)))
            throw Broken("the first frame is not SETTINGS");
        _hasSettings = true;
        if (_block is not null && (header.Type != FrameType.Continuation || header.Stream != _blockBegin.Stream))
            throw Broken("a header block is interrupted");
        bool needsStream = header.Type is FrameType.Data or FrameType.Headers or FrameType.Priority or FrameType.Reset or FrameType.Continuation;
        bool needsNone = header.Type is FrameType.Settings or FrameType.Ping or FrameType.GoAway;
        if ((needsStream && (header.Stream & 1) == 0) || (needsNone && header.Stream != 0))
            throw Broken($"a {header.Type} frame for stream {header.Stream}");
        switch (header.Type)
        {
            case FrameType.Data:
                TakeData(header, payload);
                break;
            case FrameType.Headers:
                TakeHeaders(header, Unpad(header, payload, header.Has(FrameFlags.Priority) ? 5 : 0));
                break;
            case FrameType.Continuation:
                TakeContinuation(header, payload);
                break;
            case FrameType.Reset:
                CheckSize(header, 4);
                CheckOpened(header);
                if (streams.TryFind(header.Stream, out Http2Stream? stream))
                    stream.Cut(new ConnectionResetException("the client has reset the stream"));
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
                CheckSize(header, 5);
                break;
            case FrameType.PushPromise:
                throw Broken("a client promises nothing");
            case FrameType.GoAway:
            default:
                break;
        }
    }

    private void TakeData(in FrameHeader header, ReadOnlySpan<byte> payload)
    {
        CheckOpened(header);
        if (!window.TryTake(header.Length))
            throw new Http2ConnectionException(Http2Error.FlowControl, "more data than the connection's window takes");
        // Mostly its headers have come just before.
        Http2Stream? stream = _arrived is [.., var last] && last.Id == header.Stream ? last : null;
        bool isOpen = stream is not null || streams.TryFind(header.Stream, out stream);
        // Those that we have ended: the client could not know.
        if (!isOpen || stream!.IsAborted)
        {
            connection.Taken(header.Length);
            return;
        }
        if (stream.Request.Content.IsComplete)
        {
            connection.Taken(header.Length);
            Reset(stream, Http2Error.StreamClosed);
            return;
        }
        if (!stream.Window.TryTake(header.Length))
            throw new Http2ConnectionException(Http2Error.FlowControl, $"more data than the window of stream {header.Stream} takes");
        ReadOnlySpan<byte> data = Unpad(header, payload, 0);
        if (header.Length > data.Length)
            stream.Taken(header.Length - data.Length);
        Deliver(stream, data, header.Has(FrameFlags.EndStream));
    }

    private void Deliver(Http2Stream stream, ReadOnlySpan<byte> data, bool isLast)
    {
        RequestBody body = stream.Request.Content;
        if (isLast && stream.IsWaiting && body.IsUntouched)
            body.ReceiveWhole(data);
        else if (!body.Receive(data, isLast))
            connection.Taken(data.Length);
    }

    private void TakeHeaders(in FrameHeader header, ReadOnlySpan<byte> fragment)
    {
        if (header.Has(FrameFlags.EndHeaders))
        {
            TakeBlock(header, fragment);
            return;
        }
        _blockBegin = header;
        _blockBytes = 0;
        _block = new ArrayBufferWriter<byte>();
        Gather(header, fragment);
    }

    private void TakeContinuation(in FrameHeader header, ReadOnlySpan<byte> fragment)
    {
        if (_block is not { } block)
            throw Broken("a header block goes on that has not begun");
        Gather(header, fragment);
        if (!header.Has(FrameFlags.EndHeaders))
            return;
        _block = null;
        TakeBlock(_blockBegin, block.WrittenSpan);
    }

    private void Gather(in FrameHeader header, ReadOnlySpan<byte> fragment)
    {
        // Empty frames count too.
        _blockBytes += FrameHeader.Size + header.Length;
        if (_blockBytes > BlockBytesMax)
            throw new Http2ConnectionException(Http2Error.EnhanceYourCalm, "a header block is too large");
        _block!.Write(fragment);
    }

    private void TakeBlock(in FrameHeader header, ReadOnlySpan<byte> block)
    {
        if (header.Stream <= LastStream)
        {
            TakeTrailers(header, block);
            return;
        }
        LastStream = header.Stream;
        if (!streams.TryTakeSpare(out Http2Stream? stream))
            stream = new Http2Stream(connection, connection.Output);
        stream.Begin(header.Stream, connection.Output.InitialWindow);
        bool hasBody = !header.Has(FrameFlags.EndStream);
        stream.Request.Begin(block, _headers, hasBody);
        if (!hasBody)
            stream.Request.Content.ReceiveWhole(default);
        Http2Error refusal = Judge(stream.Request);
        if (refusal != Http2Error.None)
        {
            connection.Output.WriteReset(header.Stream, refusal);
            _hasReplied = true;
            return;
        }
        stream.IsWaiting = true;
        streams.Add(header.Stream, stream);
        _arrived.Add(stream);
    }

    private Http2Error Judge(Http2Request request)
    {
        if (request.IsTooLarge)
            return Http2Error.EnhanceYourCalm;
        if (!request.IsValid)
            return Http2Error.Protocol;
        return streams.Count >= connection.MaxStreams ? Http2Error.RefusedStream : Http2Error.None;
    }

    /// <summary>Nobody here wants trailers, but they end the body, and later blocks may refer to them.</summary>
    private void TakeTrailers(in FrameHeader header, ReadOnlySpan<byte> block)
    {
        _headers.Decode(block, NoReceiver.Instance);
        if (!streams.TryFind(header.Stream, out Http2Stream? stream) || stream.IsAborted)
            return;
        if (!header.Has(FrameFlags.EndStream) || stream.Request.Content.IsComplete)
            Reset(stream, Http2Error.Protocol);
        else
            Deliver(stream, default, isLast: true);
    }

    private void TakeSettings(in FrameHeader header, ReadOnlySpan<byte> payload)
    {
        if (header.Has(FrameFlags.Ack))
        {
            CheckSize(header, 0);
            return;
        }
        if (header.Length % 6 != 0)
            throw WrongSize(header);
        int window = connection.Output.InitialWindow;
        bool shrinksTable = false;
        for (ReadOnlySpan<byte> settings = payload; !settings.IsEmpty; settings = settings[6..])
            Apply(BinaryPrimitives.ReadUInt16BigEndian(settings), BinaryPrimitives.ReadUInt32BigEndian(settings[2..]), ref window, ref shrinksTable);
        // Once for all that is said of it: each change goes through all streams.
        if (window != connection.Output.InitialWindow && !connection.Output.SetInitialWindow(window, streams.All))
            throw new Http2ConnectionException(Http2Error.FlowControl, $"a window of {window} bytes is too large for an open stream");
        connection.Output.AcknowledgeSettings(shrinksTable);
        _hasReplied = true;
    }

    /// <summary>Only the window and the header table matter: nothing is pushed, and no frame is larger than all must take.</summary>
    private static void Apply(int setting, uint value, ref int window, ref bool shrinksTable)
    {
        const int HeaderTableSize = 1;
        const int EnablePush = 2;
        const int InitialWindow = 4;
        const int FrameBytesMax = 5;
        if (setting == HeaderTableSize)
            shrinksTable |= value < HeaderEncoder.InitialTableBytes;
        else if (setting == InitialWindow)
            window = value <= int.MaxValue ? (int)value : throw new Http2ConnectionException(Http2Error.FlowControl, $"a window of {value} bytes");
        else if ((setting == EnablePush && value > 1) || (setting == FrameBytesMax && value is < FrameHeader.PayloadBytesMax or >= 1 << 24))
            throw Broken($"{value} for setting {setting}");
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
            // Acknowledgements keep the order of their pings.
            connection.Output.WriteOwed();
            connection.Output.Write(FrameType.Ping, FrameFlags.Ack, 0, payload);
        }
        _hasReplied = true;
    }

    /// <summary>After the frames that came with the probe: the requests are mostly behind it.</summary>
    private void AcknowledgeProbe()
    {
        if (_isProbed)
            connection.Output.AcknowledgeProbe(areAnswersDue: _arrived.Count > 0);
        _isProbed = false;
    }

    private void TakeWindowUpdate(in FrameHeader header, ReadOnlySpan<byte> payload)
    {
        CheckSize(header, 4);
        int bytes = BinaryPrimitives.ReadInt32BigEndian(payload) & int.MaxValue;
        _hasReplied = true;
        if (header.Stream == 0)
        {
            if (bytes == 0)
                throw Broken("a window grows by nothing");
            if (!connection.Output.Grant(bytes))
                throw new Http2ConnectionException(Http2Error.FlowControl, "the connection's window is too large");
            return;
        }
        CheckOpened(header);
        if (!streams.TryFind(header.Stream, out Http2Stream? stream))
            return;
        if (bytes == 0)
            Reset(stream, Http2Error.Protocol);
        else if (!connection.Output.Grant(stream.Response, bytes))
            Reset(stream, Http2Error.FlowControl);
    }

    private void Reset(Http2Stream stream, Http2Error error)
    {
        stream.Reset((int)error);
        _hasReplied = true;
    }

    /// <summary>Only headers open a stream.</summary>
    private void CheckOpened(in FrameHeader header)
    {
        if (header.Stream > LastStream)
            throw Broken($"a {header.Type} frame for a stream that has not begun");
    }

    private static ReadOnlySpan<byte> Unpad(in FrameHeader header, ReadOnlySpan<byte> payload, int skip)
    {
        int padding = 0;
        if (header.Has(FrameFlags.Padded))
        {
            if (payload.IsEmpty)
                throw WrongSize(header);
            padding = payload[0];
            skip++;
        }
        if (skip + padding > payload.Length)
            throw Broken("the padding is longer than its frame");
        return payload[skip..^padding];
    }

    private static void CheckSize(in FrameHeader header, int size)
    {
        if (header.Length != size)
            throw WrongSize(header);
    }

    private static void WriteSetting(Span<byte> setting, short id, int value)
    {
        BinaryPrimitives.WriteInt16BigEndian(setting, id);
        BinaryPrimitives.WriteInt32BigEndian(setting[2..], value);
    }

    private static Http2ConnectionException Broken(string message) => new(Http2Error.Protocol, message);

    private static Http2ConnectionException WrongSize(in FrameHeader header) => new(Http2Error.FrameSize, $"a {header.Type} frame of {header.Length} bytes");

    private sealed class NoReceiver : IHeaderReceiver
    {
        public static readonly NoReceiver Instance = new();

        public void OnHeader(string name, string value)
        {
        }
    }
}
