using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;

namespace EtcdNet.Grpc.Transport;

/// <summary>What a host needs from its transport.</summary>
internal interface ITransportServer
{
    /// <summary>The memory of a connection with little traffic, without TLS.</summary>
    int ConnectionBytes { get; }

    /// <summary>Registers the sockets of the transport.</summary>
    /// <param name="services">The services of the host, including Kestrel's.</param>
    /// <param name="bind">Returns the bound socket for an address.</param>
    /// <returns>A function that resolves them.</returns>
    Func<IServiceProvider, IConnectionListenerFactory> AddSockets(
        IServiceCollection services, Func<EndPoint, Socket> bind);

    /// <summary>Adjusts the limits of Kestrel, after those that all transports share have been set.</summary>
    void Configure(KestrelServerLimits limits)
    {
    }

    /// <summary>Serves an HTTP/2 connection until it closes.</summary>
    /// <param name="connection">The connection, above TLS if there is any.</param>
    /// <param name="state">The state of the connection.</param>
    /// <param name="application">Handles the requests.</param>
    /// <param name="kestrel">Kestrel's HTTP server, which passes requests to the same application.</param>
    Task ServeHttp2Async<TContext>(
        ConnectionContext connection, ConnectionState state, IHttpApplication<TContext> application,
        ConnectionDelegate kestrel)
        where TContext : notnull;

    /// <summary>Sends GOAWAY on all HTTP/2 connections. The listeners have closed already.</summary>
    Task SendGoAwayAsync();
}
