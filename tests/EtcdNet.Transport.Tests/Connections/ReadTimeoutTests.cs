using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Text;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Https;

namespace EtcdNet.Transport.Tests.Connections;

/// <summary>
/// <see cref="GrpcServerOptions.ReadTimeout"/>. Kestrel's clock cannot be replaced, so all cases run concurrently.
/// </summary>
public sealed class ReadTimeoutTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(25);

    private static readonly string[] s_stalledRequests =
    [
        "GET / HT",
        "GET / HTTP/1.1\r\nHost: x\r\n",
        "GET / HTTP/1.1\r\nHost: x\r\n\r\n",
        "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\nabc",
    ];

    [Fact]
    public async Task Silent_stalled_and_idle_connections_are_closed_but_a_long_response_is_not()
    {
        var finish = new TaskCompletionSource();
        GrpcServerOptions options = new GrpcServerOptions { ReadTimeout = TimeSpan.FromSeconds(2) };
        var tls = new HttpsConnectionAdapterOptions { ServerCertificate = TestCertificate.Server };
        tls.HandshakeTimeout = 2 * s_limit;
        await using var host = new GrpcHost(options, [Endpoint(null), Endpoint(tls)], [], async context =>
        {
            await context.Request.Body.CopyToAsync(Stream.Null);
            await context.Response.WriteAsync("begin ");
            if (context.Request.Path == "/stream")
                await finish.Task;
            await context.Response.WriteAsync("end");
        });
        await host.StartAsync();
        (EndPoint plain, EndPoint secure) = (host.BoundEndPoints[0], host.BoundEndPoints[1]);
        using var http = new HttpClient();
        using var stream = await http.GetStreamAsync(new Uri($"http://{plain}/stream"));

        await Task.WhenAll(
        [
            WaitForCloseAsync(plain, ""),
            WaitForCloseAsync(secure, ""),
            .. s_stalledRequests.Select(request => WaitForCloseAsync(plain, request)),
            .. s_stalledRequests.Select(request => WaitForCloseAsync(secure, request, isTls: true)),
        ]);

        finish.SetResult();
        using var reader = new StreamReader(stream);
        Assert.Equal("begin end", await reader.ReadToEndAsync());
    }

    private static GrpcEndpoint Endpoint(HttpsConnectionAdapterOptions? tls) =>
        new() { Address = new IPEndPoint(IPAddress.Loopback, 0), Serves = GrpcEndpointServes.Http, Tls = tls };

    private static async Task WaitForCloseAsync(EndPoint server, string request, bool isTls = false)
    {
        using var client = new TcpClient();
        await client.ConnectAsync((IPEndPoint)server);
        await using Stream stream = !isTls
            ? client.GetStream()
            : new SslStream(client.GetStream(), false, (_, shown, _, _) => TestCertificate.IsServer(shown));
        using var limit = new CancellationTokenSource(s_limit);
        try
        {
            if (stream is SslStream tls)
                await tls.AuthenticateAsClientAsync("localhost");
            await stream.WriteAsync(Encoding.ASCII.GetBytes(request));
            await stream.CopyToAsync(Stream.Null, limit.Token);
        }
        catch (IOException)
        {
            // A reset closes the connection too.
        }
        catch (OperationCanceledException)
        {
            Assert.Fail($"the connection to {server} is still open after \"{request}\"");
        }
    }
}
