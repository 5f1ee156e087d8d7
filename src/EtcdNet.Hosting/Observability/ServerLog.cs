using System.Runtime.InteropServices;
using EtcdNet.Hosting.Common;
using EtcdNet.Hosting.Configuration.Options;
using EtcdNet.Hosting.Logging;
using EtcdNet.Hosting.Platform;
using Serilog;
using Serilog.Core;
using Serilog.Events;

namespace EtcdNet.Hosting.Observability;

/// <summary>The log of one server process. Disposing it closes the files.</summary>
public sealed class ServerLog : IDisposable
{
    private readonly Logger logger;
    private StreamSink? _files;

    private ServerLog(Logger logger, LoggingLevelSwitch level, OtlpQueue<LogEvent>? forwarded)
    {
        this.logger = logger;
        Level = level;
        Forwarded = forwarded;
    }

    /// <summary>The root logger. Use <c>ForContext&lt;T&gt;()</c> so that lines have a caller field.</summary>
    public ILogger Logger => logger;

    /// <summary>The minimum log level, which can be changed at any time.</summary>
    public LoggingLevelSwitch Level { get; }

    /// <summary>The events queued for the OpenTelemetry collector; null if log export is disabled.</summary>
    internal OtlpQueue<LogEvent>? Forwarded { get; }

    /// <summary>Opens the outputs that <paramref name="options"/> name.</summary>
    /// <exception cref="IOException">A file cannot be opened.</exception>
    /// <exception cref="UnauthorizedAccessException">A file may not be written.</exception>
    /// <exception cref="ConfigurationException">There is no journal.</exception>
    public static ServerLog Open(EtcdOptions options)
    {
        OtlpQueue<LogEvent>? forwarded = Forwarding(options);
        if (options.LogOutputs.Contains(LogOutput.Journal))
        {
            if (JournalSink.Missing(JournalSink.SocketPath) is { } reason)
                throw new ConfigurationException(reason);
            return Create(new JournalSink(JournalSink.SocketPath, options.LogFormat, Console.OpenStandardError()), options.LogLevel, forwarded);
        }

        var streams = new List<Stream>();
        foreach (var output in options.LogOutputs.Distinct(StringComparer.Ordinal))
        {
            streams.Add(output switch
            {
                "default" or "stderr" => StandardStream.OpenError(),
                "stdout" => StandardStream.OpenOutput(),
                _ => new RotatingFile(output, options.LogRotation ?? LogRotation.None, TimeProvider.System),
            });
        }
        var sink = new StreamSink(streams, options.LogFormat);
        ServerLog log = Create(sink, options.LogLevel, forwarded);
        log._files = streams.Exists(static stream => stream is RotatingFile) ? sink : null;
        return log;
    }

    /// <summary>
    /// Reopens the log files on each SIGHUP, which logrotate sends after renaming them. Returns null if there are no
    /// files, in which case SIGHUP terminates the process, as in etcd.
    /// </summary>
    /// <remarks>On Windows, SIGHUP means that the console was closed.</remarks>
    public PosixSignalRegistration? ReopenOnHangup() =>
        _files is null || OperatingSystem.IsWindows() ? null : HangupSignal.Register(Reopen);

    /// <summary>Reopens the log files by their paths. If one cannot be opened, the old file stays in use.</summary>
    public void Reopen()
    {
        if (_files is null)
            return;
        ILogger log = logger.ForContext<ServerLog>();
        IReadOnlyList<string> failures = _files.Reopen();
        if (failures.Count == 0)
            log.Information("reopened the log files");
        else
            log.With(("error", string.Join("; ", failures))).Error("failed to reopen a log file; still writing to the old one");
    }

    /// <summary>A log on <paramref name="stream"/>.</summary>
    public static ServerLog ToStream(Stream stream, LogFormat format, LogEventLevel level) =>
        Create(new StreamSink([stream], format), level);

    /// <summary>A log of JSON lines on a text writer.</summary>
    public static ServerLog ToWriter(TextWriter writer, LogEventLevel level) => Create(new TextWriterSink(writer), level);

    /// <summary>Creates the log of an embedded member. The options are null while they are still being read.</summary>
    internal static ServerLog ToSink(ILogEventSink sink, EtcdOptions? options) =>
        options is null ? Create(sink, LogEventLevel.Information) : Create(sink, options.LogLevel, Forwarding(options));

    /// <inheritdoc/>
    public void Dispose() => logger.Dispose();

    private static OtlpQueue<LogEvent>? Forwarding(EtcdOptions options) =>
        options.Telemetry.Logs ? new OtlpQueue<LogEvent>(OtlpLogEncoder.Service, new OtlpLogEncoder(OtlpText.ResourceOf(options.Telemetry)).Encode) : null;

    private static ServerLog Create(ILogEventSink sink, LogEventLevel level, OtlpQueue<LogEvent>? forwarded = null)
    {
        var levelSwitch = new LoggingLevelSwitch(level);
        var configuration = new LoggerConfiguration().MinimumLevel.ControlledBy(levelSwitch).WriteTo.Sink(sink);
        if (forwarded is not null) configuration = configuration.WriteTo.Sink(new ForwardingSink(forwarded));
        return new ServerLog(configuration.CreateLogger(), levelSwitch, forwarded);
    }

    private sealed class ForwardingSink(OtlpQueue<LogEvent> queue) : ILogEventSink
    {
        public void Emit(LogEvent logEvent) => queue.Add(logEvent);
    }
}
