using System.Buffers;
using System.IO.Pipelines;
using System.Text;

namespace EtcdNet.Grpc.Transport.Kestrel;

/// <summary>
/// Inspects the frames that Kestrel writes, so that the ping policy knows when headers or data were sent and the
/// shutdown can wait for the GOAWAY frame. It also writes the GOAWAY frame for a client that pings too often, because
/// Kestrel cannot send one with debug data.
/// </summary>
internal sealed class OutgoingFrames(IDuplexPipe transport, ConnectionState connection) : PipeWriter
{
    /// <summary>
    /// The GOAWAY frame (ENHANCE_YOUR_CALM) for a client that pings too often. Its last-stream ID is the maximum, which
    /// means that any stream may have been processed.
    /// </summary>
    private static readonly byte[] s_tooManyPings =
    [
        0, 0, (byte)(8 + PingPolicy.TooManyPings.Length), FramePrefix.GoAway, 0, 0, 0, 0, 0,
        0x7f, 0xff, 0xff, 0xff, 0, 0, 0, 0xb, .. Encoding.ASCII.GetBytes(PingPolicy.TooManyPings),
    ];

    private readonly PipeWriter _inner = transport.Output;
    private readonly byte[] _prefix = new byte[FramePrefix.Size];
    private readonly TaskCompletionSource _goAwaySent = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Memory<byte> _buffer;
    private int _prefixLength;
    private int _payloadLeft;
    private volatile bool _mustClose;
    private volatile bool _isClosed;

    public override bool CanGetUnflushedBytes => _inner.CanGetUnflushedBytes;

    public override long UnflushedBytes => _inner.UnflushedBytes;

    /// <summary>The streams that were reset; null without a memory budget.</summary>
    public LingeringStreams? Lingering { get; } = connection.Pool is null ? null : new(connection.Account);

    /// <summary>Completes when Kestrel has written a GOAWAY frame.</summary>
    public Task GoAwaySent => _goAwaySent.Task;

    /// <summary>Whether the client was told that it pings too often. Later output is discarded.</summary>
    public bool IsClosed => _isClosed;

    /// <summary>Adds the GOAWAY frame to the next flush, which Kestrel starts when it acknowledges the ping.</summary>
    public void CloseAfterNextFlush() => _mustClose = true;

    public override Memory<byte> GetMemory(int sizeHint = 0) => _buffer = _inner.GetMemory(sizeHint);

    public override Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    public override void Advance(int bytes)
    {
        if (_isClosed)
            return;
        Follow(_buffer.Span[..bytes]);
        _buffer = _buffer[bytes..];
        _inner.Advance(bytes);
    }

    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        if (_isClosed)
            return ValueTask.FromResult(new FlushResult(isCanceled: false, isCompleted: true));
        if (!_mustClose || _payloadLeft > 0 || _prefixLength > 0)
            return _inner.FlushAsync(cancellationToken);
        _inner.Write(s_tooManyPings);
        ValueTask<FlushResult> flushing = _inner.FlushAsync(cancellationToken);
        _isClosed = true;
        transport.Input.CancelPendingRead();
        return flushing;
    }

    public override void CancelPendingFlush() => _inner.CancelPendingFlush();

    public override void Complete(Exception? exception = null) => _inner.Complete(exception);

    public override ValueTask CompleteAsync(Exception? exception = null) => _inner.CompleteAsync(exception);

    private void Follow(ReadOnlySpan<byte> written)
    {
        while (true)
        {
            int skipped = Math.Min(_payloadLeft, written.Length);
            int copied = Math.Min(FramePrefix.Size - _prefixLength, written.Length - skipped);
            written.Slice(skipped, copied).CopyTo(_prefix.AsSpan(_prefixLength));
            written = written[(skipped + copied)..];
            _payloadLeft -= skipped;
            _prefixLength += copied;
            if (_prefixLength < FramePrefix.Size)
                return;
            FramePrefix frame = FramePrefix.Read(_prefix);
            (_prefixLength, _payloadLeft) = (0, frame.Length);
            if (frame.Type is FramePrefix.Data or FramePrefix.Headers)
                connection.ServerSent();
            else if (frame.Type == FramePrefix.Reset)
                Lingering?.Add();
            else if (frame.Type == FramePrefix.GoAway)
                _goAwaySent.TrySetResult();
        }
    }
}
