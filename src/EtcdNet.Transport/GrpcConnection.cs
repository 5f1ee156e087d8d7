using System.Net;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Memory;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Transport;

/// <summary>An HTTP/1.1 or HTTP/2 connection of a client, as the <see cref="IGrpcObserver"/> sees it.</summary>
/// <param name="remote">The client's address.</param>
public abstract class GrpcConnection(EndPoint? remote)
{
    private volatile object? _observerState;
    private volatile bool _isClosed;
    private bool _isDraining;

    /// <summary>The remote address as a string, or <c>@</c> for an unnamed socket.</summary>
    public string Peer => field ??= remote?.ToString() is { Length: > 0 } name ? name : "@";

    /// <summary>When the connection was established, after any TLS handshake.</summary>
    public DateTimeOffset OpenedAt { get; init; }

    /// <summary>The same moment as a clock timestamp, for measuring the connection's age.</summary>
    public long OpenedTimestamp { get; init; }

    /// <summary>The client's TLS certificate, or null (no TLS, or none sent).</summary>
    public X509Certificate2? ClientCertificate => Tls?.ClientCertificate;

    /// <summary>The connection's account in the memory budget.</summary>
    public MemoryAccount Account { get; init; } = MemoryBudget.Unlimited.Internal;

    internal EndPoint? Remote => remote;

    internal ITlsConnectionFeature? Tls { get; init; }

    internal IConnectionLifetimeNotificationFeature? Lifetime { get; init; }

    /// <summary>
    /// The User-Agent header of the first request, truncated. Null before that request, and empty if it had none.
    /// </summary>
    public string? UserAgent { get; protected set; }

    /// <summary>Whether the connection has closed.</summary>
    public bool IsClosed
    {
        get => _isClosed;
        protected set => _isClosed = value;
    }

    /// <summary>
    /// Arbitrary state of the observer. Initially null. The calls of a connection can run on several threads at once.
    /// </summary>
    public object? ObserverState
    {
        get => _observerState;
        set => _observerState = value;
    }

    /// <summary>Returns the connection of a request, or null.</summary>
    public static GrpcConnection? Of(IFeatureCollection request)
    {
        ArgumentNullException.ThrowIfNull(request);
        return request.Get<Connections.ConnectionState>();
    }

    /// <summary>
    /// Aborts a request as soon as its client stops sending, until the result is disposed. A request that waits
    /// indefinitely needs this, because an HTTP/1.1 client that has left would otherwise get the grace period of a
    /// half-closed connection, during which it could acquire a lock.
    /// </summary>
    public static CancellationTokenRegistration AbortOnHalfClose(HttpContext request)
    {
        ArgumentNullException.ThrowIfNull(request);
        return HttpProtocol.IsHttp2(request.Request.Protocol)
            ? default
            : request.Features.Get<IConnectionLifetimeFeature>()?.ConnectionClosed.Register(request.Abort) ?? default;
    }

    /// <summary>
    /// Asks the client to use a new connection for its next request, with GOAWAY or <c>Connection: close</c>. The open
    /// requests continue for as long as they last. Call it only during a request.
    /// </summary>
    public void Drain()
    {
        if (!Interlocked.Exchange(ref _isDraining, true))
            Lifetime?.RequestClose();
    }
}
