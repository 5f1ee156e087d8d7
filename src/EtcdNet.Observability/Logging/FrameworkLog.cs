using Microsoft.Extensions.Logging;
using Serilog.Events;
using ILogger = Microsoft.Extensions.Logging.ILogger;

namespace EtcdNet.Observability.Logging;

/// <summary>
/// Forwards the web server's warnings and errors to the server log. Lower levels are dropped, because they report
/// routine events such as client disconnects.
/// </summary>
internal sealed class FrameworkLog(Serilog.ILogger log) : ILoggerFactory
{
    /// <summary>
    /// A false warning: Kestrel does not detect EtcdNet's TLS layer, but still serves HTTP/2 over it.
    /// </summary>
    private const string NoHttp2WithoutTls = "Http2DisabledWithHttp1AndNoTls";

    public void AddProvider(ILoggerProvider provider)
    {
        // Providers are ignored, because all output goes to the server log.
    }

    public ILogger CreateLogger(string categoryName) => new Category(log.ForContext(Serilog.Core.Constants.SourceContextPropertyName, categoryName));

    public void Dispose()
    {
        // Do not dispose the server log, because it is still used after the web server stops.
    }

    private sealed class Category(Serilog.ILogger log) : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning && log.IsEnabled(ToSerilog(logLevel));

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            if (IsEnabled(logLevel) && eventId.Name != NoHttp2WithoutTls)
                log.ForContext("event", eventId.Name).Write(ToSerilog(logLevel), exception, "{Text:l}", formatter(state, exception));
        }

        private static LogEventLevel ToSerilog(LogLevel level) => level switch
        {
            LogLevel.Warning => LogEventLevel.Warning,
            // Kestrel's critical errors affect one connection. As in etcd, "fatal" is reserved for process exit.
            LogLevel.Error or LogLevel.Critical => LogEventLevel.Error,
            _ => LogEventLevel.Debug,
        };
    }
}
