using EtcdNet.Epoll.Protocol;
using static EtcdNet.Epoll.Tests.TestApplication;
using static EtcdNet.Epoll.Tests.Wire;

namespace EtcdNet.Epoll.Tests.Rfc;

/// <summary>The requirements of RFC 9113 that depend on what the server has sent or seen before.</summary>
public sealed class StreamStateTests
{
    [Fact]
    public async Task A_closed_stream_cannot_be_opened_again()
    {
        await using var server = new TestServer();
        using TestClient client = await server.ConnectAsync();
        await client.ExchangeAsync(Request(1));
        await client.ReadResponseAsync(1);
        Assert.Equal(new Rejection(1, Http2Error.StreamClosed), await client.ExchangeAsync(Data(1, 1)));
        Assert.Equal(new Rejection(0, Http2Error.Protocol), await client.ExchangeAsync(Request(1)));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3 * StreamTable.RememberedMax)]
    public async Task Frames_in_flight_after_an_early_response_are_ignored(int count)
    {
        await using var server = new TestServer(maxStreams: count);
        using TestClient client = await server.ConnectAsync();
        int[] streams = [.. Enumerable.Range(0, count).Select(static i => (2 * i) + 1)];
        await client.ExchangeAsync(streams.SelectMany(static id => (Frame[])[Open(id, Early), Data(id, 1)]));
        await client.ReadUntilAsync(() => client.Rejections.Count == count);
        Assert.All(client.Rejections, static reset => Assert.Equal(Http2Error.None, reset.Code));
        Assert.Null(await client.ExchangeAsync(streams.SelectMany(static stream =>
            (Frame[])[Data(stream, 10), WindowUpdate(stream, 1), Headers(stream, Fields("x=1"), end: true)])));
        Assert.Equal(0, (await client.ExchangeAsync(Request(1)))?.Stream);
    }

    [Fact]
    public async Task A_request_without_data_is_reset_after_its_response_only_if_it_does_not_end()
    {
        await using var server = new TestServer();
        using TestClient client = await server.ConnectAsync();
        await client.ExchangeAsync(Open(1, Early), Open(3, Early), Open(5, Early));
        await Eventually.TrueAsync(() => server.Application is { Started: 3, Running: 0 }, "the handlers end");
        Assert.Empty(client.Rejections);
        await client.ExchangeAsync(Data(1, 1, end: true), Data(3, 1));
        await client.ReadUntilAsync(() => client.Rejections.Count == 1);
        // The stream is removed just after its handler has ended, so one heartbeat may be too early.
        for (int beats = 0; beats < 10_000 && client.Rejections.Count == 1; beats++)
        {
            server.Advance(TimeSpan.FromSeconds(1));
            await client.ExchangeAsync();
        }
        Assert.Equal([new(3, Http2Error.None), new(5, Http2Error.None)], client.Rejections);
    }

    [Fact]
    public async Task A_violation_is_reported_even_if_the_response_was_faster()
    {
        await using var server = new TestServer();
        using TestClient client = await server.ConnectAsync();
        await client.ExchangeAsync(Open(1, Early, "content-length=2"), Data(1, 1), Open(3, Early), Data(3, 1));
        await client.ReadUntilAsync(() => client.Rejections.Count == 2);
        Assert.Equal(new Rejection(1, Http2Error.Protocol), await client.ExchangeAsync(Data(1, 2)));
        Frame overflow = WindowUpdate(3, int.MaxValue);
        Assert.Equal(new Rejection(3, Http2Error.FlowControl), await client.ExchangeAsync(overflow));
    }

    [Theory]
    [InlineData("X", "1", new byte[] { NewestEntry })]
    [InlineData("x", "\n", new byte[] { NewestEntry })]
    [InlineData("X", "1", new byte[] { 0x0f, 62 - 15, 0 })]
    public async Task An_invalid_table_entry_invalidates_each_request_that_uses_it(string name, string text, byte[] use)
    {
        await using var server = new TestServer();
        using TestClient client = await server.ConnectAsync();
        await client.ExchangeAsync(Headers(1, [.. Post(Echo), .. Field(name, text, index: true)]));
        Rejection? rejection = await client.ExchangeAsync(Headers(3, [.. Post(Echo), .. use]));
        Assert.Equal(new Rejection(3, Http2Error.Protocol), rejection);
        Assert.Equal(0, server.Application.Started);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(40)]
    public async Task Repeated_fields_keep_their_order_and_cookies_are_joined(int others)
    {
        await using var server = new TestServer();
        using TestClient client = await server.ConnectAsync();
        string[] fields =
        [
            "cookie=a=1", .. Enumerable.Range(0, others).Select(static i => $"x-{i}=1"),
            "x-test=1", "host=other", "cookie=b=2", "x-test=2", "cookie=c=3",
        ];
        await client.ExchangeAsync(Request(1, Echo, fields));
        Assert.Equal(
            "POST /echo host=localhost cookie=a=1; b=2; c=3 x-test=1,2 body=0/0",
            (await client.ReadResponseAsync(1)).Body);
    }

    [Fact]
    public async Task Responses_have_lowercase_names_and_no_connection_specific_fields()
    {
        await using var server = new TestServer();
        using TestClient client = await server.ConnectAsync();
        await client.ExchangeAsync(Request(1, Http1Headers));
        Assert.Equal([":status=200", "x-kept=yes"], (await client.ReadResponseAsync(1)).Fields);
    }

    [Fact]
    public async Task A_negative_send_window_holds_the_response_back()
    {
        await using var server = new TestServer();
        using TestClient client = await server.ConnectAsync();
        Response response = client.ResponseOf(1);
        await client.ExchangeAsync(Setting(4, 3), Request(1));
        await client.ReadUntilAsync(() => response.Body.Length >= 3);
        await client.ExchangeAsync(Setting(4, 1), WindowUpdate(1, 2));
        Assert.Equal("POS", response.Body);
        await client.ExchangeAsync(WindowUpdate(1, 1));
        Assert.Equal("POST", response.Body);
    }
}
