using System.Text;
using EtcdNet.Platform;

namespace EtcdNet.Cli.Terminal;

/// <summary>
/// Writes optional output on a background thread, so that a stopped (Ctrl+S) or closed terminal cannot block or fail
/// the server. Writes are discarded while the queue is full, and after a failure.
/// </summary>
/// <param name="target">The terminal.</param>
/// <param name="flushTimeout">The longest time that <see cref="Flush"/> waits.</param>
internal sealed class BackgroundWriter(TextWriter target, TimeSpan flushTimeout) : TextWriter
{
    /// <summary>The number of writes that can wait for the terminal.</summary>
    public const int QueueMax = 256;

    private const int BufferSize = 4096;

    private readonly Lock _gate = new();
    private readonly Queue<string> _queue = new();
    private Thread? _thread;
    private bool _hasFailed;

    /// <summary>How long the server waits for a terminal.</summary>
    public static TimeSpan TerminalTimeout => TimeSpan.FromMilliseconds(500);

    public override Encoding Encoding => target.Encoding;

    /// <summary>Opens standard output, which must be a terminal.</summary>
    public static BackgroundWriter OpenOutput()
    {
        // A Windows console needs its own code page. Elsewhere, Console.Out would send an escape sequence first.
        TextWriter output = OperatingSystem.IsWindows()
            ? Console.Out
            : new StreamWriter(StandardStream.OpenOutput(), bufferSize: BufferSize) { AutoFlush = true };
        return new BackgroundWriter(output, TerminalTimeout);
    }

    public override void Write(char value) => Write(value.ToString());

    public override void Write(string? value)
    {
        lock (_gate)
        {
            if (value is null || _hasFailed || _queue.Count == QueueMax)
                return;
            _queue.Enqueue(value);
            if (_thread is not null)
                return;
            _thread = new Thread(WriteQueued) { IsBackground = true, Name = "terminal" };
            _thread.Start();
        }
    }

    /// <summary>Waits a limited time for the queued writes. Later, they are still written if possible.</summary>
    public override void Flush()
    {
        Thread? thread;
        lock (_gate)
            thread = _thread;
        thread?.Join(flushTimeout);
    }

    private void WriteQueued()
    {
        try
        {
            while (Dequeue() is { } text)
                target.Write(text);
        }
        catch (Exception error) when (TerminalStream.IsWriteFailure(error))
        {
            lock (_gate)
            {
                _hasFailed = true;
                _queue.Clear();
            }
        }
    }

    /// <summary>Returns the next write, or null if the thread must exit because the queue is empty.</summary>
    private string? Dequeue()
    {
        lock (_gate)
        {
            if (!_queue.TryDequeue(out string? text))
                _thread = null;
            return text;
        }
    }
}
