using System.Net;
using System.Net.Sockets;

namespace EtcdNet.Embedded.Tests;

/// <summary>
/// Holds a port that refuses connections until a server of the test listens on it, which Linux allows.
/// </summary>
internal sealed class FreePort : IDisposable
{
    private readonly Socket _socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);

    public FreePort() => _socket.Bind(new IPEndPoint(IPAddress.Loopback, 0));

    public string Url => $"http://{_socket.LocalEndPoint}";

    public void Dispose() => _socket.Dispose();
}
