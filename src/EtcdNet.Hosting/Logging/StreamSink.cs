using System.Buffers;
using Serilog.Core;
using Serilog.Events;

namespace EtcdNet.Hosting.Logging;

/// <summary>
/// Writes each log line to one or more streams in a single unbuffered write, so that a crash loses no lines. Formatting
/// happens outside the lock.
/// </summary>
internal sealed class StreamSink(IReadOnlyList<Stream> streams, LogFormat format) : ILogEventSink, IDisposable
{
    private const int KeptBufferMax = 64 * 1024;

    [ThreadStatic]
    private static ArrayBufferWriter<byte>? threadBuffer;

    private readonly Lock gate = new();

    public void Emit(LogEvent logEvent)
    {
        var buffer = threadBuffer ??= new ArrayBufferWriter<byte>(1024);
        buffer.ResetWrittenCount();
        ZapFormatter.Write(logEvent, format, buffer);
        lock (gate)
        {
            foreach (var stream in streams)
            {
                try
                {
                    stream.Write(buffer.WrittenSpan);
                    stream.Flush();
                }
                catch (IOException)
                {
                    // A full disk or a closed pipe must not stop the server.
                }
            }
        }
        if (buffer.Capacity > KeptBufferMax) threadBuffer = null;
    }

    /// <summary>
    /// Reopens the files by their paths, and returns the errors. After an error the old file stays in use.
    /// </summary>
    public IReadOnlyList<string> Reopen()
    {
        var failures = new List<string>();
        lock (gate)
        {
            foreach (var file in streams.OfType<RotatingFile>())
            {
                try
                {
                    file.Reopen();
                }
                catch (Exception error) when (error is IOException or UnauthorizedAccessException)
                {
                    failures.Add(error.Message);
                }
            }
        }
        return failures;
    }

    public void Dispose()
    {
        lock (gate)
        {
            foreach (var stream in streams) stream.Dispose();
        }
    }
}
