using System.Net;
using System.Net.Sockets;

namespace EtcdNet.Cli.LocalCluster;

/// <summary>Finds free ports on 127.0.0.1.</summary>
internal static class LocalPorts
{
    /// <summary>The default port of etcd's clients.</summary>
    public const int Usual = 2379;

    /// <summary>Returns the first free ports, starting at <see cref="Usual"/>.</summary>
    /// <exception cref="IOException">There are not enough free ports.</exception>
    public static int[] Free(int count)
    {
        int[] free = [.. Enumerable.Range(Usual, IPEndPoint.MaxPort - Usual + 1).Where(IsFree).Take(count)];
        return free.Length == count ? free : throw new IOException(
            $"127.0.0.1 has fewer than {count} free ports starting at {Usual}");
    }

    /// <summary>Whether the port can be bound.</summary>
    public static bool IsFree(int port)
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(new IPEndPoint(IPAddress.Loopback, port));
            socket.Listen();
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
