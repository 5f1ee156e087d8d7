using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using EtcdNet.Core.Membership;
using EtcdNet.Protocol;

namespace EtcdNet.Peer.Transport;

/// <summary>
/// Opens all outgoing TCP and unix socket connections. It can bind them to a local address, so that firewalls and
/// certificate checks see the member's advertised address (etcd's feature gate SetMemberLocalAddr). Host names are then
/// resolved only in that address family. TLS settings are created per connection, because certificates may be reloaded.
/// </summary>
/// <param name="local">The source address, which must be local; null to let the system choose.</param>
/// <param name="tls">Creates the TLS settings for each connection; null for the platform's defaults.</param>
/// <param name="open">Wraps a connected socket in a stream; null for a NetworkStream.</param>
/// <param name="timeouts">Limits for the steps of connecting; null: only the request's own timeout applies.</param>
public sealed class BoundDialer(
    IPAddress? local,
    Func<SslClientAuthenticationOptions>? tls = null,
    Func<Socket, Stream>? open = null,
    ConnectTimeouts? timeouts = null)
{
    // The socket of each stream, until a TLS handshake takes it.
    private static readonly ConditionalWeakTable<Stream, Socket> s_sockets = [];

    private bool DialsPeers { get; init; }

    /// <summary>Creates an HTTP handler that opens its connections to other members with this dialer.</summary>
    public static SocketsHttpHandler NewHandler(
        IPAddress? local,
        Func<SslClientAuthenticationOptions>? tls = null,
        Func<Socket, Stream>? open = null,
        ConnectTimeouts? timeouts = null) =>
        new()
        {
            UseProxy = false,
            ConnectCallback = new BoundDialer(local, tls, open, timeouts) { DialsPeers = true }.ConnectAsync,
        };

    /// <summary>
    /// Checks that connections can be bound to an address. Otherwise a member would reach no peer and conclude that its
    /// cluster does not exist.
    /// </summary>
    /// <exception cref="SocketException">The address is not local.</exception>
    public static void Check(IPAddress local)
    {
        using var socket = new Socket(local.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        Bind(socket, local);
    }

    /// <summary>Returns a <see cref="SocketsHttpHandler.ConnectCallback"/> for a handler that runs TLS.</summary>
    /// <param name="endpoint">The handler's only endpoint, which may be a unix socket; null for any TCP host.</param>
    /// <param name="timeout">Fails a TCP dial with a <see cref="TimeoutException"/>; null for no limit.</param>
    public static Func<SocketsHttpConnectionContext, CancellationToken, ValueTask<Stream>> CallbackFor(
        EtcdUrl? endpoint = null, TimeSpan? timeout = null) => (context, cancellation) =>
    {
        var dialer = new BoundDialer(null);
        if (endpoint is { IsUnix: true })
            return dialer.ConnectPathAsync(endpoint.UnixPath, cancellation);
        // The request's URL has lost the zone of an IPv6 address.
        DnsEndPoint to = endpoint is not null && IPAddress.IsValid(endpoint.Host)
            ? new DnsEndPoint(endpoint.Host, endpoint.Port)
            : context.DnsEndPoint;
        return new(dialer.LimitAsync("dial", timeout, token => dialer.ConnectHostAsync(to, token), cancellation));
    };

    /// <summary>Opens a TCP connection to one of a host's addresses.</summary>
    public async Task<Stream> ConnectHostAsync(DnsEndPoint to, CancellationToken cancellation)
    {
        IPAddress[] addresses = await HostAddresses.ResolveAsync(to.Host, cancellation).ConfigureAwait(false);
        if (local is not null)
        {
            addresses = Array.FindAll(addresses, address => address.AddressFamily == local.AddressFamily);
            if (addresses.Length == 0)
            {
                throw new SocketException(
                    (int)SocketError.AddressFamilyNotSupported,
                    $"{to.Host} has no address that can be reached from {local}");
            }
        }
        return await HostAddresses.ConnectAsync(
            addresses, (address, token) => ConnectAsync(new IPEndPoint(address, to.Port), token),
            TimeProvider.System, cancellation).ConfigureAwait(false);
    }

    private async ValueTask<Stream> ConnectPathAsync(string path, CancellationToken cancellation)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            // Always connect asynchronously: on a unix socket this returns at once, whereas a blocking connect could
            // not be cancelled if the peer does not accept.
            await socket.ConnectAsync(new UnixDomainSocketEndPoint(path), cancellation).ConfigureAwait(false);
            return Opened(socket);
        }
        catch (SocketException error) when (!Path.Exists(path))
        {
            // For a missing socket file, the system's message misleadingly refers to an unavailable address.
            socket.Dispose();
            throw new SocketException(error.ErrorCode, $"{path} does not exist");
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private async ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, CancellationToken cancellation)
    {
        DnsEndPoint to = context.DnsEndPoint;
        string? socket = PeerUri.SocketOf(to.Host);
        Stream stream = await LimitAsync("dial", timeouts?.Dial, DialAsync, cancellation).ConfigureAwait(false);
        if (tls is null || context.InitialRequestMessage.RequestUri?.Scheme != Uri.UriSchemeHttps)
            return stream;
        // A certificate cannot name a socket path, so TLS uses the socket's file name up to the colon as the host name:
        // localhost for unixs://localhost:2380.
        string host = socket is null ? to.Host : Path.GetFileName(socket).Split(':')[0];
        return await LimitAsync(
            "TLS handshake", timeouts is null ? null : ConnectTimeouts.Handshake,
            token => SecureAsync(stream, socket ?? $"{to.Host}:{to.Port}", host, tls(), token), cancellation)
            .ConfigureAwait(false);

        Task<Stream> DialAsync(CancellationToken token) => socket is not null ? ConnectPathAsync(socket, token).AsTask()
            : ConnectHostAsync(to, token);
    }

    /// <summary>Runs one step of connecting within its time limit.</summary>
    /// <exception cref="TimeoutException">The limit was exceeded. The message names the step.</exception>
    private async Task<Stream> LimitAsync(
        string step, TimeSpan? limit, Func<CancellationToken, Task<Stream>> run, CancellationToken cancellation)
    {
        if (limit is not { } timeout)
            return await run(cancellation).ConfigureAwait(false);
        using var timer = new CancellationTokenSource(timeout, timeouts?.Time ?? TimeProvider.System);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timer.Token, cancellation);
        try
        {
            return await run(either.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            throw new TimeoutException(FormattableString.Invariant($"{step} timeout after {timeout.TotalSeconds} s"));
        }
    }

    /// <summary>Runs the TLS handshake. The HTTP handler does not add TLS to a stream that already has it.</summary>
    private static async Task<Stream> SecureAsync(
        Stream stream, string remote, string host, SslClientAuthenticationOptions options,
        CancellationToken cancellation)
    {
        s_sockets.Remove(stream, out Socket? socket);
        var secured = new AbortableSslStream(stream, remote, () => Shutdown(socket!));
        try
        {
            // The settings may require another server name than the host in the URL.
            options.TargetHost ??= host;
            await secured.AuthenticateAsClientAsync(options, cancellation).ConfigureAwait(false);
            return secured;
        }
        catch
        {
            await secured.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    private async Task<Stream> ConnectAsync(IPEndPoint to, CancellationToken cancellation)
    {
        var socket = new Socket(to.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            TcpKeepAlive.Enable(socket);
            if (DialsPeers)
                TcpRetransmission.Shorten(socket);
            if (local is not null)
                Bind(socket, local);
            await ConnectAsync(socket, to, cancellation).ConfigureAwait(false);
            return Opened(socket);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Connects a socket. For a custom stream it uses a blocking connect, because an asynchronous one registers the
    /// socket with .NET's event loop, which would then wake threads for data that the custom stream reads.
    /// </summary>
    private async Task ConnectAsync(Socket socket, EndPoint to, CancellationToken cancellation)
    {
        if (open is null)
        {
            await socket.ConnectAsync(to, cancellation).ConfigureAwait(false);
            return;
        }

        try
        {
            using (cancellation.UnsafeRegister(static socket => ((Socket)socket!).Dispose(), socket))
                await BlockingThread.RunAsync("dial", () => socket.Connect(to)).ConfigureAwait(false);
        }
        catch (Exception error) when (cancellation.IsCancellationRequested)
        {
            throw new OperationCanceledException(error.Message, error, cancellation);
        }

        cancellation.ThrowIfCancellationRequested();
    }

    /// <summary>
    /// Wraps a connected socket in a stream. HttpClient reads each new socket's remote address and throws an unexpected
    /// exception if the peer has already disconnected. Reading it here caches the address, and turns that failure into
    /// an ordinary connection error.
    /// </summary>
    private Stream Opened(Socket socket)
    {
        _ = socket.RemoteEndPoint;
        Stream stream = open is null ? new NetworkStream(socket, ownsSocket: true) : open(socket);
        if (tls is not null)
            s_sockets.Add(stream, socket);
        return stream;
    }

    /// <summary>Ends a connection as if the peer had closed it, which every reader and writer expects.</summary>
    private static void Shutdown(Socket socket)
    {
        try
        {
            socket.Shutdown(SocketShutdown.Both);
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            // The connection has already ended.
        }
    }

    private static void Bind(Socket socket, IPAddress local)
    {
        try
        {
            socket.Bind(new IPEndPoint(local, 0));
        }
        catch (SocketException error)
        {
            throw new SocketException(error.ErrorCode, $"cannot connect from the member's local address {local}: {error.Message}");
        }
    }
}
