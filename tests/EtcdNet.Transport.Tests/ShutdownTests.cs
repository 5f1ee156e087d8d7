using System.Text;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Transport.Tests;

/// <summary>What clients receive while the host shuts down, frame by frame.</summary>
public sealed class ShutdownTests
{
    private const string ShutdownMessage = "going-down";

    private static readonly GrpcServerOptions s_options =
        new() { ShutdownMessage = ShutdownMessage, ShutdownGrace = TimeSpan.FromMinutes(10) };

    [Fact]
    public async Task A_stream_ends_with_unavailable_after_the_goaway()
    {
        await using EchoHost host = await EchoHost.StartAsync(s_options);
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        await client.SendAsync(Call(EchoHost.Watch, 1, "", isComplete: false));
        await Eventually.TrueAsync(() => host.OpenWatches == 1, "the call is open");

        Task stopping = host.Host.StopAsync();
        Frame? frame;
        while ((frame = await client.ReadAsync(Frame.GoAway, Frame.Headers)) is { Type: Frame.Headers })
            Assert.Equal(0, frame.Flags & Frame.EndStream);
        Assert.Contains(ShutdownMessage, await ReadTrailersAsync(client, 1), StringComparison.Ordinal);
        await stopping.WaitAsync(TimeSpan.FromMinutes(1));
    }

    [Fact]
    public async Task Of_the_calls_that_cross_the_goaway_only_long_lived_ones_are_rejected()
    {
        await using EchoHost host = await EchoHost.StartAsync(s_options);
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        // Without an HPACK table, every status is readable as text.
        await client.SendAsync(new Frame(Frame.Settings, 0, 0, [0, 1, 0, 0, 0, 0]));
        // The first call keeps the connection open. The end of the second shows that the shutdown is under way.
        await client.SendAsync([.. Call(EchoHost.Wait, 1, ""), .. Call(EchoHost.Watch, 3, "", isComplete: false)]);
        await Eventually.TrueAsync(() => host.OpenWaits == 1 && host.OpenWatches == 1, "both calls wait");
        Task stopping = host.Host.StopAsync();
        await ReadTrailersAsync(client, 3);
        // The client has not finished its side of that stream, so the server resets it.
        Assert.Equal(3, (await client.ReadAsync(Frame.Reset))?.Stream);

        await client.SendAsync(Call(EchoHost.Range, 5, "a"));
        Assert.Equal(1, (await client.ReadRangeAsync(5)).Header.Revision);
        await client.SendAsync(Call(EchoHost.Throw, 7, "7:denied"));
        Assert.Contains("denied", await ReadTrailersAsync(client, 7), StringComparison.Ordinal);
        await client.SendAsync(Call(EchoHost.Watch, 9, "", isComplete: false));
        Assert.Contains(ShutdownMessage, await ReadTrailersAsync(client, 9), StringComparison.Ordinal);

        host.Gate.SetResult();
        await stopping.WaitAsync(TimeSpan.FromMinutes(1));
    }

    [Fact]
    public async Task A_drained_connection_gets_a_goaway_and_keeps_its_calls()
    {
        await using EchoHost host = await EchoHost.StartAsync(s_options);
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        await client.SendAsync(Call(EchoHost.Wait, 1, ""));
        await Eventually.TrueAsync(() => host.OpenWaits == 1, "the call waits");

        await client.SendAsync(Call(EchoHost.Range, 3, "drain"));

        Frame? goAway = await client.ReadAsync(Frame.GoAway);
        Assert.Equal([0x7f, 0xff, 0xff, 0xff, 0, 0, 0, 0], goAway?.Payload);
        host.Gate.SetResult();
        Frame? response;
        do
            response = await client.ReadAsync(Frame.Data);
        while (response is { Stream: 3 });
        Assert.Equal(1, response?.Stream);
    }

    [Fact]
    public async Task A_drained_HTTP_1_connection_finishes_its_request_and_closes()
    {
        await using EchoHost host = await EchoHost.StartAsync(s_options);
        using var client = new HttpClient();
        using var body = new StringContent(new string('b', 1 << 20));

        using HttpResponseMessage response = await client.PostAsync(host.Url + "/drain", body);

        Assert.True(response.Headers.ConnectionClose);
        Assert.Equal(1 << 20, (await response.Content.ReadAsStringAsync()).Count(static letter => letter == 'b'));
    }

    // Go clients of etcd would retry a write that ends with Canceled, although it may have been applied.
    [Fact]
    public async Task A_call_that_outlasts_the_grace_period_gets_no_status()
    {
        await using EchoHost host = await EchoHost.StartAsync(
            new GrpcServerOptions { ShutdownGrace = TimeSpan.FromMilliseconds(100) });
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        await client.SendAsync(Call(EchoHost.Wait, 1, ""));
        await Eventually.TrueAsync(() => host.OpenWaits == 1, "the call waits");
        await host.Host.StopAsync().WaitAsync(TimeSpan.FromMinutes(1));
        Assert.Null(await client.ReadAsync(Frame.Headers, Frame.Reset));
    }

    /// <summary>A call with a deadline, like most calls of real clients.</summary>
    private static Frame[] Call(string path, int stream, string key, bool isComplete = true)
    {
        byte[] headers =
        [
            .. RawHttp2.HeaderBlock(path, "localhost", huffman: false),
            0x00, .. RawHttp2.PlainString("grpc-timeout"), .. RawHttp2.PlainString("1H"),
        ];
        byte[] body = GrpcClient.Frame(new RangeRequest { Key = ByteString.CopyFromUtf8(key) }.ToByteArray());
        var begin = new Frame(Frame.Headers, Frame.EndHeaders, stream, headers);
        return isComplete ? [begin, new Frame(Frame.Data, Frame.EndStream, stream, body)] : [begin];
    }

    private static async Task<string> ReadTrailersAsync(RawHttp2 client, int stream)
    {
        while (true)
        {
            Frame? frame = await client.ReadAsync(Frame.Headers);
            Assert.NotNull(frame);
            if (frame.Stream == stream && (frame.Flags & Frame.EndStream) != 0)
                return Encoding.Latin1.GetString(frame.Payload);
        }
    }
}
