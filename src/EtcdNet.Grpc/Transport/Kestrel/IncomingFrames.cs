using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;

namespace EtcdNet.Grpc.Transport.Kestrel;

/// <summary>
/// Inspects the client's HTTP/2 frames before Kestrel reads them. It counts the client's pings, for which Kestrel has
/// no hook, and holds back header frames until <see cref="AuthorityRewriter"/> and <see cref="HeaderBacklog"/> have
/// seen them. Validating the frames is left to Kestrel.
/// </summary>
internal sealed class IncomingFrames(
    PipeReader inner, PingPolicy pings, HeaderBacklog backlog, OutgoingFrames output, TimeProvider time) : PipeReader
{
    /// <summary>The <c>:authority</c> field comes first, so only the first frames of a block are rewritten.</summary>
    private const int HeldFramesMax = 4;

    /// <summary>
    /// How long an incomplete header block may be held back. Kestrel's own header timeout does not start until Kestrel
    /// sees the block.
    /// </summary>
    private static readonly TimeSpan s_headersTimeout = TimeSpan.FromSeconds(30);

    /// <summary>A backlog that stays full for this long consists of blocks that will never leave it.</summary>
    private static readonly TimeSpan s_backlogTimeout = TimeSpan.FromSeconds(5);

    private ReadOnlySequence<byte> _buffer;
    private long _released;
    private long _payloadLeft = Http2Preface.Length;
    private long? _heldSince;
    private bool _isReading;
    private bool _waitsForRoom;

    public override bool TryRead(out ReadResult result)
    {
        result = default;
        return false;
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        while (!output.IsClosed)
        {
            ReadResult read = _heldSince is { } since
                ? await ReadRestOfHeadersAsync(since, cancellationToken).ConfigureAwait(false)
                : await inner.ReadAsync(cancellationToken).ConfigureAwait(false);
            _buffer = read.Buffer;
            Scan();
            if (_waitsForRoom && _released == 0 && !read.IsCanceled)
            {
                await WaitForRoomAsync(cancellationToken).ConfigureAwait(false);
                Scan();
            }
            _isReading = _released > 0 || read.IsCompleted || read.IsCanceled;
            if (_isReading)
                return new ReadResult(_buffer.Slice(0, _released), read.IsCanceled, read.IsCompleted);
            inner.AdvanceTo(_buffer.Start, _buffer.End);
        }
        return new ReadResult(default, isCanceled: false, isCompleted: true);
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        if (!_isReading)
            return;
        _isReading = false;
        // If Kestrel has examined all bytes released to it, mark the held-back bytes as examined too, so that the next
        // read waits for new bytes instead of returning at once.
        bool waits = !_waitsForRoom && _buffer.Slice(_buffer.Start, examined).Length == _released;
        _released -= _buffer.Slice(_buffer.Start, consumed).Length;
        SequencePosition end = waits ? _buffer.End : examined;
        _buffer = default;
        inner.AdvanceTo(consumed, end);
    }

    public override void CancelPendingRead() => inner.CancelPendingRead();

    public override void Complete(Exception? exception = null) => inner.Complete(exception);

    private async ValueTask<ReadResult> ReadRestOfHeadersAsync(long since, CancellationToken cancellationToken)
    {
        TimeSpan left = s_headersTimeout - time.GetElapsedTime(since);
        using var timeout = new CancellationTokenSource(left > TimeSpan.Zero ? left : TimeSpan.Zero, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            return await inner.ReadAsync(either.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException error) when (timeout.IsCancellationRequested)
        {
            throw new IOException("the client did not finish its request headers in time", error);
        }
    }

    private async Task WaitForRoomAsync(CancellationToken cancellationToken)
    {
        try
        {
            await backlog.WaitForRoomAsync().WaitAsync(s_backlogTimeout, time, cancellationToken).ConfigureAwait(false);
        }
        catch (TimeoutException error)
        {
            throw new IOException("the client sent too many large trailers or invalid requests", error);
        }
    }

    /// <summary>
    /// Scans newly arrived frames and releases them to Kestrel, up to the first incomplete frame header or header
    /// block.
    /// </summary>
    private void Scan()
    {
        var reader = new SequenceReader<byte>(_buffer);
        reader.Advance(_released);
        while (true)
        {
            long skipped = Math.Min(_payloadLeft, reader.Remaining);
            reader.Advance(skipped);
            _payloadLeft -= skipped;
            if (!TryPeek(ref reader, out FramePrefix frame))
                break;
            _waitsForRoom = frame.Type == FramePrefix.Headers && backlog.IsFull;
            if (_waitsForRoom)
                break;
            if (frame is { Type: FramePrefix.Headers or FramePrefix.Continuation, Length: <= FramePrefix.LengthMax })
            {
                int size = FramePrefix.Size + frame.Length;
                if (reader.Remaining < size || (frame.Type == FramePrefix.Headers && !TryRewrite(reader)))
                {
                    _heldSince ??= time.GetTimestamp();
                    break;
                }
                _heldSince = null;
                backlog.Add(frame, HeaderFrames.FragmentOf(reader.UnreadSequence.Slice(0, size)));
            }
            else if (frame.Type == FramePrefix.Ping && !frame.Has(FramePrefix.Ack) && pings.PingArrived())
            {
                output.CloseAfterNextFlush();
            }
            _payloadLeft = FramePrefix.Size + frame.Length;
        }
        _released = reader.Consumed;
    }

    /// <summary>
    /// Rewrites the header block at the position of the reader. False if too little of it has arrived.
    /// </summary>
    private static bool TryRewrite(SequenceReader<byte> reader)
    {
        SequencePosition start = reader.Position;
        for (int count = 0; count < HeldFramesMax; count++)
        {
            if (!TryPeek(ref reader, out FramePrefix frame))
                return false;
            if (count > 0 && frame is not { Type: FramePrefix.Continuation, Length: <= FramePrefix.LengthMax })
                break;
            if (reader.Remaining < FramePrefix.Size + frame.Length)
                return false;
            reader.Advance(FramePrefix.Size + frame.Length);
            if (frame.Has(FramePrefix.EndHeaders))
                break;
        }
        HeaderFrames.RewriteAuthority(reader.Sequence.Slice(start, reader.Position));
        return true;
    }

    private static bool TryPeek(ref SequenceReader<byte> reader, out FramePrefix frame)
    {
        Span<byte> bytes = stackalloc byte[FramePrefix.Size];
        bool isComplete = reader.TryCopyTo(bytes);
        frame = FramePrefix.Read(bytes);
        return isComplete;
    }
}
