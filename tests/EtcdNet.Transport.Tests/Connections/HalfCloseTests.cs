using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Text;
using EtcdNet.Memory;
using EtcdNet.Testing;
using EtcdNet.Transport.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Transport.Tests.Connections;

/// <summary>Tests HTTP clients that close their sending side after the request, as socat and nc do.</summary>
public sealed class HalfCloseTests
{
    private const string Post = "POST / HTTP/1.1\r\nHost: a\r\n";

    private readonly ManualTimeProvider _time = new();
    private readonly MemoryBudget _budget = new(16 << 20, static () => false, new ManualTimeProvider());
    private int _waiting;

    public static TheoryData<string, string, string> Requests()
    {
        TheoryData<string, string, string> rows = [];
        foreach (string listener in (string[])["shared", "http", "tls", "unix"])
        {
            rows.Add(listener, "GET / HTTP/1.0\r\n\r\n", "<>");
            rows.Add(listener, "GET / HTTP/1.1\r\nHost: a\r\n\r\n", "<>");
            rows.Add(listener, "POST / HTTP/1.0\r\nContent-Length: 2\r\n\r\nab", "<ab>");
            rows.Add(listener, Post + "Transfer-Encoding: chunked\r\n\r\n2\r\nab\r\n0\r\n\r\n", "<ab>");
            rows.Add(listener, $"{Post}Content-Length: 1\r\n\r\na{Post}Content-Length: 1\r\n\r\nb", "<b>");
        }
        return rows;
    }

    [Theory]
    [MemberData(nameof(Requests))]
    public async Task A_complete_request_gets_its_response(string listener, string request, string expected)
    {
        await using GrpcHost host = await StartAsync(listener);
        using Socket socket = await ConnectAsync(host);

        string response = await ExchangeAsync(socket, request, isTls: listener == "tls");

        Assert.StartsWith("HTTP/1.1 200", response, StringComparison.Ordinal);
        Assert.Contains(expected, response, StringComparison.Ordinal);
        await FreedAsync();
    }

    [Theory]
    [InlineData("GET / HT")]
    [InlineData(Post + "Content-Le")]
    [InlineData(Post + "Content-Length: 3\r\n\r\nab")]
    [InlineData(Post + "Transfer-Encoding: chunked\r\n\r\n2\r\nab\r\n0")]
    public async Task A_truncated_request_fails_without_a_grace_period(string request)
    {
        await using GrpcHost host = await StartAsync();
        using Socket socket = await ConnectAsync(host);

        Assert.DoesNotContain("200 OK", await ExchangeAsync(socket, request), StringComparison.Ordinal);
        await FreedAsync();
    }

    [Fact]
    public async Task A_client_that_has_left_keeps_its_slot_and_its_memory_until_the_grace_period_ends()
    {
        await using GrpcHost host = await StartAsync(maxConnections: 1);
        using (Socket gone = await WaitAsync(host, "/slow"))
            gone.Shutdown(SocketShutdown.Send);
        // One timer is the grace period, and the other repeats the report of the full listener.
        await Eventually.TrueAsync(() => _time.ActiveTimers == 2, "the grace period runs and the listener is full");
        Assert.NotEqual(0, _budget.UsedBySessions);

        _time.Advance(AcceptedConnection.HalfCloseGrace);

        await FreedAsync();
        using Socket next = await ConnectAsync(host);
        Assert.EndsWith("<>", await ExchangeAsync(next, "GET / HTTP/1.0\r\n\r\n"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("/slow", true)]
    [InlineData("/indefinite", false)]
    public async Task A_reset_or_an_indefinite_wait_gets_no_grace_period(string path, bool resets)
    {
        await using GrpcHost host = await StartAsync();
        using Socket socket = await WaitAsync(host, path);

        if (resets)
            socket.Close(timeout: 0);
        else
            socket.Shutdown(SocketShutdown.Send);

        await FreedAsync();
    }

    private static async Task<Socket> ConnectAsync(GrpcHost host)
    {
        var socket = new Socket(host.BoundEndPoints[0].AddressFamily, SocketType.Stream, ProtocolType.Unspecified);
        await socket.ConnectAsync(host.BoundEndPoints[0]);
        return socket;
    }

    private static async Task<string> ExchangeAsync(Socket socket, string request, bool isTls = false)
    {
        await using Stream stream = isTls ? new SslStream(new NetworkStream(socket)) : new NetworkStream(socket);
        if (stream is SslStream tls)
        {
            await tls.AuthenticateAsClientAsync(new SslClientAuthenticationOptions
            {
                RemoteCertificateValidationCallback = static (_, shown, _, _) => TestCertificate.IsServer(shown),
            });
        }
        await stream.WriteAsync(Encoding.ASCII.GetBytes(request));
        socket.Shutdown(SocketShutdown.Send);
        using var reader = new StreamReader(stream);
        try
        {
            return await reader.ReadToEndAsync().InTimeAsync();
        }
        catch (IOException error)
        {
            return error.Message;
        }
    }

    private async Task<Socket> WaitAsync(GrpcHost host, string path)
    {
        Socket socket = await ConnectAsync(host);
        await socket.SendAsync(Encoding.ASCII.GetBytes($"GET {path} HTTP/1.0\r\n\r\n"));
        await Eventually.TrueAsync(() => Volatile.Read(ref _waiting) == 1, "the request waits");
        return socket;
    }

    private Task FreedAsync() => Eventually.TrueAsync(
        () => Volatile.Read(ref _waiting) == 0 && _budget.UsedBySessions == 0, "the connection is freed");

    private async Task<GrpcHost> StartAsync(string listener = "http", int maxConnections = 10)
    {
        var endpoint = new GrpcEndpoint
        {
            Address = listener == "unix"
                ? new UnixDomainSocketEndPoint(Path.Combine(Path.GetTempPath(), Path.GetRandomFileName()))
                : new IPEndPoint(IPAddress.Loopback, 0),
            Serves = listener == "http" ? GrpcEndpointServes.Http : GrpcEndpointServes.GrpcAndHttp,
            Tls = listener == "tls" ? new() { ServerCertificate = TestCertificate.Server } : null,
        };
        var options = new GrpcServerOptions { TimeProvider = _time, Memory = _budget, MaxConnections = maxConnections };
        var host = new GrpcHost(options, [endpoint], [], ServeAsync);
        await host.StartAsync();
        return host;
    }

    /// <summary>Echoes the body once the input has ended. Other paths wait until they are aborted.</summary>
    private async Task ServeAsync(HttpContext context)
    {
        if (context.Request.Path != "/")
        {
            using CancellationTokenRegistration leaving =
                context.Request.Path == "/indefinite" ? GrpcConnection.AbortOnHalfClose(context) : default;
            Interlocked.Increment(ref _waiting);
            await WhenCancelledAsync(context.RequestAborted);
            Interlocked.Decrement(ref _waiting);
            return;
        }
        await WhenCancelledAsync(context.Features.GetRequiredFeature<IConnectionLifetimeFeature>().ConnectionClosed);
        using var body = new StreamReader(context.Request.Body);
        await context.Response.WriteAsync($"<{await body.ReadToEndAsync()}>", context.RequestAborted);
    }

    private static async Task WhenCancelledAsync(CancellationToken token) =>
        await new TaskCompletionSource().Task.WaitAsync(token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
}
