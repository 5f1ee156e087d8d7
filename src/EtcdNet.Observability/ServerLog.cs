using System.Runtime.InteropServices;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Logging;
using EtcdNet.Core.Metrics;
using EtcdNet.Observability.Logging;
using EtcdNet.Platform;
using Serilog;
using Serilog.Core;
using Serilog.Events;

namespace EtcdNet.Observability;

/// <summary>
/// The log of one server process. Each output has a <see cref="LogQueue"/>. Disposing the log waits up to
/// <see cref="DrainTimeout"/> for the queued lines, and closes the files.
/// </summary>
public sealed class ServerLog : IDisposable
{
    private static readonly TimeSpan s_auditLinger = TimeSpan.FromMilliseconds(10);

    private readonly Logger logger;
    private readonly LogQueue[] _queues;
    private readonly List<(Action Reopen, LogQueue Queue)> _files = [];

    private ServerLog(IReadOnlyList<ILogEventSink> sinks, LogEventLevel level, string configurationFile = "")
    {
        _queues = [.. sinks.OfType<LogQueue>()];
        Level = new LoggingLevelSwitch(level);
        LoggerConfiguration configuration = new LoggerConfiguration().MinimumLevel.ControlledBy(Level);
        foreach (ILogEventSink sink in sinks.Append(new ForwardingSink(this)))
            configuration.WriteTo.Sink(sink);
        logger = configuration.Enrich.With(new ConfigurationKeyEnricher(configurationFile)).CreateLogger();
    }

    /// <summary>How long a process that exits waits for outputs that are blocked.</summary>
    public static TimeSpan DrainTimeout => TimeSpan.FromSeconds(5);

    /// <summary>The number of lines that were not written, summed over the outputs.</summary>
    public long Dropped => _queues.Sum(static queue => queue.Dropped);

    /// <summary>The root logger. Use <c>ForContext&lt;T&gt;()</c> so that lines have a caller field.</summary>
    public ILogger Logger => logger;

    /// <summary>The minimum log level, which can be changed at any time.</summary>
    public LoggingLevelSwitch Level { get; }

    /// <summary>Also receives the events, and must not block; null if the log is not exported.</summary>
    internal ILogEventSink? Forward { get; set; }

    /// <summary>The queue of the audit log; null for none.</summary>
    internal LogQueue? Audit { get; private set; }

    private LogQueue[] AllQueues => Audit is null ? _queues : [Audit, .. _queues];

    /// <summary>Logs and counts the limits that the member reaches.</summary>
    internal LimitReporter Limits =>
        LazyInitializer.EnsureInitialized(ref field, () => new LimitReporter(TimeProvider.System, Logger));

    /// <summary>Opens the outputs that the options name.</summary>
    /// <param name="options">The options.</param>
    /// <param name="configurationFile">The file that they came from; empty for none.</param>
    /// <exception cref="IOException">A file cannot be opened.</exception>
    /// <exception cref="UnauthorizedAccessException">A file may not be written.</exception>
    /// <exception cref="ConfigurationException">There is no journal.</exception>
    public static ServerLog Open(EtcdOptions options, string configurationFile = "")
    {
        if (options.LogOutputs.Contains(LogOutput.Journal))
        {
            if (JournalSink.Missing(JournalSink.SocketPath) is { } reason)
                throw new ConfigurationException(reason);
            var journal = new JournalSink(JournalSink.SocketPath, options.LogFormat, StandardStream.OpenError());
            return new ServerLog([new LogQueue(journal)], options.LogLevel, configurationFile)
                .WithAudit(options.Audit);
        }

        var streams = new List<Stream>();
        foreach (var output in options.LogOutputs.Distinct(StringComparer.Ordinal))
        {
            streams.Add(OpenStandardStream(output)
                ?? new RotatingFile(output, options.LogRotation ?? LogRotation.None, TimeProvider.System));
        }
        LogQueue[] queues = [.. streams.Select(stream => new LogQueue(stream, options.LogFormat))];
        var log = new ServerLog(queues, options.LogLevel, configurationFile);
        for (int i = 0; i < queues.Length; i++)
        {
            if (streams[i] is RotatingFile file)
                log._files.Add((file.Reopen, queues[i]));
        }
        return log.WithAudit(options.Audit);
    }

    private static Stream? OpenStandardStream(string output) => output switch
    {
        "default" or "stderr" => StandardStream.OpenError(),
        "stdout" => StandardStream.OpenOutput(),
        _ => null,
    };

    private ServerLog WithAudit(AuditOptions? audit)
    {
        if (audit is null)
            return this;
        Stream stream = OpenStandardStream(audit.Output)
            ?? new AuditFile(audit.Output, audit.Rotation, TimeProvider.System, logger.ForContext<AuditFile>());
        Audit = new LogQueue(stream, LogFormat.Json, s_auditLinger);
        if (stream is AuditFile file)
        {
            // Opening can block, as on a frozen disk or a named pipe without a reader.
            _ = Audit.RunAsync(file.Open);
            _files.Add((file.Reopen, Audit));
        }
        return this;
    }

    /// <summary>
    /// Reopens the log files on each SIGHUP, which logrotate sends after renaming them. Returns null if there are no
    /// files, in which case SIGHUP terminates the process, as in etcd.
    /// </summary>
    /// <remarks>On Windows, SIGHUP means that the console was closed.</remarks>
    public PosixSignalRegistration? ReopenOnHangup() =>
        _files.Count == 0 || OperatingSystem.IsWindows() ? null : HangupSignal.Register(() => _ = ReopenAsync());

    /// <summary>Reopens the log files by their paths. If one cannot be opened, the old file stays in use.</summary>
    public async Task ReopenAsync()
    {
        ILogger log = logger.ForContext<ServerLog>();
        try
        {
            await Task.WhenAll(_files.Select(static each => each.Queue.RunAsync(each.Reopen)))
                .ConfigureAwait(false);
            log.Information("reopened the log files");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            log.With(("error", error.Message)).Error("failed to reopen a log file; still writing to the old one");
        }
    }

    /// <summary>Completes when the lines logged so far are written. It is pending while an output is blocked.</summary>
    public Task FlushAsync() => Task.WhenAll(AllQueues.Select(static queue => queue.RunAsync(static () => { })));

    /// <summary>Writes the queued lines and closes the outputs. It is pending while an output is blocked.</summary>
    public Task CloseAsync() => Task.WhenAll(AllQueues.Select(static queue => queue.CloseAsync()));

    /// <summary>A log on <paramref name="streams"/>.</summary>
    public static ServerLog ToStreams(LogFormat format, LogEventLevel level, params Stream[] streams) =>
        new([.. streams.Select(stream => new LogQueue(stream, format))], level);

    /// <summary>A log of JSON lines on a text writer, without a queue.</summary>
    public static ServerLog ToWriter(TextWriter writer, LogEventLevel level) =>
        new([new TextWriterSink(writer)], level);

    /// <summary>Creates the log of an embedded member. The options are null while they are still being read.</summary>
    internal static ServerLog ToSink(ILogEventSink sink, EtcdOptions? options) => options is null
        ? new ServerLog([sink], LogEventLevel.Information)
        : new ServerLog([new LogQueue(sink)], options.LogLevel).WithAudit(options.Audit);

    /// <inheritdoc/>
    public void Dispose()
    {
        logger.Dispose();
        CloseAsync().Wait(DrainTimeout);
    }

    private sealed class ForwardingSink(ServerLog log) : ILogEventSink
    {
        public void Emit(LogEvent logEvent) => log.Forward?.Emit(logEvent);
    }
}
