using System.Net.Security;
using EtcdNet.Grpc.Hosting;
using EtcdNet.Grpc.Http2;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace EtcdNet.Grpc.Transport;

/// <summary>Above TLS: attaches a connection's <see cref="ConnectionState"/> and serves HTTP/2. HTTP/1.1 is Kestrel's.</summary>
internal sealed class ConnectionMiddleware(GrpcEndpoint endpoint, HostState host, Func<GrpcApplication> application)
{
    /// <summary>Builds the connection pipeline.</summary>
    /// <param name="next">Kestrel's HTTP/1.1.</param>
    /// <param name="isHttp2">Null: the client has said it in its TLS handshake.</param>
    public ConnectionDelegate Wrap(ConnectionDelegate next, bool? isHttp2) => async connection =>
    {
        var state = new ConnectionState(endpoint, connection.RemoteEndPoint);
        connection.Features.Set(state);
        await (isHttp2 ?? HasChosenHttp2(connection)
            ? new Http2Connection(connection, state, host, application()).RunAsync()
            : next(connection)).ConfigureAwait(false);
    };

    private static bool HasChosenHttp2(ConnectionContext connection) =>
        connection.Features.Get<ITlsApplicationProtocolFeature>() is { } chosen && chosen.ApplicationProtocol.Span.SequenceEqual(SslApplicationProtocol.Http2.Protocol.Span);
}
