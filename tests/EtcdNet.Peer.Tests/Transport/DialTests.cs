using System.Net.Sockets;
using EtcdNet.Peer.Tests.Support;
using EtcdNet.Peer.Transport;

namespace EtcdNet.Peer.Tests.Transport;

/// <summary>
/// Tests dialing when the caller creates the stream for the socket (<see cref="PeerTransportOptions.OpenStream"/>).
/// </summary>
public sealed class DialTests
{
    [Fact]
    public async Task A_unix_socket_at_which_nobody_accepts_holds_nobody_up()
    {
        var path = Path.Combine(Path.GetTempPath(), $"{Guid.NewGuid():N}:1");
        using var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        listener.Bind(new UnixDomainSocketEndPoint(path));
        // A backlog of 0 holds one connection.
        listener.Listen(0);
        using var first = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        await first.ConnectAsync(new UnixDomainSocketEndPoint(path));

        var handler = BoundDialer.NewHandler(null, null, static socket => new NetworkStream(socket, ownsSocket: true));
        using var http = new HttpClient(handler);
        await Assert.ThrowsAsync<HttpRequestException>(() =>
            http.GetAsync(PeerUri.Parse($"unix://{path}")).WaitAsync(Deadline.Limit));
        File.Delete(path);
    }
}
