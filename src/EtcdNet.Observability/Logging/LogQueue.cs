using System.Buffers;
using EtcdNet.Configuration.Options;
using EtcdNet.Platform;
using EtcdNet.Runtime;
using Serilog.Core;
using Serilog.Events;
using Serilog.Parsing;

namespace EtcdNet.Observability.Logging;

/// <summary>
/// Passes log lines to one output, in order, on a thread of its own. Logging never waits for the output: while the
/// queue is full, lines are dropped and counted. Audit lines and fatal lines have extra room. Thread-safe.
/// </summary>
internal sealed class LogQueue : ILogEventSink
{
    /// <summary>The memory of queued lines from which ordinary lines are dropped.</summary>
    public const int OrdinaryBytesMax = 4 << 20;

    /// <summary>The memory of queued lines from which audit lines are dropped too.</summary>
    public const int AuditBytesMax = OrdinaryBytesMax + (1 << 20);

    private const int FatalBytesMax = AuditBytesMax + (256 << 10);
    private const string AuditMessage = "audit";

    // Estimates of the memory that a line needs besides its text, and of the memory of a LogEvent.
    private const int LineOverheadBytes = 96;
    private const int EventOverheadBytes = 1024;

    // PIPE_BUF: a pipe does not interleave writes up to this size with those of other outputs or processes.
    private const int SharedBatchBytesMax = 4096;
    private const int OwnBatchBytesMax = 64 << 10;

    private static readonly MessageTemplate s_dropped =
        new MessageTemplateParser().Parse("dropped {DroppedLines} log lines because this output was blocked or failed");

    private readonly Stream? _stream;
    private readonly ILogEventSink? _sink;
    private readonly LogFormat _format;
    private readonly TimeSpan _linger;
    private readonly object _gate = new();
    private readonly Queue<Entry> _entries = new();
    private readonly TaskCompletionSource _closed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _bytes;
    private long _dropped;
    private long _reported;
    private bool _isFull;
    private bool _isClosing;

    /// <summary>Writes formatted lines to a stream, which the queue owns.</summary>
    /// <param name="stream">The output.</param>
    /// <param name="format">The format of the lines.</param>
    /// <param name="linger">How long an idle queue collects lines, to save a wake-up and a write for each.</param>
    public LogQueue(Stream stream, LogFormat format, TimeSpan linger = default)
    {
        (_stream, _format, _linger) = (stream, format, linger);
        Start();
    }

    /// <summary>Passes events to a sink, which the queue owns.</summary>
    public LogQueue(ILogEventSink sink)
    {
        _sink = sink;
        Start();
    }

    /// <summary>The number of lines that did not fit into the queue or could not be written.</summary>
    public long Dropped => Interlocked.Read(ref _dropped);

    private int BatchBytesMax => _stream is AuditFile ? OwnBatchBytesMax : SharedBatchBytesMax;

    /// <inheritdoc/>
    public void Emit(LogEvent logEvent)
    {
        // Formatting takes longer than writing, so with many threads logging, one thread could not keep up with it.
        Entry entry = EntryOf(logEvent);
        int limit = logEvent.Level == LogEventLevel.Fatal ? FatalBytesMax
            : logEvent.MessageTemplate.Text == AuditMessage ? AuditBytesMax
            : OrdinaryBytesMax;
        Add(entry, limit);
    }

    /// <summary>Queues a formatted line, which ends with a line break, for the stream.</summary>
    public void Write(byte[] line) => Add(new Entry(line, LineOverheadBytes + line.Length), OrdinaryBytesMax);

    private void Add(Entry entry, int limit)
    {
        lock (_gate)
        {
            if (_isClosing)
                return;
            _isFull |= _bytes >= OrdinaryBytesMax;
            if (limit == OrdinaryBytesMax ? _isFull : _bytes >= limit)
                Interlocked.Increment(ref _dropped);
            else
                Enqueue(entry);
        }
    }

    /// <summary>Runs an action on the queue's thread, after the lines that are queued now.</summary>
    public Task RunAsync(Action action)
    {
        var task = new Task(action, TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_gate)
        {
            if (_isClosing)
                return _closed.Task;
            Enqueue(new Entry(task, 0));
        }
        return task;
    }

