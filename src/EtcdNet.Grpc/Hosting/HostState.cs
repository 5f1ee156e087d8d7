using Grpc.Core;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace EtcdNet.Grpc.Hosting;

/// <summary>What all calls of a host share.</summary>
internal sealed partial class HostState : IDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private readonly ILogger _log;
    private int _connections;

    public HostState(GrpcServerOptions options)
    {
        Options = options;
        Observer = options.Observer;
        Stopping = _stopping.Token;
        _log = (options.LoggerFactory ?? NullLoggerFactory.Instance).CreateLogger(typeof(GrpcHost).FullName!);
    }

    public GrpcServerOptions Options { get; }

    public IGrpcObserver? Observer { get; }

    /// <summary>Fires when the host begins to stop.</summary>
    public CancellationToken Stopping { get; }

    /// <summary>Whether any connection is open.</summary>
    public bool HasConnections => Volatile.Read(ref _connections) > 0;

    public bool IsStopping => _stopping.IsCancellationRequested;

    public Task StopAsync() => _stopping.CancelAsync();

    /// <summary>An error of a service as the client sees it. The package would name none but those that are RpcExceptions.</summary>
    public Status StatusOf(GrpcMethod method, Exception error)
    {
        if ((error as RpcException)?.Status is { } said)
            return said;
        if (Options.TranslateError?.Invoke(error) is { } known)
            return new Status(known.StatusCode, known.Detail, error);
        Observer?.HandlerFailed(method, error);
        return new Status(StatusCode.Unknown, error.Message, error);
    }

    public void ConnectionOpened() => Interlocked.Increment(ref _connections);

    public void ConnectionClosed() => Interlocked.Decrement(ref _connections);

    /// <summary>The fallback threw what it should have answered.</summary>
    [LoggerMessage(Level = LogLevel.Error, Message = "a request failed")]
    public partial void RequestFailed(Exception error);

    public void Dispose() => _stopping.Dispose();
}
