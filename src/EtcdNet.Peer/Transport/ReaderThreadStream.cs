using System.Net.Sockets;
using System.Threading.Tasks.Sources;

namespace EtcdNet.Peer.Transport;

/// <summary>
/// A network stream whose reads block on a dedicated thread, which also runs their continuations. An ordinary
/// asynchronous read wakes up to three threads, and waits behind client requests in the thread pool. This suits a few
/// connections that send one small request and then receive many messages. Cancelling a read closes the stream.
/// </summary>
public sealed class ReaderThreadStream : NetworkStream, IValueTaskSource<int>
{
    private readonly object _gate = new();
    private ManualResetValueTaskSourceCore<int> _result;
    private Memory<byte> _buffer;
    private CancellationToken _cancellation;
    private bool _isClosed;

    public ReaderThreadStream(Socket socket, string threadName)
        : base(socket, ownsSocket: true) => new Thread(Run) { Name = threadName, IsBackground = true }.Start();

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        // SslStream makes an empty read before each real one. Waiting for data here would cost another system call.
        if (buffer.IsEmpty)
            return ValueTask.FromResult(0);
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isClosed, this);
            _result.Reset();
            (_buffer, _cancellation) = (buffer, cancellationToken);
            Monitor.Pulse(_gate);
            return new ValueTask<int>(this, _result.Version);
        }
    }

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        // An asynchronous write would register the socket with .NET's event loop, which would then wake for each read.
        using (CloseOn(cancellationToken))
            Write(buffer.Span);
        return ValueTask.CompletedTask;
    }

    int IValueTaskSource<int>.GetResult(short token) => _result.GetResult(token);

    ValueTaskSourceStatus IValueTaskSource<int>.GetStatus(short token) => _result.GetStatus(token);

    void IValueTaskSource<int>.OnCompleted(
        Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _result.OnCompleted(continuation, state, token, flags);

    protected override void Dispose(bool disposing)
    {
        lock (_gate)
        {
            _isClosed = true;
            Monitor.Pulse(_gate);
        }
        base.Dispose(disposing);
    }

    private CancellationTokenRegistration CloseOn(CancellationToken cancellation) =>
        cancellation.UnsafeRegister(static stream => ((Stream)stream!).Dispose(), this);

    private void Run()
    {
        while (NextBuffer() is { IsEmpty: false } buffer)
        {
            int count;
            try
            {
                using (CloseOn(_cancellation))
                    count = Socket.Receive(buffer.Span);
                _cancellation.ThrowIfCancellationRequested();
            }
            catch (Exception error)
            {
                _result.SetException(_cancellation.IsCancellationRequested
                    ? new OperationCanceledException(_cancellation)
                    : new IOException(error.Message, error));
                continue;
            }
            _result.SetResult(count);
        }
    }

    /// <summary>Waits for the next read. Returns an empty buffer if the stream is closed and no read waits.</summary>
    private Memory<byte> NextBuffer()
    {
        lock (_gate)
        {
            while (_buffer.IsEmpty && !_isClosed)
                Monitor.Wait(_gate);
            (Memory<byte> buffer, _buffer) = (_buffer, default);
            return buffer;
        }
    }
}
