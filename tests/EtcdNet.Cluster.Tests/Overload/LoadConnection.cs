using System.Net;
using System.Net.Security;
using System.Net.Sockets;

namespace EtcdNet.Cluster.Tests.Overload;

/// <summary>A connection to one member that reopens as needed. Disposal resets it without a goodbye.</summary>
internal sealed class LoadConnection : IDisposable
{
    private readonly CancellationTokenSource _closing = new();
    private readonly CancellationToken _closed;
    private volatile bool _isDeaf;

    public LoadConnection(Uri member, SslClientAuthenticationOptions tls, int windowBytes = 65_535)
    {
        (Member, _closed) = (member, _closing.Token);
        Http = new HttpMessageInvoker(new SocketsHttpHandler
        {
            SslOptions = tls, UseProxy = false, UseCookies = false, AllowAutoRedirect = false, MaxResponseDrainSize = 0,
            InitialHttp2StreamWindowSize = windowBytes, ConnectCallback = ConnectAsync,
        });
    }

    public Uri Member { get; }

    public HttpMessageInvoker Http { get; }

    /// <summary>The protocol of requests other than gRPC.</summary>
    public Version Version { get; init; } = HttpVersion.Version20;

    public bool IsShared { get; init; }

    /// <summary>Stops reading from the socket for good, like a frozen process.</summary>
    public void StopReading() => _isDeaf = true;

    /// <inheritdoc/>
    public void Dispose()
    {
        _closing.Cancel();
        Http.Dispose();
        _closing.Dispose();
    }

    private async ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, CancellationToken cancellation)
    {
        // A fixed buffer keeps the kernel from absorbing whole responses for a client that does not read.
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true, ReceiveBufferSize = 128 << 10 };
        _closed.Register(() => socket.Close(0));
        try
        {
            await socket.ConnectAsync(context.DnsEndPoint, cancellation);
            return new DeafStream(socket, this);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private sealed class DeafStream(Socket socket, LoadConnection owner) : NetworkStream(socket, ownsSocket: true)
    {
        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
            owner._isDeaf
                ? new ValueTask<int>(new TaskCompletionSource<int>().Task.WaitAsync(owner._closed))
                : base.ReadAsync(buffer, cancellationToken);
    }
}
