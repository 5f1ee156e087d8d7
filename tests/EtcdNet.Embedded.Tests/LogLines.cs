using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace EtcdNet.Embedded.Tests;

/// <summary>An application's log, kept in memory.</summary>
internal sealed class LogLines : ILoggerFactory, ILoggerProvider
{
    private readonly ConcurrentQueue<LogLine> _lines = new();

    /// <summary>The lines logged so far.</summary>
    public IReadOnlyCollection<LogLine> All => [.. _lines];

    /// <summary>Called for each line, on the logging thread.</summary>
    public Action<LogLine> Added { get; set; } = static _ => { };

    public ILogger CreateLogger(string categoryName) => new Logger(this, categoryName);

    public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

    public void Dispose()
    {
        // The lines remain readable after disposal.
    }

    private sealed class Logger(LogLines lines, string category) : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            var fields = (state as IEnumerable<KeyValuePair<string, object?>> ?? []).ToDictionary(static field => field.Key, static field => field.Value?.ToString());
            var line = new LogLine(category, logLevel, formatter(state, exception), fields);
            lines._lines.Enqueue(line);
            lines.Added(line);
        }
    }
}

/// <summary>One line of a log.</summary>
internal sealed record LogLine(string Category, LogLevel Level, string Text, IReadOnlyDictionary<string, string?> Fields);
