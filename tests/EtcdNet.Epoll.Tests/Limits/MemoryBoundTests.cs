using EtcdNet.Epoll.Protocol;
using Xunit.Abstractions;
using static EtcdNet.Epoll.Tests.TestApplication;
using static EtcdNet.Epoll.Tests.Wire;

namespace EtcdNet.Epoll.Tests.Limits;

/// <summary>Checks the memory bound in docs/internals/transport.md.</summary>
[Collection(nameof(RunsAlone))]
public sealed class MemoryBoundTests(ITestOutputHelper output)
{
    private const long FixedBytes = 96 << 20;
    private const long BytesPerStream = 32 << 10;

    [Fact]
    public async Task A_stream_with_the_most_costly_headers_stays_within_its_part()
    {
        const int Streams = 1000;
        await using var server = new TestServer(Streams);
        using TestClient client = await server.ConnectAsync();
        // Nearly 4 KiB as HPACK counts it, in as many objects as possible.
        string[] fields = [.. Enumerable.Range(0, 105).Select(static i => $"{i}={i:x2}")];
        long before = GC.GetTotalMemory(forceFullCollection: true);
        Assert.Null(await client.ExchangeAsync(Ids(0, Streams).SelectMany(id =>
            (Frame[])[Open(id, Wait, fields), Data(id, 1)])));
        await Eventually.TrueAsync(() => server.Application.Running == Streams, "all handlers start");
        AssertGrowth(before, Streams * BytesPerStream);
    }

    [Fact]
    public async Task A_connection_that_fills_its_window_and_header_budget_stays_within_the_bound()
    {
        const int FullStreams = Http2Connection.WindowBytes / Http2Connection.StreamWindowBytes;
        await using var server = new TestServer(maxStreams: 200);
        using TestClient client = await server.ConnectAsync();
        long before = GC.GetTotalMemory(forceFullCollection: true);
        byte[] cookie = Field("cookie", new string('c', 4000), index: true);
        byte[] large = [.. Post(Wait), .. cookie, .. Enumerable.Repeat(NewestEntry, 60)];
        await client.ExchangeAsync(Ids(0, 100).Select(id => Headers(id, large)));
        foreach (int id in Ids(100, FullStreams))
            Assert.Null(await client.ExchangeAsync([Open(id, Wait), .. Fill(id, Http2Connection.StreamWindowBytes)]));
        AssertGrowth(before, FixedBytes + (200 * BytesPerStream));

        Rejection? excess = await client.ExchangeAsync([Open(1001, Wait), .. Fill(1001, 272 << 10)]);
        Assert.Equal(new Rejection(0, Http2Error.FlowControl), excess);
    }

    [Fact]
    public async Task Responses_that_are_not_read_stop_new_requests()
    {
        // Their headers would take 800 MB.
        const int Requests = 100_000;
        await using var server = new TestServer(maxStreams: 1_000_000);
        using TestClient client = await server.ConnectAsync();
        byte[] block = Post(LargeHeader);
        Frame[] requests = [.. Ids(0, Requests).Select(id => Headers(id, block, end: true))];
        long before = GC.GetTotalMemory(forceFullCollection: true);
        _ = client.Raw.SendAsync(requests).ContinueWith(static sent => sent.Exception, TaskScheduler.Default);
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(250));
        int started = 0;
        while (await timer.WaitForNextTickAsync() && (started == 0 || started != server.Application.Started))
            started = server.Application.Started;
        Assert.InRange(started, 1, Requests / 10);
        AssertGrowth(before, FixedBytes);
        await client.ReadResponseAsync((2 * started) + 1);
    }

    private static IEnumerable<int> Ids(int first, int count) =>
        Enumerable.Range(first, count).Select(static i => (2 * i) + 1);

    private void AssertGrowth(long before, long limit)
    {
        long growth = GC.GetTotalMemory(forceFullCollection: true) - before;
        output.WriteLine($"the heap grew by {growth >> 10} KiB of {limit >> 10} KiB");
        Assert.True(growth <= limit, $"the heap grew by {growth} bytes, more than {limit}");
    }
}
