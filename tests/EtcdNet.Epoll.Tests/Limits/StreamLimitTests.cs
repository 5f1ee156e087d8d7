using EtcdNet.Epoll.Protocol;
using static EtcdNet.Epoll.Tests.TestApplication;
using static EtcdNet.Epoll.Tests.Wire;

namespace EtcdNet.Epoll.Tests.Limits;

/// <summary>SETTINGS_MAX_CONCURRENT_STREAMS counts streams. Handlers have a separate, higher limit.</summary>
public sealed class StreamLimitTests
{
    [Fact]
    public async Task A_stream_over_the_limit_is_refused_and_its_frames_are_ignored()
    {
        await using var server = new TestServer(maxStreams: 2);
        using TestClient client = await server.ConnectAsync();
        await client.ExchangeAsync(Open(1, Wait), Request(3, Wait), Open(5), Data(5, 1, end: true));
        Assert.Equal([new Rejection(5, Http2Error.RefusedStream)], client.Rejections);
    }

    [Theory]
    [InlineData(Linger)]
    [InlineData(Stubborn)]
    public async Task A_closed_stream_does_not_count_while_its_handler_runs(string path)
    {
        await using var server = new TestServer(maxStreams: 1);
        using TestClient client = await server.ConnectAsync();
        await client.ExchangeAsync(Request(1, path));
        if (path == Linger)
            await client.ReadResponseAsync(1);
        else
            await client.ExchangeAsync(Cancel(1));
        Assert.Null(await client.ExchangeAsync(Request(3)));
        await client.ReadResponseAsync(3);
    }

    [Fact]
    public async Task Rapid_resets_within_one_read_refuse_nothing()
    {
        await using var server = new TestServer(maxStreams: 1);
        using TestClient client = await server.ConnectAsync();
        IEnumerable<Frame> resets =
            Enumerable.Range(0, 5000).SelectMany(static i => (Frame[])[Open((2 * i) + 1, Wait), Cancel((2 * i) + 1)]);
        Assert.Null(await client.ExchangeAsync([.. resets, Request(10_001)]));
        await client.ReadResponseAsync(10_001);
    }

    [Fact]
    public async Task New_streams_wait_while_too_many_handlers_outlive_theirs()
    {
        const int Handlers = 1 + StreamTable.ExtraHandlers;
        await using var server = new TestServer(maxStreams: 1);
        using TestClient client = await server.ConnectAsync();
        for (int i = 0; i < Handlers; i++)
        {
            await client.ExchangeAsync(Request((2 * i) + 1, Stubborn));
            await Eventually.TrueAsync(() => server.Application.Running == i + 1, "the handler starts");
            await client.ExchangeAsync(Cancel((2 * i) + 1));
        }
        // The acknowledgement shows that the server has come as far as the request.
        await client.Raw.SendAsync(Setting(3, 1), Request(1001, Early));
        await client.Raw.ReadAsync(Frame.Settings);
        // The wait is the server's, so it must not count as a slow header block.
        server.Advance(2 * HeaderBlockBuffer.Timeout);
        Assert.Equal(Handlers, server.Application.Started);
        server.Application.Gate.SetResult();
        await client.ReadResponseAsync(1001);
        Assert.Empty(client.Rejections);
    }
}
