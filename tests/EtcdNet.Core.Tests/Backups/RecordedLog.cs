using System.Collections.Concurrent;
using Serilog;
using Serilog.Core;
using Serilog.Events;

namespace EtcdNet.Core.Tests.Backups;

/// <summary>Records warnings and errors with their fields.</summary>
internal sealed class RecordedLog : ILogEventSink
{
    private readonly ConcurrentQueue<string> _lines = new();

    public RecordedLog() => Logger = new LoggerConfiguration().MinimumLevel.Warning().WriteTo.Sink(this).CreateLogger();

    public ILogger Logger { get; }

    public string[] Containing(string text) => [.. _lines.Where(line => line.Contains(text, StringComparison.Ordinal))];

    public void Emit(LogEvent logEvent) =>
        _lines.Enqueue($"{logEvent.RenderMessage()} {string.Join(' ', logEvent.Properties.Values)}");
}
