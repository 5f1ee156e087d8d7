using System.Net;
using System.Net.Sockets;

namespace EtcdNet.Transport.Connections;

/// <summary>Removes the file of a unix socket that has no listener, such as one left by a killed server.</summary>
internal static class StaleSocketFile
{
    public static void Remove(EndPoint address)
    {
        if (address is not UnixDomainSocketEndPoint unix || unix.ToString() is not { Length: > 0 } path || path[0] == '@')
            return;
        if (!File.Exists(path) || IsAlive(unix))
            return;
        File.Delete(path);
    }

    /// <summary>
    /// Only a refused connection marks the file as stale. After any other error, it may be another process's socket or
    /// not a socket at all.
    /// </summary>
    private static bool IsAlive(UnixDomainSocketEndPoint address)
    {
        using var probe = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            probe.Connect(address);
            return true;
        }
        catch (SocketException error)
        {
            return error.SocketErrorCode != SocketError.ConnectionRefused;
        }
    }
}
