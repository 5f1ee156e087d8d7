using System.Net;
using System.Net.Sockets;

namespace EtcdNet.Testing.Permissions;

/// <summary>
/// A loopback port that a test reserves for use in peer URLs, so that members never dial another service. It never
/// responds.
/// </summary>
public sealed class LoopbackPort : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);

    /// <summary>Reserves a free port.</summary>
    public LoopbackPort() => _listener.Start();

    public string Url => $"http://{_listener.LocalEndpoint}";

    /// <inheritdoc/>
    public void Dispose() => _listener.Dispose();
}
