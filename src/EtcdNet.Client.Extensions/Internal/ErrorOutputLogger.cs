using Microsoft.Extensions.Logging;

namespace EtcdNet.Client.Extensions.Internal;

/// <summary>Writes problems to standard error, because a configuration is built before the host has a log.</summary>
internal sealed class ErrorOutputLogger : ILogger
{
    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

    public void Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception,
        Func<TState, Exception?, string> formatter)
    {
        if (IsEnabled(logLevel))
            Console.Error.WriteLine($"etcd: {formatter(state, exception)}{exception?.Message.Insert(0, ": ")}");
    }
}
