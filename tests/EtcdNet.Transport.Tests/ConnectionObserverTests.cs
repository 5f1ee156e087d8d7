using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using EtcdNet.Protocol.Etcdserverpb;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Transport.Tests;

/// <summary>Tests what an observer learns about connections.</summary>
public sealed class ConnectionObserverTests
{
    [Fact]
    public async Task Calls_share_their_connection_and_its_close_is_reported_once()
    {
        var recorder = new Recorder();
        await using (var host = await EchoHost.StartAsync(new GrpcServerOptions { Observer = recorder }))
        {
            using (var client = new GrpcClient(host.Url))
            {
                using HttpRequestMessage request = client.Request(
                    EchoHost.Range, new ByteArrayContent(GrpcClient.Frame([])), ("user-agent", new string('a', 500)));
                using HttpResponseMessage response = await client.SendAsync(request);
                await response.Content.ReadAsByteArrayAsync();
                await client.UnaryAsync(EchoHost.Range, new RangeRequest(), RangeResponse.Parser);

                Assert.Equal(2, recorder.Calls.Count);
                GrpcConnection connection = Assert.Single(recorder.Calls.Distinct());
                Assert.Equal(new string('a', 128) + "...", connection.UserAgent);
                Assert.StartsWith("127.0.0.1:", connection.Peer, StringComparison.Ordinal);
                Assert.NotEqual(default, connection.OpenedAt);
                Assert.False(connection.IsClosed);
            }
            await Eventually.TrueAsync(() => !recorder.Closed.IsEmpty, "the connection closes");
        }
        Assert.Same(recorder.Calls.First(), Assert.Single(recorder.Closed));
        Assert.True(recorder.Calls.First().IsClosed);
    }

    [Fact]
    public async Task Stream_messages_are_counted_and_a_shutdown_closes_the_connection()
    {
        var recorder = new Recorder();
        await using var host = await EchoHost.StartAsync(new GrpcServerOptions { Observer = recorder });
        using var client = new GrpcClient(host.Url);
        using var stream = await client.OpenAsync(EchoHost.Watch);
        for (int id = 0; id < 3; id++)
        {
            stream.Write(new WatchRequest { CreateRequest = new WatchCreateRequest { WatchId = id } });
            Assert.NotNull(await stream.ReadAsync(WatchResponse.Parser));
        }
        Assert.Equal(3, recorder.Messages);

        await host.Host.StopAsync();
        await Eventually.TrueAsync(() => !recorder.Closed.IsEmpty, "the connection closes");
        Assert.Same(Assert.Single(recorder.Calls), Assert.Single(recorder.Closed));
    }

    [Fact]
    public async Task A_loopback_call_has_the_connection_of_its_request_and_a_reset_closes_it()
    {
        var recorder = new Recorder();
        GrpcMethod range = GrpcMethod.Unary<RangeRequest, RangeResponse>(
            EchoHost.Range, RangeRequest.Parser, static (_, _) => ValueTask.FromResult(new RangeResponse()));
        await using var host = new GrpcHost(
            new GrpcServerOptions { Observer = recorder },
            [new GrpcEndpoint { Address = new IPEndPoint(IPAddress.Loopback, 0) }], [range], CallAsync);
        await host.StartAsync();
        using (var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp))
        {
            socket.LingerState = new LingerOption(enable: true, seconds: 0);
            await socket.ConnectAsync(host.BoundEndPoints[0]);
            await socket.SendAsync("GET / HTTP/1.1\r\nHost: test\r\nUser-Agent: browser\r\n\r\n"u8.ToArray());
            await Eventually.TrueAsync(() => !recorder.Calls.IsEmpty, "the call starts");
            Assert.Equal(socket.LocalEndPoint!.ToString(), recorder.Calls.First().Peer);
            Assert.Equal("browser", recorder.Calls.First().UserAgent);
        }
        await Eventually.TrueAsync(() => !recorder.Closed.IsEmpty, "the connection closes");
        Assert.Same(Assert.Single(recorder.Calls), Assert.Single(recorder.Closed));

        async Task CallAsync(HttpContext http)
        {
            await using GrpcLoopbackCall call = http.Features.Get<GrpcLoopback>()!.Start(
                range, new HeaderDictionary(), http.Features, new RangeRequest(), reserved: null, http.RequestAborted);
            await call.End;
        }
    }

    private sealed class Recorder : IGrpcObserver
    {
        private int _messages;

        /// <summary>The connection of each call.</summary>
        public ConcurrentQueue<GrpcConnection> Calls { get; } = new();

        public ConcurrentQueue<GrpcConnection> Closed { get; } = new();

        public int Messages => Volatile.Read(ref _messages);

        public void CallStarted(GrpcCall call) => Calls.Enqueue(call.Connection!);

        public void StreamMessagesRead(GrpcCall call, int count) => Interlocked.Add(ref _messages, count);

        public void ConnectionClosed(GrpcConnection connection) => Closed.Enqueue(connection);
    }
}
