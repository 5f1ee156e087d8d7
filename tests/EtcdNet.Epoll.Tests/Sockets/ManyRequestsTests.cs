namespace EtcdNet.Epoll.Tests.Sockets;

/// <summary>
/// Tests a single read that contains more requests than the server accepts before it applies backpressure.
/// </summary>
public sealed class ManyRequestsTests
{
    private const int Count = 1200;

    // TCP may deliver the first 32 KiB alone. With over 1,000 requests queued, the server then rightly stops reading.
    private const int ReadMin = 999;

    [Fact]
    public async Task One_that_keeps_its_thread_keeps_none_of_them()
    {
        await using EchoHost host = await EchoHost.StartAsync();
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        // The first request adds its headers to the dynamic table.
        byte[] first =
        [
            0x83, 0x86, .. Known(0x44, EchoHost.Range), .. Known(0x41, "localhost"), .. Known(0x5f, "application/grpc"), 0x40, .. RawHttp2.PlainString("te"),
            .. RawHttp2.PlainString("trailers"),
        ];
        await client.SendAsync(Call(1, first));
        await client.ReadRangeAsync(1);

        byte[] range = [0x83, 0x86, 0xc1, 0xc0, 0xbf, 0xbe];
        byte[] block = [0x83, 0x86, 0x04, .. RawHttp2.PlainString(EchoHost.Block), 0xc0, 0xbf, 0xbe];
        await client.SendAsync([.. Call(3, block), .. Enumerable.Range(2, Count).SelectMany(i => Call((2 * i) + 1, range))]);
        HashSet<int> answered = [];
        await ReadResponsesAsync(client, answered, ReadMin);
        Assert.DoesNotContain(3, answered);
        await Eventually.TrueAsync(() => host.OpenWaits == 1, "the request that keeps a thread");

        host.Gate.SetResult();
        await ReadResponsesAsync(client, answered, Count + 1);
        Assert.Equal(Enumerable.Range(1, Count + 1).Select(static i => (2 * i) + 1), answered.Order());
    }

    /// <summary>Adds each stream whose response ends to <paramref name="answered"/>, until it has that many.</summary>
    private static async Task ReadResponsesAsync(RawHttp2 client, HashSet<int> answered, int count)
    {
        while (answered.Count < count)
        {
            Frame? frame = await client.ReadAsync(Frame.Headers, Frame.Reset, Frame.GoAway);
            Assert.NotNull(frame);
            Assert.Equal(Frame.Headers, frame.Type);
            if ((frame.Flags & Frame.EndStream) != 0)
                Assert.True(answered.Add(frame.Stream), $"stream {frame.Stream} ended twice");
        }
    }

    private static byte[] Known(byte name, string value) => [name, .. RawHttp2.PlainString(value)];

    private static Frame[] Call(int stream, byte[] headers) =>
        [new Frame(Frame.Headers, Frame.EndHeaders, stream, headers), new Frame(Frame.Data, Frame.EndStream, stream, RawHttp2.RangeBody("a"))];
}
