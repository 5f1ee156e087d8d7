using System.Net;
using System.Net.Security;
using System.Net.Sockets;

namespace EtcdNet.Peer.Transport;

/// <summary>
/// Opens connections to other members, over TCP or to a unix socket. From one local address when it has one, so that firewalls and certificates see the address that the
/// member advertises and not whichever the routing table picks (etcd's feature gate SetMemberLocalAddr); a host name is then only looked up in
/// the family of that address: no other could be reached from it. With TLS where the URL says so, by settings that are made for each
/// connection: certificates may change while the process runs.
/// </summary>
/// <param name="local">An address of this machine; connecting fails while it is none. Null: the system picks one.</param>
/// <param name="tls">Makes the settings of one connection; null: the platform's.</param>
/// <param name="open">Makes a stream of a connected socket; null: .NET's.</param>
/// <param name="timeouts">Limits for the steps of connecting; null: only the request's own timeout applies.</param>
public sealed class BoundDialer(
    IPAddress? local,
    Func<SslClientAuthenticationOptions>? tls = null,
    Func<Socket, Stream>? open = null,
    ConnectTimeouts? timeouts = null)
{
    /// <summary>A handler whose connections are opened in this way.</summary>
    public static SocketsHttpHandler NewHandler(
        IPAddress? local,
        Func<SslClientAuthenticationOptions>? tls = null,
        Func<Socket, Stream>? open = null,
        ConnectTimeouts? timeouts = null) =>
        new() { UseProxy = false, ConnectCallback = new BoundDialer(local, tls, open, timeouts).ConnectAsync };

    /// <summary>
    /// Proves that connections can leave from there. A member that asks nobody because it cannot would take its cluster for one that does not exist.
    /// </summary>
    /// <exception cref="SocketException">The address is none of this machine.</exception>
    public static void Check(IPAddress local)
    {
        using var socket = new Socket(local.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        Bind(socket, local);
    }

    /// <summary>Connects to the unix socket at a path.</summary>
    public static ValueTask<Stream> ConnectSocketAsync(string path, CancellationToken cancellation) => new BoundDialer(null).ConnectPathAsync(path, cancellation);

    private async ValueTask<Stream> ConnectPathAsync(string path, CancellationToken cancellation)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            // The system answers at once. A call that waits could not be given up while nobody accepts.
            await socket.ConnectAsync(new UnixDomainSocketEndPoint(path), cancellation).ConfigureAwait(false);
            return Opened(socket);
        }
        catch (SocketException error) when (!Path.Exists(path))
        {
            // The system's words are those of an address that is none of this machine.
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
        // A certificate names no path: what counts is the name of the file, as in unixs://localhost:2380.
        string host = socket is null ? to.Host : Path.GetFileName(socket).Split(':')[0];
        return await LimitAsync(
            "TLS handshake", ConnectTimeouts.Handshake, token => SecureAsync(stream, host, tls(), token), cancellation)
            .ConfigureAwait(false);

        Task<Stream> DialAsync(CancellationToken token) => socket is not null ? ConnectPathAsync(socket, token).AsTask()
            : local is null ? ConnectAsync(to, null, token)
            : ConnectFromAsync(local, to, token);
    }

    /// <summary>Runs one step of connecting within its time limit.</summary>
    /// <exception cref="TimeoutException">The limit was exceeded. The message names the step.</exception>
    private async Task<Stream> LimitAsync(
        string step, TimeSpan? limit, Func<CancellationToken, Task<Stream>> run, CancellationToken cancellation)
    {
        if (timeouts is null || limit is not { } timeout)
            return await run(cancellation).ConfigureAwait(false);
        using var timer = new CancellationTokenSource(timeout, timeouts.Time);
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

    /// <summary>The handler leaves a stream alone that is encrypted already.</summary>
    private static async Task<Stream> SecureAsync(Stream stream, string host, SslClientAuthenticationOptions options, CancellationToken cancellation)
    {
        var secured = new SslStream(stream);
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

    private async Task<Stream> ConnectFromAsync(IPAddress local, DnsEndPoint to, CancellationToken cancellation)
    {
        IPAddress[] addresses = await Dns.GetHostAddressesAsync(to.Host, local.AddressFamily, cancellation).ConfigureAwait(false);
        for (int i = 0; i < addresses.Length; i++)
        {
            try
            {
                return await ConnectAsync(new IPEndPoint(addresses[i], to.Port), local, cancellation).ConfigureAwait(false);
            }
            catch (SocketException) when (i + 1 < addresses.Length)
            {
                // The next one may answer.
            }
        }

        throw new SocketException((int)SocketError.AddressFamilyNotSupported, $"{to.Host} has no address that can be reached from {local}");
    }

    // A socket each: one whose connect has failed is bound no more.
    private async Task<Stream> ConnectAsync(EndPoint to, IPAddress? local, CancellationToken cancellation)
    {
        Socket socket = local is null ? new Socket(SocketType.Stream, ProtocolType.Tcp) : new Socket(local.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        socket.NoDelay = true;
        try
        {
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

    /// <summary>.NET watches each socket that it has connected without waiting, and would wake threads for what others read there.</summary>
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
    /// HttpClient asks each new socket for the other end's address. When that end is gone by then, its error is none that callers of HttpClient
    /// expect. The socket keeps the address; and what fails here counts as a failed connection.
    /// </summary>
    private Stream Opened(Socket socket)
    {
        _ = socket.RemoteEndPoint;
        return open is null ? new NetworkStream(socket, ownsSocket: true) : open(socket);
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
