using System.Net;
using System.Net.Sockets;
using EtcdNet.Grpc.Transport;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace EtcdNet.Grpc;

/// <summary>
/// An address taken before there is a <see cref="GrpcHost"/> to serve it, so that a process learns early that it cannot have it.
/// TCP connections are refused until <see cref="Listen"/>; from then on they wait in the kernel's queue for the host.
/// </summary>
public sealed class ListenSocket : IDisposable
{
    private readonly bool _reusePort;
    private Socket? _socket;

    private ListenSocket(EndPoint address, bool reusePort, Socket socket) => (Address, _reusePort, _socket) = (address, reusePort, socket);

    /// <summary>The address as asked for.</summary>
    public EndPoint Address { get; }

    /// <summary>Takes an address.</summary>
    /// <param name="address">As in <see cref="GrpcEndpoint.Address"/>.</param>
    /// <param name="reusePort">As <see cref="GrpcServerOptions.ReusePort"/>.</param>
    /// <exception cref="GrpcBindException">It cannot be had.</exception>
    public static ListenSocket Bind(EndPoint address, bool reusePort = false)
    {
        try
        {
            StaleSocketFile.Remove(address);
            var taken = new ListenSocket(address, reusePort, Open(address, reusePort));
            // The file of a unix socket that refuses connections counts as stale: another process would remove it.
            if (address is UnixDomainSocketEndPoint)
                taken.Listen();
            return taken;
        }
        catch (SocketException error)
        {
            throw Refused(address, error);
        }
    }

    /// <summary>Excludes other processes for good: until then one that binds with SO_REUSEADDR could still begin to listen first.</summary>
    /// <exception cref="GrpcBindException">One did.</exception>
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

    /// <summary>For an address that must refuse connections until it is served: makes sure that nobody listens there, this process included.</summary>
    /// <exception cref="GrpcBindException">Somebody does.</exception>
    public void ThrowIfServed()
    {
        // Only Linux lets two sockets bind one address. Elsewhere, our own socket already excludes all others.
        if (OperatingSystem.IsLinux() && Address is not UnixDomainSocketEndPoint)
            Bind(Address, _reusePort).Dispose();
    }

    /// <summary>Gives the address back, unless a host has taken it over.</summary>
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
        Interlocked.Exchange(ref _socket, null) ?? throw new InvalidOperationException($"{SharedListener.Describe(Address)} was given back or is served already");

    private static GrpcBindException Refused(EndPoint address, SocketException error) => new(
        SharedListener.Describe(address), error.SocketErrorCode == SocketError.AddressAlreadyInUse ? "address already in use" : error.Message, error);
}
