using System.Net;
using System.Net.Sockets;
using System.Text;
using EtcdNet.Api.Gateway;
using EtcdNet.Api.V2.Auth;
using EtcdNet.Host.Tests.Http.V2;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Processes;
using EtcdNet.Transport;
using Microsoft.AspNetCore.Http;
using Serilog.Core;

namespace EtcdNet.Host.Tests.Http;

/// <summary>
/// A request that waits indefinitely ends with its client's input. The hosts' clock stands still, so the grace period
/// of a half-closed connection never ends.
/// </summary>
public sealed class DepartedClientTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(30);

    [Theory]
    [InlineData("/v3/watch")]
    [InlineData("/v3/lock/lock")]
    public async Task A_gateway_call_ends(string path)
    {
        TaskCompletionSource started = new(), cancelled = new();
        GrpcMethod[] methods =
        [
            GrpcMethod.Duplex<WatchRequest, WatchResponse>("/a/Watch", WatchRequest.Parser, (_, call) => Wait(call))
                .At("/v3/watch"),
            GrpcMethod.Unary<RangeRequest, RangeResponse>("/a/Lock", RangeRequest.Parser, async (_, call) =>
            {
                await Wait(call);
                return new RangeResponse();
            }).Blocking().At("/v3/lock/lock"),
        ];
        await using GrpcHost host =
            await StartAsync(methods, new JsonGateway(methods, new(), Logger.None).HandleHttpAsync);
        using TcpClient client = await SendAsync(host, $"POST {path} HTTP/1.0\r\nContent-Length: 2\r\n\r\n{{}}");
        await started.Task.WaitAsync(s_limit);

        client.Client.Shutdown(SocketShutdown.Send);

        await cancelled.Task.WaitAsync(s_limit);

        Task Wait(GrpcCall call)
        {
            call.Cancellation.Register(cancelled.SetResult);
            started.SetResult();
            return cancelled.Task;
        }
    }

    [Fact]
    public async Task A_v2_wait_ends()
    {
        using var directory = new TempDirectory();
        await using var member = await V2KeyAuthorizationTests.StartAsync(directory);
        await member.V2.DoAsync(new Request { Method = "PUT", Path = V2AuthRecords.Enabled, Val = "false" }, default);
        var keys = V2KeyAuthorizationTests.CreateEndpoint(member);
        await using GrpcHost host = await StartAsync([], context => keys.HandleAsync(context, "/k"));
        using TcpClient client = await SendAsync(host, "GET /v2/keys/k?wait=true HTTP/1.0\r\n\r\n");
        using var response = new StreamReader(client.GetStream());
        Assert.Equal("HTTP/1.1 200 OK", await response.ReadLineAsync().WaitAsync(s_limit));

        client.Client.Shutdown(SocketShutdown.Send);

        Exception? end = await Record.ExceptionAsync(() => response.ReadToEndAsync().WaitAsync(s_limit));
        Assert.True(end is null or IOException, $"the connection is still open: {end}");
    }

    private static async Task<GrpcHost> StartAsync(GrpcMethod[] methods, RequestDelegate handler)
    {
        var host = new GrpcHost(
            new GrpcServerOptions { TimeProvider = new ManualTimeProvider(), ShutdownGrace = TimeSpan.Zero },
            [new GrpcEndpoint { Address = new IPEndPoint(IPAddress.Loopback, 0) }], methods, handler);
        await host.StartAsync();
        return host;
    }

    private static async Task<TcpClient> SendAsync(GrpcHost host, string request)
    {
        var client = new TcpClient();
        await client.ConnectAsync((IPEndPoint)host.BoundEndPoints[0]);
        await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(request));
        return client;
    }
}
