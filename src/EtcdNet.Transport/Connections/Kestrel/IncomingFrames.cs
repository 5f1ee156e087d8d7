using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using EtcdNet.Transport.Connections.Http2;

namespace EtcdNet.Transport.Connections.Kestrel;

/// <summary>
/// Splits a client's bytes into frames, and gives Kestrel what the <see cref="FrameFilter"/> makes of them. Kestrel
/// reads again only after it has processed a batch, so the filter never runs far ahead of it.
/// </summary>
internal sealed class IncomingFrames : PipeReader
{
    private readonly PipeReader _inner;
    private readonly KestrelStreams _streams;
    private readonly ConnectionArrays _memory;
    private readonly FrameBatch _batch;
    private readonly FrameFilter _filter;
    private readonly int _batchBytesMax;
    private PrefaceVerdict _preface;
    private long _incompleteBytes;
    private bool _hasFailed;
    private volatile bool _isCancelled;

    public IncomingFrames(
        PipeReader inner, HostState host, ConnectionState connection, KestrelStreams streams, OutgoingFrames output)
    {
        (_inner, _streams) = (inner, streams);
        _memory = new ConnectionArrays(connection.Pool is null ? null : connection.Account.AddBuffered);
        _batch = new FrameBatch(_memory);
        _filter = new FrameFilter(host, connection, streams, output, _batch);
        // Kestrel copies at most one block of its pool at a time.
        _batchBytesMax = Math.Min(host.Buffers.SocketInput, ConnectionMemory.LargeBlockBytes);
    }

    /// <summary>Wakes the reader if a header block is overdue. Any thread may call this.</summary>
    public void OnHeartbeat()
    {
        if (_filter.Block.IsOverdue)
            _inner.CancelPendingRead();
    }

    public override bool TryRead(out ReadResult result)
    {
        result = default;
        return false;
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        while (_batch.Length == 0 && !_hasFailed)
        {
            if (_streams.IsFull)
                await _streams.WaitForRoomAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
            ReadResult read = await _inner.ReadAsync(cancellationToken).ConfigureAwait(false);
            bool needsMore = Filter(read.Buffer);
            if (_isCancelled || (read.IsCompleted && needsMore))
                return new ReadResult(_batch.Bytes, _isCancelled, read.IsCompleted && needsMore);
        }
        return new ReadResult(_batch.Bytes, isCanceled: false, isCompleted: _hasFailed);
    }

    public override void AdvanceTo(SequencePosition consumed) =>
        _batch.Consume((int)_batch.Bytes.Slice(0, consumed).Length);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) => AdvanceTo(consumed);

    /// <summary>Kestrel calls this when it ends the connection.</summary>
    public override void CancelPendingRead()
    {
        _isCancelled = true;
        _inner.CancelPendingRead();
        _streams.Close();
    }

    public override void Complete(Exception? exception = null)
    {
        _batch.Clear();
        _filter.Block.StopTimeout();
        _inner.Complete(exception);
    }

    /// <summary>Fills the batch and advances the inner reader. Returns whether no complete frame is left.</summary>
    private bool Filter(ReadOnlySequence<byte> input)
    {
        bool needsMore = true;
        try
        {
            _batch.Reserve((int)Math.Min(input.Length, _batchBytesMax));
            needsMore = !TakePreface(ref input) || TakeFrames(ref input);
        }
        catch (Http2ConnectionException error)
        {
            _hasFailed = true;
            _filter.Fail(error);
        }
        if (_batch.Length == 0)
            _batch.Clear();
        // Without TLS, the socket's pipe is not part of the connection's account.
        long incompleteBytes = needsMore ? input.Length : 0;
        _memory.Count(incompleteBytes - _incompleteBytes);
        _incompleteBytes = incompleteBytes;
        _inner.AdvanceTo(input.Start, needsMore ? input.End : input.Start);
        return needsMore;
    }

    /// <summary>Returns whether frames follow. Kestrel answers any other protocol and closes the connection.</summary>
    private bool TakePreface(ref ReadOnlySequence<byte> input)
    {
        if (_preface == PrefaceVerdict.Http2)
            return true;
        if (_preface == PrefaceVerdict.Undecided)
            _preface = Http2Preface.Judge(input);
        long length = _preface switch
        {
            PrefaceVerdict.Undecided => 0,
            PrefaceVerdict.Http2 => Http2Preface.Length,
            _ => input.Length,
        };
        _batch.Add(input.Slice(0, length));
        input = input.Slice(length);
        return _preface == PrefaceVerdict.Http2;
    }

    /// <summary>Returns false if it stopped because the batch or Kestrel is full.</summary>
    private bool TakeFrames(ref ReadOnlySequence<byte> input)
    {
        _streams.TakeLingering()?.ForEach(_batch.AddReset);
        FrameHeader header;
        for (bool isFirst = true; FrameHeader.TryPeek(input, out header); isFirst = false)
        {
            int size = FrameHeader.Size + header.Length;
            if (input.Length < size)
                break;
            if (!isFirst && !_filter.Block.IsOpen && (_batch.Length + size > _batchBytesMax || _streams.IsFull))
                return false;
            ReadOnlySequence<byte> frame = input.Slice(0, size);
            _filter.Take(header, frame);
            input = input.Slice(frame.End);
        }
        if (_filter.Block.IsOverdue)
            throw new Http2ConnectionException(Http2Error.EnhanceYourCalm, HeaderBlockBuffer.TimedOut);
        if (_filter.Block.IsOpen || header.Type == FrameType.Headers)
            _filter.Block.StartTimeout();
        return true;
    }
}
