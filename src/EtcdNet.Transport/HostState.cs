using EtcdNet.Transport.Connections;
using Grpc.Core;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace EtcdNet.Transport;

/// <summary>The state that all calls of a host share.</summary>
internal sealed partial class HostState : IDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private readonly CancellationTokenSource _closing = new();
    private readonly ILogger _log;

    public HostState(GrpcServerOptions options)
    {
        Options = options;
        Buffers = new BufferSizes(options.Memory);
        Observer = options.Observer;
        Stopping = _stopping.Token;
        Closing = _closing.Token;
        _log = (options.LoggerFactory ?? NullLoggerFactory.Instance).CreateLogger(typeof(GrpcHost).FullName!);
    }

    public GrpcServerOptions Options { get; }

    public BufferSizes Buffers { get; }

    /// <summary>The number of streams that a client may have open on a connection.</summary>
    public int StreamsMax => Math.Min(Options.MaxConcurrentStreams, Buffers.Streams);

    public IGrpcObserver? Observer { get; }

    /// <summary>
    /// Fires during shutdown, after GOAWAY has been sent, to cancel the calls of <see cref="GrpcMethod.IsLongLived"/>
    /// methods.
    /// </summary>
    public CancellationToken Stopping { get; }

    /// <summary>
    /// Fires at the end of a shutdown. Each HTTP/2 connection then closes as soon as it has no calls.
    /// </summary>
    public CancellationToken Closing { get; }

    /// <summary>Whether a shutdown has begun. It is set before any connection is asked to close.</summary>
    public bool IsShuttingDown { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    public bool IsStopping => _stopping.IsCancellationRequested;

    /// <summary>Cancels long-lived calls.</summary>
    public Task StopCallsAsync() => _stopping.CancelAsync();

    /// <summary>Fires <see cref="Closing"/>, so that each HTTP/2 connection closes once it has no calls.</summary>
    public Task CloseAsync() => _closing.CancelAsync();

    /// <summary>
    /// Maps a service's exception to a status. Grpc.AspNetCore would hide the message of anything but an RpcException.
    /// </summary>
    public Status StatusOf(GrpcMethod method, Exception error)
    {
        if ((error as RpcException)?.Status is { } said)
            return said;
        if (Options.TranslateError?.Invoke(error) is { } known)
            return new Status(known.StatusCode, known.Detail, error);
        Observer?.HandlerFailed(method, error);
        return new Status(StatusCode.Unknown, error.Message, error);
    }

    public void ReportProtocolError(GrpcConnection connection, string reason, bool closesConnection) =>
        Options.ProtocolErrorOccurred?.Invoke(new ProtocolError(connection.Remote, reason, closesConnection));

    [LoggerMessage(Level = LogLevel.Error, Message = "failed to accept a connection; retrying")]
    public partial void AcceptFailed(Exception error);

    public void Dispose()
    {
        _stopping.Dispose();
        _closing.Dispose();
    }
}
