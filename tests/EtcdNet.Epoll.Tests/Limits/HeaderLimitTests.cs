using System.Buffers;
using System.IO.Pipelines;
using EtcdNet.Epoll.Protocol;
using static EtcdNet.Epoll.Tests.TestApplication;
using static EtcdNet.Epoll.Tests.Wire;

namespace EtcdNet.Epoll.Tests.Limits;

/// <summary>The limits on the size of request headers, and on the time that they take.</summary>
public sealed class HeaderLimitTests
{
    private static readonly byte[] s_largeCookie = Field("cookie", new string('c', 4000), index: true);

    [Fact]
    public async Task Large_headers_share_a_budget_that_small_requests_do_not_need()
    {
        await using var server = new TestServer();
        using TestClient client = await server.ConnectAsync();
        await client.ExchangeAsync(Headers(1, [.. Post(Early), .. s_largeCookie], end: true));
        // 60 references are 237 KiB, so 17 such requests fit.
        byte[] large = [.. Post(Wait), .. Enumerable.Repeat(NewestEntry, 60)];
        await client.ExchangeAsync(Enumerable.Range(1, 20).Select(i => Headers((2 * i) + 1, large)));
        Assert.Equal([37, 39, 41], client.Rejections.Select(static reset => reset.Stream));
        Assert.All(client.Rejections, static reset => Assert.Equal(Http2Error.EnhanceYourCalm, reset.Code));
        Assert.Null(await client.ExchangeAsync(Request(43), Cancel(3)));
        await client.ReadResponseAsync(43);

        // The budget is released just after the handler of the cancelled stream has ended.
        int stream = 45;
        while (await client.ExchangeAsync(Headers(stream, large)) is not null)
            Assert.InRange(stream += 2, 0, 100_000);
    }

    [Theory]
    [InlineData(1001, 0)]
    [InlineData(70, 4000)]
    public async Task A_request_with_too_many_or_too_large_fields_is_reset(int count, int size)
    {
        await using var server = new TestServer();
        using TestClient client = await server.ConnectAsync();
        byte[] field = Field("x", new string('v', size), index: true);
        Frame request = Headers(1, [.. Post(Echo), .. field, .. Enumerable.Repeat(NewestEntry, count)]);
        Assert.Equal(new Rejection(1, Http2Error.EnhanceYourCalm), await client.ExchangeAsync(request));
    }

    [Theory]
    [InlineData("cookie")]
    [InlineData("x")]
    public void Repeated_fields_are_not_copied(string name)
    {
        const int Count = 60, Size = 4000;
        var request = new Http2Request(new RequestBody(MemoryPool<byte>.Shared, PipeScheduler.Inline, static _ => { }));
        byte[] field = Field(name, new string('v', Size), index: true);
        byte[] block = [.. Post(Echo), .. field, .. Enumerable.Repeat(NewestEntry, Count)];
        long before = GC.GetAllocatedBytesForCurrentThread();
        request.Begin(block, new HeaderDecoder(), hasBody: false);
        request.CombineRepeatedFields();
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, Count * Size / 4);
        Assert.InRange(request.Headers[name].ToString().Length, Count * Size, 2 * Count * Size);
    }

    [Fact]
    public async Task A_stream_that_has_ended_keeps_no_large_headers()
    {
        await using var server = new TestServer();
        using TestClient client = await server.ConnectAsync();
        await client.ExchangeAsync(Request(1, Early, $"x-track={new string('v', 10_000)}"));
        await client.ReadResponseAsync(1);
        WeakReference value = Assert.Single(server.Application.Tracked);
        await Eventually.TrueAsync(IsCollected, "the header value is collected");

        bool IsCollected()
        {
            GC.Collect();
            return !value.IsAlive;
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_unfinished_header_block_times_out(bool isFrameTruncated)
    {
        await using var server = new TestServer();
        using TestClient client = await server.ConnectAsync();
        await client.ExchangeAsync();
        byte[] start = isFrameTruncated ? Request(1).Encode()[..^5] : (Request(1) with { Flags = 0 }).Encode();
        await SendAndWaitAsync(client, start);
        server.Advance(HeaderBlockBuffer.Timeout);
        await client.ReadUntilAsync(static () => false);
        Assert.Equal([new Rejection(0, Http2Error.EnhanceYourCalm)], client.Rejections);
    }

    [Fact]
    public async Task Each_header_block_has_its_own_timeout()
    {
        await using var server = new TestServer();
        using TestClient client = await server.ConnectAsync();
        await client.ExchangeAsync();
        byte[] finish = [];
        for (int stream = 1; stream < 7; stream += 2)
        {
            await SendAndWaitAsync(client, (Request(stream, Wait) with { Flags = 0 }).Encode(), finish);
            server.Advance(HeaderBlockBuffer.Timeout - TimeSpan.FromSeconds(1));
            finish = new Frame(Frame.Continuation, Frame.EndHeaders, stream, []).Encode();
        }
        await client.Raw.SendAsync(finish);
        await client.ExchangeAsync();
        server.Advance(2 * HeaderBlockBuffer.Timeout);
        Assert.Null(await client.ExchangeAsync());
        Assert.False(client.IsClosed);
    }

    /// <summary>No frame may follow an unfinished block, so the acknowledged frame precedes it in one write.</summary>
    private static async Task SendAndWaitAsync(TestClient client, byte[] unfinished, byte[]? before = null)
    {
        await client.Raw.SendAsync(before ?? [], Setting(3, 1).Encode(), unfinished);
        Assert.NotNull(await client.Raw.ReadAsync(Frame.Settings));
    }
}
