using System.Buffers.Binary;

namespace EtcdNet.Transport.Tests.Connections;

/// <summary>Tests flow control when a client fills its window or reads no responses.</summary>
public sealed class FlowControlTests
{
    private const int FrameBytes = 16 * 1024;

    /// <summary>
    /// Rejecting a message in flight must not close the connection, which carries the client's other calls.
    /// </summary>
    [Fact]
    public async Task A_connection_outlives_a_message_that_is_too_large()
    {
        using var gate = new Gate();
        await using EchoHost host = await EchoHost.StartAsync(new GrpcServerOptions { Observer = gate });
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        byte[] settings = (await client.ReadAsync(Frame.Settings))!.Payload;
        int window = BinaryPrimitives.ReadInt32BigEndian(settings.Chunk(6).Single(static one => one[1] == 4).AsSpan(2));
        // Open another stream first, because a connection's only call would run before the next frame is read.
        await client.SendAsync(new Frame(Frame.Headers, Frame.EndHeaders, 1, RawHttp2.HeaderBlock(EchoHost.Watch, "localhost", huffman: false)));
        Assert.Equal(1, (await client.ReadAsync(Frame.Headers))?.Stream);
        byte[] first = new byte[FrameBytes];
        BinaryPrimitives.WriteInt32BigEndian(first.AsSpan(1), 1 << 30);
        await client.SendAsync(new Frame(Frame.Headers, Frame.EndHeaders, 3, RawHttp2.HeaderBlock(EchoHost.Range, "localhost", huffman: false)));
        await client.SendAsync([new Frame(Frame.Data, 0, 3, first),
            .. Enumerable.Repeat(new Frame(Frame.Data, 0, 3, new byte[FrameBytes]), (window / FrameBytes) - 1)]);
        // Frames are processed in order, so the ping acts as a barrier.
        await PingAsync(client);
        gate.Open();
        Frame? answer = await client.ReadAsync(Frame.Headers, Frame.GoAway);
        Assert.Equal((Frame.Headers, 3), (answer?.Type, answer?.Stream));
        await client.SendAsync(new Frame(Frame.Data, 0, 3, new byte[FrameBytes]));
        await PingAsync(client);
    }

    /// <summary>
    /// Unread responses are buffered: 64 KiB per stream with few streams, and less per stream with many.
    /// </summary>
    [Theory]
    [InlineData(2, 128 << 10)]
    [InlineData(100, 1 << 20)]
    public async Task Many_streams_of_a_slow_connection_share_the_room(int streams, int bytesMax)
    {
        const int Size = 2000;
        await using EchoHost host = await EchoHost.StartAsync();
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        byte[] block = [.. RawHttp2.HeaderBlock(EchoHost.Snapshot, "localhost", huffman: false), .. Field("count", "1000"), .. Field("size", $"{Size}")];
        for (int i = 0; i < streams; i++)
        {
            await client.SendAsync(
                new Frame(Frame.Headers, Frame.EndHeaders, (2 * i) + 1, block),
                new Frame(Frame.Data, Frame.EndStream, (2 * i) + 1, GrpcClient.Frame([])));
        }
        await Eventually.TrueAsync(() => host.SnapshotsHeldUp == streams, "all handlers wait for the client");
        // The client may also have received up to one connection window.
        Assert.InRange((long)host.SnapshotsWritten * Size, 1, bytesMax + (64 << 10));
    }

    private static byte[] Field(string name, string value) => [0x00, .. RawHttp2.PlainString(name), .. RawHttp2.PlainString(value)];

    private static async Task PingAsync(RawHttp2 client)
    {
        await client.SendAsync(new Frame(Frame.Ping, 0, 0, new byte[8]));
        Frame? answer;
        do
        {
            answer = await client.ReadAsync(Frame.Ping, Frame.GoAway);
            Assert.True(answer is { Type: Frame.Ping }, $"the server closed the connection, code {answer?.Payload[7]}");
        }
        while ((answer!.Flags & Frame.Ack) == 0);
    }

    /// <summary>Blocks a call before its request is read.</summary>
    private sealed class Gate : IGrpcObserver, IDisposable
    {
        private readonly ManualResetEventSlim _open = new();

        public void Open() => _open.Set();

        public void CallStarted(GrpcMethod method) => Assert.True(method.Path != EchoHost.Range || _open.Wait(TimeSpan.FromSeconds(30)));

        public void Dispose() => _open.Dispose();
    }
}
