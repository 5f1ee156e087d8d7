using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;

namespace EtcdNet.Transport.Connections;

/// <summary>
/// Reports the end of a socket's input only after all its bytes were examined, as a TLS stream does. Kestrel rejects an
/// HTTP/1.1 body as truncated if it reads it together with the end, even if it is complete.
/// </summary>
internal sealed class LateEndPipes(IDuplexPipe inner) : IDuplexPipe
{
    public PipeReader Input { get; } = new Reader(inner.Input);

    public PipeWriter Output { get; } = inner.Output;

    private sealed class Reader(PipeReader inner) : PipeReader
    {
        private ReadOnlySequence<byte> _buffer;
        private long _examinedBytes;

        [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
        public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default) =>
            Delay(await inner.ReadAsync(cancellationToken).ConfigureAwait(false));

        public override bool TryRead(out ReadResult result)
        {
            if (!inner.TryRead(out result))
                return false;
            result = Delay(result);
            return true;
        }

        public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

        public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
        {
            if (!_buffer.IsEmpty && consumed.GetObject() is not null && examined.GetObject() is not null)
                _examinedBytes = _buffer.Slice(consumed, examined).Length;
            _buffer = default;
            inner.AdvanceTo(consumed, examined);
        }

        public override void CancelPendingRead() => inner.CancelPendingRead();

        public override void Complete(Exception? exception = null) => inner.Complete(exception);

        private ReadResult Delay(ReadResult result)
        {
            _buffer = result.Buffer;
            return new ReadResult(_buffer, result.IsCanceled, result.IsCompleted && _buffer.Length <= _examinedBytes);
        }
    }
}
