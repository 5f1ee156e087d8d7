using System.Buffers;
using System.ComponentModel;
using System.Globalization;
using System.IO.Pipelines;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using EtcdNet.Memory;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Epoll.Sockets;

/// <summary>
/// A connection that a <see cref="SocketLoop"/> reads. The consumer of its input runs inline on the reading thread
/// until it has to wait.
/// </summary>
internal sealed partial class SocketConnection : ConnectionContext, IConnectionSocketFeature, IMemoryPoolFeature, IDuplexPipe
{
    /// <summary>
    /// The maximum number of consecutive reads from one socket, so that a client that keeps its socket full cannot
    /// starve other connections.
    /// </summary>
    private const int ReadsPerTurnMax = 32;

    private const int DoNotWait = 0x40;
    private const int Interrupted = 4;
    private const int WouldBlock = 11;

    /// <summary>
    /// How long the report of a client's half-close to Kestrel is delayed, so that responses can still be sent. Kestrel
    /// aborts them when it is notified, and a half-close cannot be distinguished from a disconnect.
    /// </summary>
    private static readonly TimeSpan s_halfCloseDelay = TimeSpan.FromSeconds(1);

    private static long s_lastNumber;

    private readonly SocketLoop _loop;
    private readonly Pipe _input;
    private readonly Lazy<SocketOutput> _output;
    private readonly CancellationTokenSource _closed = new();
    private readonly TaskCompletionSource _isRead = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private ConnectionAbortedException? _abortReason;
    private int _changes; // unhandled events; the thread that raises this from 0 handles them
    private volatile bool _mayHaveEnded;
    private volatile bool _isCut;
    private bool _hasEnded;
    private int _isNotified;

    /// <summary>Takes ownership of a connected socket, which the given loop will read.</summary>
    public SocketConnection(Socket socket, MemoryPool<byte> memory, SocketLoop loop, SocketBuffers? buffers = null)
    {
        (Socket, MemoryPool, _loop) = (socket, memory, loop);
        (int unreadMax, int unsentMax) = buffers ?? new SocketBuffers();
        _input = new Pipe(new PipeOptions(
            memory, PipeScheduler.Inline, PipeScheduler.ThreadPool, unreadMax, unreadMax / 2,
            useSynchronizationContext: false));
        _output = new Lazy<SocketOutput>(() => new SocketOutput(socket, memory, unsentMax));
        Number = Interlocked.Increment(ref s_lastNumber);
        ConnectionId = Number.ToString("X", CultureInfo.InvariantCulture);
        LocalEndPoint = socket.LocalEndPoint;
        RemoteEndPoint = socket.RemoteEndPoint;
        ConnectionClosed = _closed.Token;
        Transport = this;
        Features.Set<IConnectionSocketFeature>(this);
        Features.Set<IMemoryPoolFeature>(this);
    }

    /// <summary>A number that is unique among the connections of the process.</summary>
    public long Number { get; }

    public Socket Socket { get; }

    public MemoryPool<byte> MemoryPool { get; }

    public override string ConnectionId { get; set; }

    public override IFeatureCollection Features { get; } = new FeatureCollection();

    public override IDictionary<object, object?> Items { get; set; } = new ConnectionItems();

    public override IDuplexPipe Transport { get; set; }

    public PipeReader Input => _input.Reader;

    /// <summary>The bypass for the single consumer of <see cref="Input"/>.</summary>
    public PipeBypass Bypass { get; } = new();

    /// <summary>The output pipe. It is created on first use, because cleartext HTTP/2 does not need it.</summary>
    public PipeWriter Output => _output.Value.Writer;

    /// <summary>Handles a socket event. Thread-safe.</summary>
    /// <param name="mayHaveEnded">Whether the event may be a hangup or an error.</param>
    /// <param name="buffer">The receive buffer of the calling thread.</param>
    public void Changed(bool mayHaveEnded, byte[] buffer)
    {
        if (mayHaveEnded)
            _mayHaveEnded = true;
        if (Interlocked.Increment(ref _changes) == 1)
            HandleEvents(buffer);
    }

    /// <inheritdoc/>
    public override void Abort(ConnectionAbortedException abortReason)
    {
        if (Interlocked.CompareExchange(ref _abortReason, abortReason, null) is null)
            Cut();
    }

