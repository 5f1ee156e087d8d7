using static EtcdNet.Transport.Tests.Connections.WatchedConnection;

namespace EtcdNet.Transport.Tests.Connections;

/// <summary>Tests clients that send GOAWAY and leave their socket open.</summary>
public sealed class ClientGoAwayTests
{
    private static readonly Frame s_goAway = new(Frame.GoAway, 0, 0, new byte[8]);

    [Fact]
    public async Task An_idle_connection_closes()
    {
        await using EchoHost host = await EchoHost.StartAsync();
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);

        await client.SendAsync(s_goAway);

        Assert.Null(await client.ReadAsync(Frame.Data));
    }

    [Fact]
    public async Task A_connection_closes_after_its_open_calls_have_finished()
    {
        await using EchoHost host = await EchoHost.StartAsync();
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        await client.SendAsync(Open(1, EchoHost.Wait), Body(1), s_goAway, new Frame(Frame.Ping, 0, 0, new byte[8]));
        Assert.NotNull(await client.ReadAsync(Frame.Ping));

        host.Gate.SetResult();

        Assert.Equal(7, (await client.ReadRangeAsync(1)).Count);
        Assert.Null(await client.ReadAsync(Frame.Data));
    }
}
