using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;

namespace EtcdNet.Epoll.Protocol;

/// <summary>
/// Carries a request body from the connection to the handler. Most bodies are complete before the handler starts and
/// are held in a single array. All others go through a pipe.
/// </summary>
/// <param name="memory">The memory pool of the pipe.</param>
/// <param name="handlers">Resumes a handler that is waiting for data.</param>
/// <param name="taken">Receives the number of bytes to return as flow-control credit.</param>
/// <param name="arrays">Provides the array of a complete body.</param>
internal sealed class RequestBody(
    MemoryPool<byte> memory, PipeScheduler handlers, Action<int> taken, ConnectionArrays arrays = default) : PipeReader
{
    private readonly Lock _gate = new();
    private Pipe? _pipe;
    private byte[]? _whole;
    private int _wholeLength;
    private ReadOnlySequence<byte> _shown;
    private long _consumed; // bytes before _shown
    private long _received;
    private long _returned;
    private bool _isComplete;
    private bool _isCut;
    private bool _isClosed;
    private bool _isAwaited;

    /// <summary>Whether the client has sent the entire body.</summary>
    public bool IsComplete => Volatile.Read(ref _isComplete);

    /// <summary>Whether no bytes have been received yet.</summary>
    public bool IsUntouched => _received == 0;

    /// <summary>Whether a read is pending.</summary>
    public bool IsAwaited => Volatile.Read(ref _isAwaited);

    /// <summary>
    /// Prepares for the next request. Called by the connection's reading side, as are the methods that add data.
    /// </summary>
    public void Reset()
    {
        ReleasePipe();
        _pipe?.Reset();
        (_consumed, _received, _returned, _isComplete, _isCut, _isClosed) = (0, 0, 0, false, false, false);
    }

    /// <summary>Stores a complete body. The handler must not have started yet.</summary>
    public void ReceiveComplete(ReadOnlySpan<byte> payload)
    {
        _wholeLength = payload.Length;
        _whole = arrays.Rent(_wholeLength);
        payload.CopyTo(_whole);
        _received = _wholeLength;
        _isComplete = true;
    }

    /// <summary>Appends received bytes. Returns false if they will never be read.</summary>
    public bool Receive(ReadOnlySpan<byte> payload, bool isLast)
    {
        // The handler may abort its stream or end at any time.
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
                throw new InvalidOperationException("an unbounded pipe did not flush synchronously");
            _ = flushing.Result;
            return true;
        }
    }

    /// <summary>Fails an incomplete body because the stream was reset or the connection was lost. Any thread.</summary>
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

    /// <summary>Discards the unread bytes after the handler has ended, and returns their credit.</summary>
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
    /// Advances the reader and returns flow-control credit. Examined bytes count as well as consumed ones, because the
    /// reader may need a complete message that is larger than the window. Returned credit is never revoked.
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
        // A read of a complete body is never pending.
        if (_whole is null)
            OpenPipe().Reader.CancelPendingRead();
    }

    public override void Complete(Exception? exception = null)
    {
        // Nothing to do: the stream closes the body when the request ends.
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

    /// <summary>
    /// Returns flow-control credit to the client for the bytes that were examined since the last call.
    /// </summary>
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

    /// <summary>
    /// Returns the array that holds a complete body to the pool, as soon as the body has been read. The pool would run
    /// out if a thousand requests kept their arrays while waiting for the disk.
    /// </summary>
    private void ReleaseWhole()
    {
        if (_whole is not { Length: > 0 } whole)
            return;
        _whole = [];
        arrays.Return(whole);
    }

    /// <summary>Frees the memory of unread bytes.</summary>
    private void ReleasePipe()
    {
        _pipe?.Writer.Complete();
        _pipe?.Reader.Complete();
    }

    /// <summary>Creates the pipe on first use. The reader and the writer may race to do so.</summary>
    private Pipe OpenPipe()
    {
        if (Volatile.Read(ref _pipe) is { } open)
            return open;
        // The pipe needs no limit, because flow control bounds it.
        var pipe = new Pipe(new PipeOptions(memory, handlers, pauseWriterThreshold: 0, resumeWriterThreshold: 0, useSynchronizationContext: false));
        return Interlocked.CompareExchange(ref _pipe, pipe, null) ?? pipe;
    }
}
