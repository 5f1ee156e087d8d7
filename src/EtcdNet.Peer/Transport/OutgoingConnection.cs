using System.Diagnostics.CodeAnalysis;
using System.IO.Pipelines;
using System.Threading.Channels;
using EtcdNet.Core.Consensus;
using EtcdNet.Peer.Wire;
using EtcdNet.Raft;

namespace EtcdNet.Peer.Transport;

/// <summary>
/// One outgoing stream connection and its message queue. A sender writes its message directly while the network accepts
/// it without waiting, which saves a thread wakeup. Messages that arrive meanwhile are queued for the current writer.
/// Thread-safe.
/// </summary>
/// <remarks>The queue is bounded in count and bytes. Excess messages are dropped, and Raft resends them.</remarks>
internal sealed class OutgoingConnection : IDisposable
{
    /// <summary>
    /// The number of buffered bytes that triggers a flush even if more messages are queued. A message of this size is
    /// written on the thread pool, so that it does not delay its sender.
    /// </summary>
    private const long FlushBytes = 64 << 10;

    private readonly PeerLink _link;
    private readonly StreamEncoder _encoder;
    private readonly PipeWriter _output;
    private readonly Channel<Message> _messages;
    private readonly CancellationTokenSource _closed;
    private readonly CancellationToken _closing;
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _changes; // unhandled signals; the thread that raises this from 0 becomes the writer
    private long _bytes;

    /// <param name="link">The link to the receiver.</param>
    /// <param name="encoder">The encoder of this connection.</param>
    /// <param name="output">The connection, which is not used after <see cref="Ended"/> has completed.</param>
    /// <param name="aborted">Cancelled when the connection is closed.</param>
    public OutgoingConnection(PeerLink link, StreamEncoder encoder, PipeWriter output, CancellationToken aborted)
    {
        (_link, _encoder, _output) = (link, encoder, output);
        _messages = Channel.CreateBounded<Message>(link.Options.StreamBuffer);
        _closed = CancellationTokenSource.CreateLinkedTokenSource(aborted);
        _closing = _closed.Token;
        _closing.UnsafeRegister(static connection => ((OutgoingConnection)connection!).Close("connection closed by the peer"), this);
    }

    /// <summary>Completes when the connection is closed and the last write has finished.</summary>
    public Task Ended => _ended.Task;

    /// <summary>The reason why the connection was closed.</summary>
    public string Reason { get; private set; } = "ended";

    /// <summary>Queues a message. Returns false if the queue is full or closed.</summary>
    public bool TrySend(Message message)
    {
        long size = EntryLimits.PayloadOf(message);
        if (!_link.Options.HasRoom(Interlocked.Add(ref _bytes, size) - size, message, size)
            || !_messages.Writer.TryWrite(message))
        {
            Interlocked.Add(ref _bytes, -size);
            return false;
        }

        Write();
        return true;
    }

    /// <summary>
    /// Sends a link heartbeat (a keepalive message). It is skipped if the queue is full, because the stream is then not
    /// idle.
    /// </summary>
    public void Beat()
    {
        if (_messages.Writer.TryWrite(LinkHeartbeat.Message))
            Write();
    }

    /// <summary>Closes the connection. Only the first reason is kept.</summary>
    public void Close(string why)
    {
        if (!_messages.Writer.TryComplete())
            return;
        Reason = why;
        Cancellation.TryCancel(_closed);
        Write();
    }

    /// <summary>
    /// Discards the unsent messages and reports the loss once. Call this after <see cref="Ended"/> has completed.
    /// </summary>
    public void Drain()
    {
        // A concurrent Close may not have closed the queue yet, and messages added now would be lost silently.
        _messages.Writer.TryComplete();
        bool lost = false;
        while (_messages.Reader.TryRead(out Message? message))
            lost |= !LinkHeartbeat.Is(message);
        if (lost)
            _link.Dropped();
    }

    public void Dispose() => _closed.Dispose();

    private void Write()
    {
        if (Interlocked.Increment(ref _changes) == 1)
            _ = WriteAsync();
    }

    private async Task WriteAsync()
    {
        try
        {
            for (int seen = 1; await TryWriteWaitingAsync().ConfigureAwait(false); seen = Volatile.Read(ref _changes))
            {
                if (Interlocked.Add(ref _changes, -seen) == 0)
                    return;
            }

            // The connection is closed. Leave _changes above 0, so that no other writer can start.
            _ended.SetResult();
        }
        catch (Exception error)
        {
            Close(error.Message);
            _ended.SetException(error);
        }
    }

    /// <summary>Writes the queued messages. Returns false if the connection is closed.</summary>
    private async ValueTask<bool> TryWriteWaitingAsync()
    {
        try
        {
            long unsent = 0;
            while (!_closing.IsCancellationRequested && TryTake(out Message? message, out long size))
            {
                // Copy a large message on the thread pool instead of on its sender's thread.
                if (size >= FlushBytes)
                    await Task.Yield();
                long bytes = _encoder.Write(_output, message);
                _link.SentBytes.Inc(bytes);
                unsent += bytes;
                if (unsent < FlushBytes)
                    continue;
                await FlushAsync().ConfigureAwait(false);
                unsent = 0;
            }

            if (unsent > 0)
                await FlushAsync().ConfigureAwait(false);
        }
        catch (Exception e) when (e is OperationCanceledException or IOException or TimeoutException)
        {
            Close(e is OperationCanceledException ? "connection closed by the peer" : e.Message);
        }

        return !_closing.IsCancellationRequested;
    }

    private async ValueTask FlushAsync()
    {
        ValueTask<FlushResult> flush = _output.FlushAsync(_closing);
        FlushResult result = flush.IsCompleted
            ? await flush.ConfigureAwait(false)
            : await flush.AsTask().WaitAsync(_link.Options.WriteTimeout, _link.Options.Time).ConfigureAwait(false);
        if (result.IsCompleted || result.IsCanceled)
            throw new IOException("the receiver closed the connection");
    }

    private bool TryTake([NotNullWhen(true)] out Message? message, out long size)
    {
        size = 0;
        if (!_messages.Reader.TryRead(out message))
            return false;
        size = EntryLimits.PayloadOf(message);
        Interlocked.Add(ref _bytes, -size);
        return true;
    }
}
