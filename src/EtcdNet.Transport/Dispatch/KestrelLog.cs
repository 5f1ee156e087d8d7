using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace EtcdNet.Transport.Dispatch;

/// <summary>
/// A logger factory that silences Grpc.AspNetCore, which logs an error with a stack trace whenever a client disconnects
/// or sends invalid data. Unexpected handler exceptions go to the observer instead.
/// </summary>
internal sealed class KestrelLog(ILoggerFactory log) : ILoggerFactory
{
    public ILogger CreateLogger(string categoryName) =>
        categoryName.StartsWith("Grpc.", StringComparison.Ordinal) ? NullLogger.Instance : log.CreateLogger(categoryName);

    public void AddProvider(ILoggerProvider provider) => log.AddProvider(provider);

    public void Dispose()
    {
        // The caller owns the inner factory.
    }
}