    /// <summary>Writes the queued lines and closes the output. The task is pending while that is blocked.</summary>
    public Task CloseAsync()
    {
        lock (_gate)
        {
            _isClosing = true;
            Monitor.Pulse(_gate);
        }
        return _closed.Task;
    }

    private void Start() => new Thread(Run) { IsBackground = true, Name = "log" }.UnsafeStart();

    private Entry EntryOf(LogEvent logEvent)
    {
        var line = new ArrayBufferWriter<byte>(1024);
        ZapFormatter.Write(logEvent, _format, line);
        return _stream is null
            ? new Entry(logEvent, EventOverheadBytes + (sizeof(char) * line.WrittenCount))
            : new Entry(line.WrittenSpan.ToArray(), LineOverheadBytes + line.WrittenCount);
    }

    private void Enqueue(Entry entry)
    {
        _entries.Enqueue(entry);
        _bytes += entry.Bytes;
        if (_entries.Count == 1)
            Monitor.Pulse(_gate);
    }

    private void Run()
    {
        byte[] buffer = new byte[BatchBytesMax];
        var batch = new List<Entry>(BatchBytesMax / LineOverheadBytes);
        while (Take(batch) is { } bytes)
        {
            bool isWritten = TryWrite(batch, buffer);
            lock (_gate)
            {
                _bytes -= bytes;
                // Resume only with ample room, so that a slow reader gets a few long gaps instead of many short ones.
                _isFull &= _bytes > OrdinaryBytesMax / 2;
                if (!isWritten)
                    Interlocked.Add(ref _dropped, batch.Count);
                else if (!_isFull && _dropped > _reported)
                    ReportDropped();
            }
            batch.Clear();
        }
        _stream?.Dispose();
        (_sink as IDisposable)?.Dispose();
        _closed.SetResult();
    }

    /// <summary>
    /// Waits for the next entry, or for several lines that fit into one write. Returns their size, or null at the end.
    /// </summary>
    private int? Take(List<Entry> batch)
    {
        lock (_gate)
        {
            while (_entries.Count == 0)
            {
                if (_isClosing)
                    return null;
                Monitor.Wait(_gate);
                if (_linger > TimeSpan.Zero && !_isClosing)
                    Monitor.Wait(_gate, _linger);
            }
            int bytes = 0;
            do
            {
                batch.Add(_entries.Dequeue());
                bytes += batch[^1].Bytes;
            }
            while (batch[0].Item is byte[] && _entries.TryPeek(out Entry next) && next.Item is byte[]
                && bytes + next.Bytes <= BatchBytesMax);
            return bytes;
        }
    }

    private bool TryWrite(List<Entry> batch, byte[] buffer)
    {
        try
        {
            switch (batch[0].Item)
            {
                case Task task:
                    task.RunSynchronously(TaskScheduler.Default);
                    return true;
                case LogEvent logEvent:
                    _sink!.Emit(logEvent);
                    return true;
                default:
                    _stream!.Write(batch is [{ Item: byte[] line }] ? line : Join(batch, buffer));
                    _stream.Flush();
                    return _stream is not StandardStream { IsBroken: true };
            }
        }
        catch (Exception)
        {
            // A full disk or a failing logger of the application must not stop the server.
            return false;
        }
    }

    private static ReadOnlySpan<byte> Join(List<Entry> batch, byte[] buffer)
    {
        int length = 0;
        foreach (Entry entry in batch)
        {
            byte[] line = (byte[])entry.Item;
            line.CopyTo(buffer, length);
            length += line.Length;
        }
        return buffer.AsSpan(0, length);
    }

    private void ReportDropped()
    {
        try
        {
            Enqueue(EntryOf(new LogEvent(WallClock.Now(), LogEventLevel.Warning, null, s_dropped,
            [
                new(Constants.SourceContextPropertyName, new ScalarValue(typeof(LogQueue).FullName)),
                new("DroppedLines", new ScalarValue(_dropped - _reported)),
                new("DroppedLinesTotal", new ScalarValue(_dropped)),
            ])));
            _reported = _dropped;
        }
        catch (OutOfMemoryException)
        {
            // The next write tries again.
        }
    }

    /// <param name="Item">A formatted line, a <see cref="LogEvent"/> for the sink, or a task to run.</param>
    /// <param name="Bytes">The memory that the entry holds.</param>
    private readonly record struct Entry(object Item, int Bytes);
}
