using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Epoll.Tests.Protocol;

/// <summary>The ping with which grpc-go estimates the bandwidth-delay product.</summary>
public sealed class ProbeTests
{
    private static readonly Frame Probe = new(Frame.Ping, 0, 0, [2, 4, 16, 16, 9, 14, 7, 7]);
    private static readonly Frame Keepalive = new(Frame.Ping, 0, 0, new byte[8]);

    // Acknowledged as soon as it is read.
    private static readonly Frame Settings = new(Frame.Settings, 0, 0, []);

    [Fact]
    public async Task Its_acknowledgement_leaves_with_the_answer_to_the_request_that_it_came_with()
    {
        await using EchoHost host = await EchoHost.StartAsync();
        using RawHttp2 client = await ConnectAsync(host);
        await client.SendAsync([Probe, .. Call(EchoHost.Range, 1)]);
        await AssertAcknowledgedAsync(client, Probe);
        Assert.Equal(1, (await client.ReadRangeAsync(1)).Header.Revision);
    }

    /// <summary>The server's heartbeat, once a second, may come between; hence several tries.</summary>
    [Fact]
    public async Task It_waits_for_an_answer_but_not_for_ever()
    {
        await using EchoHost host = await EchoHost.StartAsync();
        bool hasWaited = false;
        for (int tries = 0; tries < 20 && !hasWaited; tries++)
            hasWaited = await IsOvertakenAsync(host, answerBytes: 0);
        Assert.True(hasWaited);
    }

    [Fact]
    public async Task After_an_answer_that_is_worth_measuring_it_does_not_wait()
    {
        await using EchoHost host = await EchoHost.StartAsync();
        Assert.False(await IsOvertakenAsync(host, answerBytes: 20_000));
    }

    [Fact]
    public async Task Without_a_request_it_does_not_wait()
    {
        await using EchoHost host = await EchoHost.StartAsync();
        using RawHttp2 client = await ConnectAsync(host);
        // The first acknowledgement shows that the probe has been read.
        await client.SendAsync(Probe, Settings);
        Frame first = (await client.ReadAsync(Frame.Ping, Frame.Settings))!;
        await client.SendAsync(Settings);
        Frame second = (await client.ReadAsync(Frame.Ping, Frame.Settings))!;
        Assert.Contains(Frame.Ping, (byte[])[first.Type, second.Type]);
    }

    [Fact]
    public async Task Each_ping_is_acknowledged_once_and_in_order()
    {
        await using EchoHost host = await EchoHost.StartAsync(new GrpcServerOptions { KeepaliveMinTime = TimeSpan.Zero, KeepalivePermitWithoutStream = true });
        using RawHttp2 client = await ConnectAsync(host);
        Frame[] pings = [Probe, Probe, Probe, Keepalive, Probe, Keepalive];
        await client.SendAsync([.. Call(EchoHost.Wait, 1), .. pings]);
        foreach (Frame ping in pings)
            await AssertAcknowledgedAsync(client, ping);
        host.Gate.SetResult();
        Assert.Equal(Frame.Headers, (await client.ReadAsync(Frame.Ping, Frame.Headers))!.Type);
    }

    /// <summary>
    /// Sends a probe and a request that gets no response. Returns whether a later frame is acknowledged before the
    /// probe.
    /// </summary>
    private static async Task<bool> IsOvertakenAsync(EchoHost host, int answerBytes)
    {
        using RawHttp2 client = await ConnectAsync(host);
        var put = new PutRequest { Key = ByteString.CopyFromUtf8("a"), Value = ByteString.CopyFrom(new byte[answerBytes / 2]) };
        await client.SendAsync(Call(EchoHost.Put, 1, GrpcClient.Frame(put.ToByteArray())));
        await client.ReadRangeAsync(1);
        foreach (int stream in (int[])[3, 5])
        {
            await client.SendAsync(Call(EchoHost.Range, stream));
            await client.ReadRangeAsync(stream);
        }

        int waits = host.OpenWaits;
        await client.SendAsync([Probe, .. Call(EchoHost.Wait, 7)]);
        await Eventually.TrueAsync(() => host.OpenWaits > waits, "the request has been read");
        await client.SendAsync(Settings);
        bool isOvertaken = (await client.ReadAsync(Frame.Ping, Frame.Settings))!.Type == Frame.Settings;
        if (isOvertaken)
            await AssertAcknowledgedAsync(client, Probe);
        client.Dispose();
        await Eventually.TrueAsync(() => host.OpenWaits == waits, "the request ends with its connection");
        return isOvertaken;
    }

    private static async Task<RawHttp2> ConnectAsync(EchoHost host)
    {
        RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        while ((await client.ReadAsync(Frame.Settings))!.Flags != Frame.Ack)
        {
        }
        return client;
    }

    private static Frame[] Call(string path, int stream, byte[]? body = null) =>
    [
        new(Frame.Headers, Frame.EndHeaders, stream, RawHttp2.HeaderBlock(path, "localhost", huffman: false, representation: 0x01)),
        new(Frame.Data, Frame.EndStream, stream, body ?? RawHttp2.RangeBody("a")),
    ];

    private static async Task AssertAcknowledgedAsync(RawHttp2 client, Frame ping)
    {
        Frame frame = (await client.ReadAsync(Frame.Ping, Frame.Headers, Frame.GoAway))!;
        Assert.Equal((Frame.Ping, Frame.Ack), (frame.Type, frame.Flags));
        Assert.Equal(ping.Payload, frame.Payload);
    }
}