    /// <inheritdoc/>
    public override async ValueTask DisposeAsync()
    {
        await _input.Reader.CompleteAsync().ConfigureAwait(false);
        if (_output.IsValueCreated)
            await _output.Value.CompleteAsync().ConfigureAwait(false);
        Cut();
        await _isRead.Task.ConfigureAwait(false);
        _loop.Remove(this);
        Socket.Dispose();
        _closed.Dispose();
        await base.DisposeAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Shuts down both directions. The reader is notified on another thread, because the caller may hold locks.
    /// </summary>
    private void Cut()
    {
        _isCut = true;
        try
        {
            Socket.Shutdown(SocketShutdown.Both);
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            // The client has already disconnected.
        }
        _input.Writer.CancelPendingFlush();
        FailureScope.Queue(_loop.Scope, static self => self.HandleShutdown(), this);
    }

    private void HandleShutdown()
    {
        Changed(mayHaveEnded: true, []);
        // No response can be sent any more, so report the close now instead of after s_halfCloseDelay.
        if (_hasEnded)
            NotifyClosed();
    }

    /// <summary>Reads until all events are handled. One thread at a time.</summary>
    private void HandleEvents(byte[] buffer)
    {
        int seen;
        do
        {
            seen = Volatile.Read(ref _changes);
            if (!_hasEnded && !ReceiveOrFail(buffer))
                return;
        }
        while (Interlocked.Add(ref _changes, -seen) != 0);
    }

    /// <summary>
    /// Calls <c>Receive</c>, which runs the input's consumer on this thread. An exception from the consumer closes only
    /// this connection.
    /// </summary>
    private bool ReceiveOrFail(byte[] buffer)
    {
        try
        {
            return Receive(buffer);
        }
        catch (Exception error)
        {
            _loop.Report(error);
            Abort(new ConnectionAbortedException("internal error", error));
            if (!_hasEnded)
                End(error);
            return true;
        }
    }

    /// <summary>Reads the available bytes. Returns false if reading will resume later, on the thread pool.</summary>
    private bool Receive(byte[] buffer)
    {
        for (int reads = 0; !_isCut; reads++)
        {
            if (reads == ReadsPerTurnMax)
            {
                FailureScope.Queue(_loop.Scope, static self => self.ResumeReading(), this);
                return false;
            }
            nint count = Receive(Socket.SafeHandle, buffer, buffer.Length, DoNotWait);
            int error = count < 0 ? Marshal.GetLastPInvokeError() : 0;
            if (error == Interrupted)
                continue;
            if (error == WouldBlock)
                return true;
            if (count <= 0)
            {
                End(error == 0 ? null : new ConnectionResetException(new Win32Exception(error).Message));
                return true;
            }
            ReadOnlyMemory<byte> left = Bypass.Offer(buffer.AsMemory(0, (int)count));
            ValueTask<FlushResult> flushing = left.IsEmpty ? default : WriteAsync(left.Span);
            if (!flushing.IsCompleted)
            {
                _ = ResumeAfterFlushAsync(flushing);
                return false;
            }
            // The consumer has stopped reading. Further data stays in the kernel, which applies backpressure.
            if (flushing.Result.IsCompleted)
                break;
            // A short read has drained the socket, so new data will raise a new event.
            if (count < buffer.Length && !_mayHaveEnded)
                return true;
        }
        End(null);
        return true;
    }

    private ValueTask<FlushResult> WriteAsync(ReadOnlySpan<byte> bytes)
    {
        _input.Writer.Write(bytes);
        return _input.Writer.FlushAsync();
    }

    private async Task ResumeAfterFlushAsync(ValueTask<FlushResult> flushing)
    {
        await flushing.ConfigureAwait(false);
        ResumeReading();
    }

    private void ResumeReading()
    {
        byte[] buffer = ArrayPool<byte>.Shared.Rent(LoopThread.BufferBytes);
        HandleEvents(buffer);
        ArrayPool<byte>.Shared.Return(buffer);
    }

    /// <summary>Completes the input pipe, which tells its consumer that no more bytes will arrive.</summary>
    private void End(Exception? error)
    {
        _hasEnded = true;
        try
        {
            _input.Writer.Complete(_abortReason ?? error);
        }
        catch (Exception thrown)
        {
            // Completing the pipe ran its consumer, which threw. The connection is ending anyway, so only report it.
            _loop.Report(thrown);
        }
        if (error is null && !_isCut)
            _ = NotifyClosedLaterAsync();
        else
            FailureScope.Queue(_loop.Scope, static self => self.NotifyClosed(), this);
    }

    private async Task NotifyClosedLaterAsync()
    {
        await Task.Delay(s_halfCloseDelay).ConfigureAwait(false);
        NotifyClosed();
    }

    private void NotifyClosed()
    {
        if (Interlocked.Exchange(ref _isNotified, 1) != 0)
            return;
        try
        {
            _closed.Cancel();
        }
        catch (AggregateException)
        {
            // A callback's exception must not terminate the process. All callbacks have run.
        }
        _isRead.SetResult();
    }

    [LibraryImport("libc", EntryPoint = "recv", SetLastError = true)]
    private static partial nint Receive(SafeHandle socket, [Out] byte[] buffer, nint length, int flags);
}
