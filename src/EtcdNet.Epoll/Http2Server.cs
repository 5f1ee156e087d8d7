using EtcdNet.Epoll.Protocol;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting.Server;

namespace EtcdNet.Epoll;

/// <summary>Serves an ASP.NET Core application on HTTP/2 connections (RFC 9113).</summary>
public static class Http2Server
{
    /// <summary>Serves one connection until it has closed and all of its requests have ended.</summary>
    /// <param name="connection">A connection that starts with the HTTP/2 preface, above TLS if there is any.</param>
    /// <param name="application">Handles the requests.</param>
    /// <param name="options">The limits and timers.</param>
    /// <param name="pings">Limits how often the client may ping. Null: there is no limit.</param>
    /// <param name="buffered">Receives each change of the bytes that are held outside the memory pool.</param>
    public static Task ServeAsync<TContext>(
        ConnectionContext connection, IHttpApplication<TContext> application, Http2ServerOptions options,
        IPingPolicy? pings = null, Action<long>? buffered = null)
        where TContext : notnull
    {
        ArgumentNullException.ThrowIfNull(connection);
        ArgumentNullException.ThrowIfNull(application);
        ArgumentNullException.ThrowIfNull(options);
        return new Http2Connection(
            connection, options, pings, new ConnectionArrays(buffered),
            (stream, owner) => new ApplicationFeatures<TContext>(application, stream, owner)).RunAsync();
    }
}
