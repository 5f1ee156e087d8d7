using System.Buffers.Binary;
using EtcdNet.Api.Http;

namespace EtcdNet.Api.Gateway;

/// <summary>
/// The stream below a <see cref="System.Net.WebSockets.WebSocket"/>, which sends text frames at the client's pace.
/// </summary>
/// <remarks>
/// WebSocket would copy a whole frame to the shared array pool and then to the transport, and both keep that memory
/// outside the budget. So it only receives, and writes control frames, each with one call.
/// </remarks>
internal sealed class WebSocketConnection(Stream inner) : Stream
{
    private const byte Final = 0x80;
    private const byte Continuation = 0x0;
    private const byte Text = 0x1;
    private const byte CloseFrame = Final | 0x8;
    private const int HeaderBytesMax = 10;

    private readonly SemaphoreSlim _writing = new(1);
    private bool _isInsideMessage;

    // Nothing may follow a close frame or an incomplete frame.
    private bool _hasEnded;

    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position { get => Length; set => throw new NotSupportedException(); }

    /// <summary>Sends one frame of a text message. Returns false if the output has ended.</summary>
    public async ValueTask<bool> SendTextAsync(
        ReadOnlyMemory<byte> text, bool endsMessage, CancellationToken cancellation)
    {
        await _writing.WaitAsync(cancellation).ConfigureAwait(false);
        try
        {
            if (_hasEnded)
                return false;
            _hasEnded = true;
            int sent = Math.Min(text.Length, HttpResponseWriter.PieceBytes);
            using (var first = new PooledBuffer())
            {
                first.Advance(WriteHeader(first.GetSpan(HeaderBytesMax + sent), text.Length, endsMessage));
                first.Append(text.Span[..sent]);
                await inner.WriteAsync(first.Written, cancellation).ConfigureAwait(false);
            }
            for (text = text[sent..]; !text.IsEmpty; text = text[sent..])
            {
                sent = Math.Min(text.Length, HttpResponseWriter.PieceBytes);
                await inner.WriteAsync(text[..sent], cancellation).ConfigureAwait(false);
            }
            (_hasEnded, _isInsideMessage) = (false, !endsMessage);
            return true;
        }
        finally
        {
            _writing.Release();
        }
    }

    /// <summary>Sends a control frame after the text frame in progress.</summary>
    public override async ValueTask WriteAsync(
        ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        await _writing.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            if (_hasEnded)
                return;
            _hasEnded = buffer.Span[0] == CloseFrame;
            await inner.WriteAsync(buffer, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _writing.Release();
        }
    }

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
        inner.ReadAsync(buffer, cancellationToken);

    // Kestrel flushes each write.
    public override Task FlushAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public override void Flush() => throw new NotSupportedException();

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    /// <summary>Writes the header of RFC 6455 section 5.2, and returns its size.</summary>
    private int WriteHeader(Span<byte> header, int length, bool endsMessage)
    {
        header[0] = (byte)((endsMessage ? Final : 0) | (_isInsideMessage ? Continuation : Text));
        (header[1], int size) = length switch
        {
            < 126 => ((byte)length, 2),
            <= ushort.MaxValue => ((byte)126, 4),
            _ => ((byte)127, HeaderBytesMax),
        };
        if (size == HeaderBytesMax)
            BinaryPrimitives.WriteInt64BigEndian(header[2..], length);
        else if (size > 2)
            BinaryPrimitives.WriteUInt16BigEndian(header[2..], (ushort)length);
        return size;
    }
}
