using Microsoft.Extensions.Logging;

namespace EtcdNet.Cluster.Tests.ClientLibrary.Faults;

/// <summary>Saves the warnings of a client beside the logs of the members.</summary>
internal sealed class ClientLog(string path) : ILogger
{
    private readonly Lock _gate = new();

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => true;

    public void Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception,
        Func<TState, Exception?, string> formatter)
    {
        lock (_gate)
            File.AppendAllText(path, $"{DateTime.UtcNow:O} {formatter(state, exception)}\n");
    }
}
