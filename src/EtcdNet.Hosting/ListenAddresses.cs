using System.Net;
using System.Net.Sockets;
using EtcdNet.Configuration.Options;
using EtcdNet.Peer.Transport;
using EtcdNet.Storage.Disk;
using EtcdNet.Tls;
using EtcdNet.Tls.Validation;
using EtcdNet.Transport;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace EtcdNet.Hosting;

/// <summary>
/// Binds all listen addresses before a member is bootstrapped, so that a port conflict leaves no data behind.
/// <see cref="Listeners"/> serves them.
/// </summary>
internal sealed class ListenAddresses : IDisposable
{
    private readonly List<ListenSocket> _sockets = [];
    private readonly bool _reusePort;

    // On these ports, a dual-stack wildcard would conflict with the listener of another URL.
    private readonly int[] _portsWithIPv6;

    private ListenAddresses(EtcdOptions options)
    {
        _reusePort = options.SocketReusePort;
        _portsWithIPv6 = [.. options.ListenPeerUrls
            .Concat([.. options.ListenClientUrls, .. options.ListenClientHttpUrls, .. options.ListenMetricsUrls])
            .Where(static url =>
                url.Address is { AddressFamily: AddressFamily.InterNetworkV6, IsIPv4MappedToIPv6: false })
            .Select(static url => url.Port)];
    }

    /// <summary>The client endpoints. Each serves gRPC and HTTP, unless HTTP has its own URLs.</summary>
    public IReadOnlyList<GrpcEndpoint> Clients { get; private set; } = [];

    /// <summary>The peer endpoints.</summary>
    public IReadOnlyList<GrpcEndpoint> Peers { get; private set; } = [];

    /// <summary>The endpoints that serve only metrics and health checks.</summary>
    public IReadOnlyList<GrpcEndpoint> Metrics { get; private set; } = [];

    /// <summary>Binds all addresses, or none if one fails.</summary>
    /// <param name="options">The URLs.</param>
    /// <param name="tls">The TLS settings.</param>
    /// <param name="servesGrpc">False to accept only HTTP/1.1, so that gRPC clients use other members.</param>
    /// <exception cref="GrpcBindException">An address cannot be bound.</exception>
    public static ListenAddresses Bind(EtcdOptions options, MemberTls tls, bool servesGrpc = true)
    {
        var addresses = new ListenAddresses(options);
        try
        {
            addresses.Peers = addresses.Take(options.ListenPeerUrls, GrpcEndpointServes.Http, tls.Peers);
            foreach (GrpcEndpoint peer in addresses.Peers.Where(static peer => peer.Address is IPEndPoint))
                peer.Socket!.Configure(TcpRetransmission.Shorten);
            addresses.Clients = !servesGrpc
                ? addresses.Take(
                    [.. options.ListenClientUrls, .. options.ListenClientHttpUrls], GrpcEndpointServes.Http, listen =>
                    {
                        listen.Protocols = HttpProtocols.Http1;
                        tls.Clients(listen);
                    })
                : options.ListenClientHttpUrls.Count == 0
                ? addresses.Take(options.ListenClientUrls, GrpcEndpointServes.GrpcAndHttp, tls.Clients)
                : [.. addresses.Take(options.ListenClientUrls, GrpcEndpointServes.Grpc, tls.Clients), .. addresses.Take(options.ListenClientHttpUrls, GrpcEndpointServes.Http, tls.Clients)];
            addresses.Metrics = addresses.Take(options.ListenMetricsUrls, GrpcEndpointServes.Http, tls.Metrics);
            return addresses;
        }
        catch
        {
            addresses.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Starts listening on the client and metrics ports just before bootstrap, so that no other process can take them.
    /// The peer port keeps refusing connections, because other starting members would otherwise connect and wait for a
    /// response. If another process takes the peer port in the meantime, the bootstrap can be discarded
    /// (<see cref="Storage.IncompleteBootstrap"/>). A restarting member does not call this method, so that clients fail
    /// over to other members while it recovers.
    /// </summary>
    /// <exception cref="GrpcBindException">
    /// Another process listens first, or two listeners share an address.
    /// </exception>
    public void Listen()
    {
        foreach (GrpcEndpoint endpoint in Clients.Concat(Metrics))
            endpoint.Socket!.Listen();
        foreach (GrpcEndpoint endpoint in Peers)
            endpoint.Socket!.ThrowIfServed();
    }

    /// <summary>
    /// Starts listening on the peer ports just before the member dials its peers. A peer may call back to confirm the
    /// member's certificate, and rejects the member if that connection is refused.
    /// </summary>
    /// <exception cref="GrpcBindException">Another process listens first.</exception>
    public void ListenForPeers()
    {
        foreach (GrpcEndpoint endpoint in Peers)
            endpoint.Socket!.Listen();
    }

    /// <summary>Closes the sockets that no listener has taken over.</summary>
    public void Dispose() => _sockets.ForEach(static socket => socket.Dispose());

    private GrpcEndpoint[] Take(IReadOnlyList<EtcdUrl> urls, GrpcEndpointServes serves, Action<ListenOptions> secure) => [.. urls.Select(url =>
    {
        ListenSocket socket = ListenSocket.Bind(AddressOf(url), _reusePort, !_portsWithIPv6.Contains(url.Port));
        _sockets.Add(socket);
        if (!url.IsUnix)
            socket.Configure(TcpKeepAlive.Enable);
        return new GrpcEndpoint { Address = socket.Address, Socket = socket, Serves = serves, Secure = url.IsTls ? secure : null };
    })];

    /// <summary>Converts a listen URL to an address. The only host name that it can have is localhost.</summary>
    private static EndPoint AddressOf(EtcdUrl url)
    {
        if (!url.IsUnix)
            return new IPEndPoint(HostName.Normalize(url.Address ?? IPAddress.Loopback), url.Port);
        // .NET would report a misleading "cannot assign requested address".
        if (WriteAccess.IsParentMissing(url.UnixPath))
            throw new GrpcBindException($"unix {url.UnixPath}", "no such file or directory");
        return new UnixDomainSocketEndPoint(url.UnixPath);
    }
}
