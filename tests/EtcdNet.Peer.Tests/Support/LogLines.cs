using System.Collections.Concurrent;
using Serilog;
using Serilog.Core;
using Serilog.Events;

namespace EtcdNet.Peer.Tests.Support;

/// <summary>Records the log events of a transport.</summary>
internal sealed class LogLines : ILogEventSink
{
    /// <summary>All lines.</summary>
    public ConcurrentQueue<LogEvent> Events { get; } = [];

    /// <summary>The rendered messages.</summary>
    public IEnumerable<string> Texts => Events.Select(static line => line.RenderMessage());

    /// <summary>Creates a logger that writes to this sink.</summary>
    public Logger NewLogger() => new LoggerConfiguration().WriteTo.Sink(this).CreateLogger();

    /// <inheritdoc/>
    public void Emit(LogEvent logEvent) => Events.Enqueue(logEvent);
}
