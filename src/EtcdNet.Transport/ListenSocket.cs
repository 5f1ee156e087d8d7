using System.Net;
using System.Net.Sockets;
using EtcdNet.Transport.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace EtcdNet.Transport;

/// <summary>
/// A socket that is bound before its <see cref="GrpcHost"/> exists, so that the process detects an unavailable address
/// early. TCP connections are refused until <see cref="Listen"/> is called. After that they wait in the kernel's
/// backlog for the host.
/// </summary>
public sealed class ListenSocket : IDisposable
{
    private readonly bool _reusePort;
    private Socket? _socket;

    private ListenSocket(EndPoint address, bool reusePort, Socket socket) => (Address, _reusePort, _socket) = (address, reusePort, socket);

    /// <summary>The requested address.</summary>
    public EndPoint Address { get; }

    /// <summary>
    /// Binds an address. See <see cref="GrpcEndpoint.Address"/> and <see cref="GrpcServerOptions.ReusePort"/> for the
    /// parameters. With <c>isDualStack</c>, the address 0.0.0.0 also accepts IPv6 connections if that is possible.
    /// </summary>
    /// <exception cref="GrpcBindException">The address cannot be bound.</exception>
    public static ListenSocket Bind(EndPoint address, bool reusePort = false, bool isDualStack = false)
    {
        try
        {
            StaleSocketFile.Remove(address);
            Socket socket = (isDualStack ? TryOpenDualStack(address, reusePort) : null) ?? Open(address, reusePort);
            var taken = new ListenSocket(address, reusePort, socket);
            // Listen on a unix socket at once. If it refused connections, another process would consider its file stale
            // and remove it.
            if (address is UnixDomainSocketEndPoint)
                taken.Listen();
            return taken;
        }
        catch (SocketException error)
        {
            throw Refused(address, error);
        }
    }

    /// <summary>Sets socket options. Call it before a host takes over the socket.</summary>
    public void Configure(Action<Socket> configure) => configure(_socket!);

    /// <summary>
    /// Starts listening, which keeps other processes from taking the address. Until then, a process that binds with
    /// SO_REUSEADDR could still listen first.
    /// </summary>
    /// <exception cref="GrpcBindException">Another socket started listening first.</exception>
    public void Listen()
    {
        try
        {
            _socket?.Listen();
        }
        catch (SocketException error)
        {
            throw Refused(Address, error);
        }
    }

    /// <summary>
    /// Checks that no socket, even of this process, is listening on the address. Use it for an address that must refuse
    /// connections until it is served.
    /// </summary>
    /// <exception cref="GrpcBindException">The address is in use.</exception>
    public void ThrowIfServed()
    {
        // Only Linux lets two sockets bind one address. Elsewhere, our own socket already excludes all others.
        if (OperatingSystem.IsLinux() && Address is not UnixDomainSocketEndPoint)
            Bind(Address, _reusePort).Dispose();
    }

    /// <summary>Releases the address, unless a host has taken over the socket.</summary>
    public void Dispose()
    {
        if (Interlocked.Exchange(ref _socket, null) is not { } socket)
            return;
        socket.Dispose();
        StaleSocketFile.Remove(Address);
    }

    internal static Socket Open(EndPoint address, bool reusePort) =>
        reusePort ? ReusedPort.Bind(address) : SocketTransportOptions.CreateDefaultBoundListenSocket(address);

    /// <summary>Hands the socket to the host that serves it.</summary>
    internal Socket Take() =>
        Interlocked.Exchange(ref _socket, null) ?? throw new InvalidOperationException($"{SharedListener.Describe(Address)} was released or is already served");

    private static Socket? TryOpenDualStack(EndPoint address, bool reusePort)
    {
        if (address is not IPEndPoint wildcard || !wildcard.Address.Equals(IPAddress.Any))
            return null;
        // Outside Linux, a dual-stack socket can be bound while another process serves its port on IPv4.
        if (!OperatingSystem.IsLinux())
            Open(address, reusePort).Dispose();
        try
        {
            return Open(new IPEndPoint(IPAddress.IPv6Any, wildcard.Port), reusePort);
        }
        catch (SocketException)
        {
            // The host has no IPv6, or another process serves this port on it.
            return null;
        }
    }

    private static GrpcBindException Refused(EndPoint address, SocketException error) => new(
        SharedListener.Describe(address), error.SocketErrorCode == SocketError.AddressAlreadyInUse ? "address already in use" : error.Message, error);
}
