using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;

namespace EtcdNet.Http2.Protocol;

/// <summary>
/// The body of a request on its way from the connection to the handler. The body of most calls has arrived as a whole before their handler
/// begins: it is one array. All others go through a pipe.
/// </summary>
/// <param name="memory">For the pipe.</param>
/// <param name="handlers">Runs a handler that has waited for more.</param>
/// <param name="taken">Is told how many bytes the client may send again.</param>
internal sealed class RequestBody(MemoryPool<byte> memory, PipeScheduler handlers, Action<int> taken) : PipeReader
{
    private readonly Lock _gate = new();
    private Pipe? _pipe;
    private byte[]? _whole;
    private int _wholeLength;
    private ReadOnlySequence<byte> _shown;
    private long _consumed; // before what is shown
    private long _received;
    private long _returned;
    private bool _isComplete;
    private bool _isCut;
    private bool _isClosed;
    private bool _isAwaited;

    /// <summary>Whether the client has sent all of it.</summary>
    public bool IsComplete => Volatile.Read(ref _isComplete);

    /// <summary>Whether nothing of it has come yet.</summary>
    public bool IsUntouched => _received == 0;

    /// <summary>Whether somebody waits for more of it.</summary>
    public bool IsAwaited => Volatile.Read(ref _isAwaited);

    /// <summary>Begins the body of another request. By the connection's reading side, like all that writes.</summary>
    public void Reset()
    {
        ReleasePipe();
        _pipe?.Reset();
        (_consumed, _received, _returned, _isComplete, _isCut, _isClosed) = (0, 0, 0, false, false, false);
    }

    /// <summary>Takes all of a body whose handler has not begun yet.</summary>
    public void ReceiveWhole(ReadOnlySpan<byte> payload)
    {
        _wholeLength = payload.Length;
        _whole = ArrayPool<byte>.Shared.Rent(_wholeLength);
        payload.CopyTo(_whole);
        _received = _wholeLength;
        _isComplete = true;
    }

    /// <summary>Takes the next bytes. False when nobody will read them.</summary>
    public bool Receive(ReadOnlySpan<byte> payload, bool isLast)
    {
        // The handler may cut its stream, or end, at any time.
        lock (_gate)
        {
            if (_isCut || _isClosed)
                return false;
            _received += payload.Length;
            PipeWriter writer = OpenPipe().Writer;
            writer.Write(payload);
            Volatile.Write(ref _isComplete, isLast);
            if (isLast)
            {
                writer.Complete();
                return true;
            }
            ValueTask<FlushResult> flushing = writer.FlushAsync();
            if (!flushing.IsCompletedSuccessfully)
                throw new InvalidOperationException("a pipe without a limit has one");
            _ = flushing.Result;
            return true;
        }
    }

    /// <summary>No more will come: the client has left, the stream was cut, or the connection is gone. Any thread.</summary>
    public void Abort(Exception error)
    {
        lock (_gate)
        {
            if (_isComplete || _isClosed)
                return;
            Volatile.Write(ref _isCut, true);
            OpenPipe().Writer.Complete(error);
        }
    }

    /// <summary>The handler has ended: what it has not read is taken back.</summary>
    public void Close()
    {
        ReleaseWhole();
        (_whole, _shown) = (null, default);
        Return(long.MaxValue, closes: true);
        ReleasePipe();
    }

    public override bool TryRead(out ReadResult result)
    {
        if (_whole is null)
        {
            bool hasRead = OpenPipe().Reader.TryRead(out result);
            _shown = result.Buffer;
            return hasRead;
        }
        result = ReadWhole();
        return true;
    }

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        if (_whole is not null)
            return cancellationToken.IsCancellationRequested ? ValueTask.FromCanceled<ReadResult>(cancellationToken) : ValueTask.FromResult(ReadWhole());
        ValueTask<ReadResult> reading = OpenPipe().Reader.ReadAsync(cancellationToken);
        if (!reading.IsCompletedSuccessfully)
            return WaitAsync(reading);
        ReadResult read = reading.Result;
        _shown = read.Buffer;
        return ValueTask.FromResult(read);
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    /// <summary>
    /// What was looked at counts as read: the reader may want a whole message that is larger than the client's window. Never less than before: the
    /// client knows nothing of room that is taken back.
    /// </summary>
    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        long consumedBytes = consumed.Equals(_shown.End) ? _shown.Length : _shown.Slice(_shown.Start, consumed).Length;
        long examinedBytes = examined.Equals(consumed) ? consumedBytes : _shown.Slice(_shown.Start, examined).Length;
        long seen = _consumed + Math.Max(consumedBytes, examinedBytes);
        _consumed += consumedBytes;
        _shown = default;
        if (_whole is null)
            _pipe!.Reader.AdvanceTo(consumed, examined);
        else if (_consumed == _wholeLength)
            ReleaseWhole();
        Return(seen, closes: false);
    }

    public override void CancelPendingRead()
    {
        // A whole body keeps nobody waiting.
        if (_whole is null)
            OpenPipe().Reader.CancelPendingRead();
    }

    public override void Complete(Exception? exception = null)
    {
        // The end of the request says it.
    }

    private ReadResult ReadWhole()
    {
        _shown = _consumed == _wholeLength ? ReadOnlySequence<byte>.Empty : new ReadOnlySequence<byte>(_whole!, (int)_consumed, _wholeLength - (int)_consumed);
        return new ReadResult(_shown, isCanceled: false, isCompleted: true);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<ReadResult> WaitAsync(ValueTask<ReadResult> reading)
    {
        Volatile.Write(ref _isAwaited, true);
        try
        {
            ReadResult read = await reading.ConfigureAwait(false);
            _shown = read.Buffer;
            return read;
        }
        finally
        {
            Volatile.Write(ref _isAwaited, false);
        }
    }

    /// <summary>Gives back what has been seen since the last time.</summary>
    private void Return(long seen, bool closes)
    {
        int count;
        lock (_gate)
        {
            count = (int)(Math.Min(seen, _received) - _returned);
            if (_isClosed || (count <= 0 && !closes))
                return;
            _returned += count;
            _isClosed = closes;
        }
        if (count > 0)
            taken(count);
    }

    /// <summary>As soon as it is read: the pool has no arrays for a thousand requests that wait for the disk.</summary>
    private void ReleaseWhole()
    {
        if (_whole is not { Length: > 0 } whole)
            return;
        _whole = [];
        ArrayPool<byte>.Shared.Return(whole);
    }

    /// <summary>Gives back the memory of what nobody has read.</summary>
    private void ReleasePipe()
    {
        _pipe?.Writer.Complete();
        _pipe?.Reader.Complete();
    }

    /// <summary>Both sides may be the first to need it.</summary>
    private Pipe OpenPipe()
    {
        if (Volatile.Read(ref _pipe) is { } open)
            return open;
        // The client's window is the limit.
        var pipe = new Pipe(new PipeOptions(memory, handlers, pauseWriterThreshold: 0, resumeWriterThreshold: 0, useSynchronizationContext: false));
        return Interlocked.CompareExchange(ref _pipe, pipe, null) ?? pipe;
    }
}
