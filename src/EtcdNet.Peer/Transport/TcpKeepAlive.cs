using System.Net.Sockets;

namespace EtcdNet.Peer.Transport;

/// <summary>Keeps NAT devices and firewalls from forgetting idle connections, and detects dead ones.</summary>
public static class TcpKeepAlive
{
    private const int IdleSeconds = 30;
    private const int IntervalSeconds = 15;
    private const int Probes = 9;

    /// <summary>Enables keep-alives with etcd's timing. Accepted connections inherit them from the listener.</summary>
    public static void Enable(Socket socket)
    {
        try
        {
            socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, IdleSeconds);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, IntervalSeconds);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount, Probes);
        }
        catch (SocketException)
        {
            // Some systems and sandboxes lack these options. Their defaults then apply.
        }
    }
}
