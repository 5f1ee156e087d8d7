using EtcdNet.Memory;
using EtcdNet.Runtime;
using Grpc.Core;
using Microsoft.Extensions.Logging;

namespace EtcdNet.Transport;

/// <summary>The limits and timers of a <see cref="GrpcHost"/>. They are read once, when the host is created.</summary>
public sealed record GrpcServerOptions
{
    /// <summary>Largest request message in bytes, before and after decompression. Default 4 MiB, gRPC's own default.</summary>
    public int MaxReceiveMessageSize { get; init; } = 4 * 1024 * 1024;

    /// <summary>Concurrent streams of one connection. Default 1,000,000 (etcd has no limit, Kestrel needs one).</summary>
    public int MaxConcurrentStreams { get; init; } = 1_000_000;

    /// <summary>Set SO_REUSEPORT, so that other processes of the same user may listen on the same ports.</summary>
    public bool ReusePort { get; init; }

    /// <summary>
    /// The maximum number of open connections per address. Further connections wait in the kernel's backlog, where they
    /// use no file descriptor. Default: no limit.
    /// </summary>
    public int MaxConnections { get; init; } = int.MaxValue;

    /// <summary>Receives a description when <see cref="MaxConnections"/> is reached, and while that lasts.</summary>
    public Action<string>? ConnectionLimitReached { get; init; }

    /// <summary>Receives a description when a client reaches a limit of HTTP/2. It must not block or throw.</summary>
    public Action<string>? Http2LimitReached { get; init; }

    /// <summary>Receives each protocol error, however many a client causes. It must not block or throw.</summary>
    public Action<ProtocolError>? ProtocolErrorOccurred { get; init; }

    /// <summary>
    /// The shortest interval at which a client may ping (etcd: <c>--grpc-keepalive-min-time</c>, 5 s). After three
    /// violations, the client gets GOAWAY with ENHANCE_YOUR_CALM and "too_many_pings". As in etcd, this does not apply
    /// to a TLS endpoint that also serves HTTP.
    /// </summary>
    public TimeSpan KeepaliveMinTime { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Whether a client without open streams may ping as often as <see cref="KeepaliveMinTime"/> allows. If false, such
    /// a client may ping only once in two hours.
    /// </summary>
    public bool KeepalivePermitWithoutStream { get; init; }

    /// <summary>
    /// The idle time after which the server pings a client (etcd: <c>--grpc-keepalive-interval</c>, 2 h). Zero disables
    /// the pings; otherwise the minimum is 1 s.
    /// </summary>
    public TimeSpan KeepaliveInterval { get; init; } = TimeSpan.FromHours(2);

    /// <summary>
    /// How long the server waits for the response to its ping (etcd: <c>--grpc-keepalive-timeout</c>, 20 s). At least 1
    /// s.
    /// </summary>
    public TimeSpan KeepaliveTimeout { get; init; } = TimeSpan.FromSeconds(20);

    /// <summary>
    /// How long a new connection may take to send its first byte before it is closed. For HTTP/1.1, it also limits the
    /// idle time between requests, the time to send request headers, and stalls in a request body. If null, connections
    /// may stay idle.
    /// </summary>
    public TimeSpan? ReadTimeout { get; init; }

    /// <summary>
    /// Whether the thread that flushes a response should also send it. That saves a wake-up if each connection has one
    /// writer, but costs system calls if it has many.
    /// </summary>
    public bool SendsInline { get; init; }

    /// <summary>The time that open calls have to finish during shutdown before connections are aborted.</summary>
    public TimeSpan ShutdownGrace { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Text of the Unavailable status that long-lived calls get when the host stops.</summary>
    public string ShutdownMessage { get; init; } = "server stopped";

    /// <summary>The observer that is notified of calls, for metrics and logs; null for none.</summary>
    public IGrpcObserver? Observer { get; init; }

    /// <summary>Maps a service's own exceptions to a status. A null result selects the default mapping.</summary>
    public Func<Exception, Status?>? TranslateError { get; init; }

    /// <summary>The budget for connections, calls and their messages; null for no limit.</summary>
    public MemoryBudget? Memory { get; init; }

    /// <summary>The threads that serialize large responses.</summary>
    public WorkLanes Lanes { get; init; } = new();

    /// <summary>Returns the status of a call that <see cref="Memory"/> has no room for.</summary>
    public Func<GrpcCall, Status> OverBudgetStatus { get; init; } =
        static _ => new Status(StatusCode.Unavailable, MemoryBudgetException.Text);

    /// <summary>The clock for ping intervals, connection timeouts and the timers of deadlines.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <summary>The logger factory for Kestrel, or null to disable its log.</summary>
    public ILoggerFactory? LoggerFactory { get; init; }

    internal void Validate()
    {
        ArgumentOutOfRangeException.ThrowIfNegative(MaxReceiveMessageSize);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(MaxConcurrentStreams);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(MaxConnections);
        ArgumentOutOfRangeException.ThrowIfLessThan(KeepaliveMinTime, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfLessThan(KeepaliveInterval, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfLessThan(ShutdownGrace, TimeSpan.Zero);
        ArgumentNullException.ThrowIfNull(ShutdownMessage);
    }
}
