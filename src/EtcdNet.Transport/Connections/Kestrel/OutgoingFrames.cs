using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using System.Security.Cryptography;
using EtcdNet.Transport.Connections.Http2;

namespace EtcdNet.Transport.Connections.Kestrel;

/// <summary>
/// Follows the frames that Kestrel writes, to learn when its streams end and why it rejects something. It also adds
/// the frames of the <see cref="FrameFilter"/> to Kestrel's output.
/// </summary>
internal sealed class OutgoingFrames(
    PipeWriter inner, HostState host, ConnectionState connection, KestrelStreams streams) : PipeWriter
{
    /// <summary>The bytes that are read of a control frame's payload. Kestrel's SETTINGS frame fits.</summary>
    private const int InspectedBytesMax = 48;

    private const int SettingBytes = 6;
    private const int MaxConcurrentStreamsSetting = 3;

    /// <summary>The payload of the PING frames that make Kestrel flush. The client never sees them.</summary>
    private static readonly byte[] s_flushPing = RandomNumberGenerator.GetBytes(8);

    private readonly Lock _gate = new();
    private readonly TaskCompletionSource _goAwaySent = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // The start of a frame that is too short to be inspected. It is written again in front of the next bytes.
    private readonly byte[] _held = new byte[FrameHeader.Size + InspectedBytesMax];
    private volatile ArrayBufferWriter<byte>? _added;
    private StreamRetirement? _retirement;
    private Memory<byte> _buffer;
    private int _heldBytes;
    private int _frameBytesLeft;
    private bool _addedGoAway;
    private bool _isClosed;

    public override bool CanGetUnflushedBytes => inner.CanGetUnflushedBytes;

    public override long UnflushedBytes => inner.UnflushedBytes;

    /// <summary>Completes when Kestrel has written a GOAWAY frame.</summary>
    public Task GoAwaySent => _goAwaySent.Task;

    /// <summary>
    /// Adds a frame to Kestrel's next flush. After a GOAWAY frame, Kestrel's output is discarded. Only Kestrel may use
    /// the connection's writer, so a PING in <paramref name="input"/> causes that flush. Kestrel reads nothing more
    /// until the flush has completed, which bounds the frames for a client that does not read.
    /// </summary>
    public void Send(FrameType type, int stream, ReadOnlySpan<byte> payload, FrameBatch input)
    {
        lock (_gate)
        {
            ArrayBufferWriter<byte> added = _added ??= new ArrayBufferWriter<byte>();
            new FrameHeader(payload.Length, type, 0, stream).Write(added.GetSpan(FrameHeader.Size));
            added.Advance(FrameHeader.Size);
            added.Write(payload);
            _addedGoAway |= type == FrameType.GoAway;
        }
        input.Add(FrameType.Ping, 0, 0, s_flushPing);
    }

    public override Memory<byte> GetMemory(int sizeHint = 0)
    {
        _buffer = inner.GetMemory(_heldBytes == 0 ? sizeHint : _heldBytes + Math.Max(sizeHint, 1));
        return _buffer[_heldBytes..];
    }

    public override Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    public override void Advance(int bytes)
    {
        if (_isClosed || bytes == 0)
            return;
        Span<byte> written = _buffer.Span[..(_heldBytes + bytes)];
        _held.AsSpan(0, _heldBytes).CopyTo(written);
        _buffer = default;
        inner.Advance(Follow(written));
    }

    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        if (_isClosed)
            return ValueTask.FromResult(new FlushResult(isCanceled: false, isCompleted: true));
        // Kestrel flushes only between frames, and never within a header block.
        if (_added is { } added && _frameBytesLeft == 0 && _heldBytes == 0)
        {
            lock (_gate)
                (_added, _isClosed) = (null, _addedGoAway);
            inner.Write(added.WrittenSpan);
        }
        ValueTask<FlushResult> flush = inner.FlushAsync(cancellationToken);
        (StreamRetirement? retirement, _retirement) = (_retirement, null);
        return retirement?.RunBeforeAsync(flush) ?? flush;
    }

    public override void CancelPendingFlush() => inner.CancelPendingFlush();

    public override void Complete(Exception? exception = null) => inner.Complete(exception);

    public override ValueTask CompleteAsync(Exception? exception = null) => inner.CompleteAsync(exception);

    /// <summary>Inspects and edits Kestrel's next bytes in place, and returns how many of them can be sent.</summary>
    private int Follow(Span<byte> written)
    {
        int at = 0;
        while (true)
        {
            int skipped = Math.Min(_frameBytesLeft, written.Length - at);
            at += skipped;
            _frameBytesLeft -= skipped;
            Span<byte> rest = written[at..];
            if (rest.Length < FrameHeader.Size)
                break;
            FrameHeader header = FrameHeader.Read(rest);
            bool isResponse = header.Type is FrameType.Data or FrameType.Headers or FrameType.Continuation;
            int end = FrameHeader.Size + (isResponse ? 0 : Math.Min(header.Length, InspectedBytesMax));
            if (rest.Length < end)
                break;
            if (IsHidden(header, rest[FrameHeader.Size..end]))
            {
                rest[end..].CopyTo(rest);
                written = written[..^end];
                continue;
            }
            Inspect(header, rest[FrameHeader.Size..end]);
            _frameBytesLeft = FrameHeader.Size + header.Length;
        }
        _heldBytes = written.Length - at;
        written[at..].CopyTo(_held);
        return at;
    }

    /// <summary>Whether Kestrel wrote a frame only because of <see cref="Send"/> or a retirement.</summary>
    private bool IsHidden(in FrameHeader header, ReadOnlySpan<byte> payload) => header.Type switch
    {
        FrameType.Ping => payload.SequenceEqual(s_flushPing),
        FrameType.Reset =>
            (Http2Error)BinaryPrimitives.ReadInt32BigEndian(payload) == Http2Error.None
            && streams.HasEnded(header.Stream),
        _ => false,
    };

    private void Inspect(in FrameHeader header, Span<byte> payload)
    {
        switch (header.Type)
        {
            case FrameType.Data or FrameType.Headers:
                connection.ServerSent();
                int dataBytes = header.Type == FrameType.Data ? header.Length : 0;
                if (streams.OnResponse(header.Stream, dataBytes, header.Has(FrameFlags.EndStream)) is { } exhausted)
                    (_retirement ??= new StreamRetirement()).Add(exhausted);
                break;
            case FrameType.WindowUpdate:
                streams.OnWindowUpdate(header.Stream, BinaryPrimitives.ReadInt32BigEndian(payload));
                break;
            case FrameType.Reset:
                streams.OnReset(header.Stream);
                Report(payload, closesConnection: false);
                break;
            case FrameType.GoAway:
                _goAwaySent.TrySetResult();
                Report(payload[sizeof(int)..], closesConnection: true);
                break;
            case FrameType.Settings:
                AnnounceStreamLimit(payload);
                break;
        }
    }

    /// <summary>Replaces Kestrel's limit, which is higher than the one that the filter enforces.</summary>
    private void AnnounceStreamLimit(Span<byte> settings)
    {
        for (; settings.Length >= SettingBytes; settings = settings[SettingBytes..])
        {
            if (BinaryPrimitives.ReadUInt16BigEndian(settings) == MaxConcurrentStreamsSetting)
                BinaryPrimitives.WriteInt32BigEndian(settings[sizeof(ushort)..], host.StreamsMax);
        }
    }

    /// <summary>Logs the error codes that blame the client. Kestrel sends no further explanation.</summary>
    private void Report(ReadOnlySpan<byte> code, bool closesConnection)
    {
        string? reason = (Http2Error)BinaryPrimitives.ReadInt32BigEndian(code) switch
        {
            Http2Error.None or Http2Error.Cancel or Http2Error.Internal => null,
            Http2Error.Protocol when closesConnection => "the preface, a frame or a setting is invalid",
            Http2Error.Protocol => "the path is invalid, or the body does not match content-length",
            Http2Error.FlowControl => "a flow-control window was exceeded or is too large",
            Http2Error.FrameSize => "a frame has the wrong size",
            Http2Error.EnhanceYourCalm => "the unfinished requests are too many or their headers are too large",
            var other => $"HTTP/2 error code {(int)other}",
        };
        if (reason is not null)
            host.ReportProtocolError(connection, reason, closesConnection);
    }
}
