using System.Net;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;

namespace EtcdNet.Transport;

/// <summary>The kinds of requests that a listener serves.</summary>
[Flags]
public enum GrpcEndpointServes
{
    /// <summary>gRPC over HTTP/2.</summary>
    Grpc = 1,

    /// <summary>All requests other than gRPC, which are passed to the host's fallback HTTP handler.</summary>
    Http = 2,

    /// <summary>Both gRPC and other HTTP requests on one port.</summary>
    GrpcAndHttp = Grpc | Http,
}

/// <summary>One address to listen on.</summary>
public sealed class GrpcEndpoint
{
    /// <summary>
    /// An <see cref="IPEndPoint"/> (port 0 selects a free port) or a
    /// <see cref="System.Net.Sockets.UnixDomainSocketEndPoint"/>. A stale socket file is removed; one that is in use
    /// causes an error.
    /// </summary>
    public required EndPoint Address { get; init; }

    /// <summary>
    /// A socket that is already bound to <see cref="Address"/>, which the host will close. If null, the host binds at
    /// startup.
    /// </summary>
    public ListenSocket? Socket { get; init; }

    /// <summary>TLS settings, or null for cleartext.</summary>
    public HttpsConnectionAdapterOptions? Tls { get; init; }

    /// <summary>
    /// Adds custom TLS handling instead of <see cref="Tls"/>, for certificates and rules that change while the listener
    /// is open.
    /// </summary>
    public Action<ListenOptions>? Secure { get; init; }

    internal bool IsCleartext => Tls is null && Secure is null;

    /// <summary>The kinds of requests that this listener serves.</summary>
    public GrpcEndpointServes Serves { get; init; } = GrpcEndpointServes.GrpcAndHttp;
}
