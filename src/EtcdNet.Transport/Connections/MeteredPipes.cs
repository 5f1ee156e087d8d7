using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using EtcdNet.Memory;

namespace EtcdNet.Transport.Connections;

/// <summary>
/// Counts the bytes of a cleartext HTTP/1.1 connection. It keeps them in the socket's own pipes, which do not use the
/// connection's <see cref="MeteredMemory"/>.
/// </summary>
internal sealed class MeteredPipes(IDuplexPipe inner, MemoryAccount account) : IDuplexPipe
{
    public PipeReader Input { get; } = new Reader(inner.Input, account);

    public PipeWriter Output { get; } = new Writer(inner.Output, account);

    /// <summary>Counts the bytes that a read leaves in the pipe, such as unfinished headers.</summary>
    private sealed class Reader(PipeReader inner, MemoryAccount account) : PipeReader
    {
        private ReadOnlySequence<byte> _buffer;
        private long _left;

        [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
        public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
        {
            ReadResult result = await inner.ReadAsync(cancellationToken).ConfigureAwait(false);
            _buffer = result.Buffer;
            return result;
        }

        public override bool TryRead(out ReadResult result)
        {
            if (!inner.TryRead(out result))
                return false;
            _buffer = result.Buffer;
            return true;
        }

        public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

        public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
        {
            long left = _buffer.IsEmpty || consumed.GetObject() is null ? _left : _buffer.Slice(consumed).Length;
            account.AddTransferred(Math.Max(0, _buffer.Length - left));
            account.AddBuffered(left - _left);
            (_buffer, _left) = (default, left);
            inner.AdvanceTo(consumed, examined);
        }

        public override void CancelPendingRead() => inner.CancelPendingRead();

        public override void Complete(Exception? exception = null) => inner.Complete(exception);
    }

    /// <summary>Counts the bytes of a flush while it waits for the client.</summary>
    private sealed class Writer(PipeWriter inner, MemoryAccount account) : PipeWriter
    {
        public override bool CanGetUnflushedBytes => inner.CanGetUnflushedBytes;

        public override long UnflushedBytes => inner.UnflushedBytes;

        public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
        {
            long bytes = inner.UnflushedBytes;
            ValueTask<FlushResult> flushing = inner.FlushAsync(cancellationToken);
            account.AddTransferred(bytes);
            return flushing.IsCompleted ? flushing : AwaitAsync(flushing, bytes);
        }

        public override void Advance(int bytes) => inner.Advance(bytes);

        public override Memory<byte> GetMemory(int sizeHint = 0) => inner.GetMemory(sizeHint);

        public override Span<byte> GetSpan(int sizeHint = 0) => inner.GetSpan(sizeHint);

        public override void CancelPendingFlush() => inner.CancelPendingFlush();

        public override void Complete(Exception? exception = null) => inner.Complete(exception);

        private async ValueTask<FlushResult> AwaitAsync(ValueTask<FlushResult> flushing, long bytes)
        {
            // The pipe was already partly full.
            bytes += MemoryAccount.StepBytes;
            account.AddBuffered(bytes);
            try
            {
                return await flushing.ConfigureAwait(false);
            }
            finally
            {
                account.AddBuffered(-bytes);
            }
        }
    }
}
