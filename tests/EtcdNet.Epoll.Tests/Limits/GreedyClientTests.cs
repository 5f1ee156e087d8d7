using System.Buffers.Binary;

namespace EtcdNet.Epoll.Tests.Limits;

/// <summary>
/// Checks that clients that request much and read little are throttled or disconnected, at a cost proportional to what
/// they send.
/// </summary>
public sealed class GreedyClientTests
{
    private static Frame Call(int stream, string path, byte flags = Frame.EndHeaders | Frame.EndStream) =>
        new(Frame.Headers, flags, stream, RawHttp2.HeaderBlock(path, "localhost", huffman: false, representation: 0x01));

    /// <summary>Response headers are not flow-controlled, so unread headers use server memory.</summary>
    [Fact]
    public async Task WhoReadsNoAnswersIsNotReadFrom()
    {
        await using EchoHost host = await EchoHost.StartAsync();
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        // Each byte of the path is percent-encoded as three bytes in the response.
        string path = "/no/" + new string('%', 120);
        int sent = 0;
        Task sending = SendAsync();
        // The socket buffers on each side hold several megabytes.
        Assert.NotSame(sending, await Task.WhenAny(sending, WhenStuckAsync()));
        // The server resumes reading when the client reads.
        int stuckAt = Volatile.Read(ref sent);
        while (Volatile.Read(ref sent) == stuckAt)
            Assert.NotNull(await client.ReadAsync(Frame.Headers));

        async Task SendAsync()
        {
            for (int stream = 1; stream < 4_000_000; stream += 2000)
            {
                await client.SendAsync([.. Enumerable.Range(0, 1000).Select(i => Call(stream + (2 * i), path))]);
                Volatile.Write(ref sent, sent + 1000);
            }
        }

        async Task WhenStuckAsync()
        {
            int seen = -1;
            using var second = new PeriodicTimer(TimeSpan.FromSeconds(1));
            while (seen != Volatile.Read(ref sent) && await second.WaitForNextTickAsync())
                seen = Volatile.Read(ref sent);
        }
    }

    /// <summary>The first frame must be SETTINGS (RFC 9113, section 3.4) with valid values (section 6.5.2).</summary>
    [Theory]
    [InlineData(1, "")]
    [InlineData(1, "0002 00000002")]
    [InlineData(1, "0005 00003fff")]
    [InlineData(1, "0005 01000000")]
    [InlineData(3, "0004 80000000")]
    public async Task WhoBeginsWronglyIsToldSo(int code, string settings)
    {
        await using EchoHost host = await EchoHost.StartAsync();
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port, preface: false);
        byte[] payload = Convert.FromHexString(settings.Replace(" ", "", StringComparison.Ordinal));
        await client.SendAsync("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8.ToArray(), new Frame(payload.Length == 0 ? Frame.Ping : Frame.Settings, 0, 0, payload.Length == 0 ? new byte[8] : payload).Encode());
        Assert.Equal(Frame.Settings, (await client.ReadAsync())?.Type);
        Frame? away = await client.ReadAsync(Frame.GoAway);
        Assert.Equal(code, BinaryPrimitives.ReadInt32BigEndian(away!.Payload.AsSpan(4)));
        Assert.Null(await client.ReadAsync());
    }

    /// <summary>The window that overflows for one stream also releases the response of another.</summary>
    [Fact]
    public async Task AConnectionEndsAfterAWindowThatIsTooLarge()
    {
        await using EchoHost host = await EchoHost.StartAsync();
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        await client.SendAsync(new Frame(Frame.Settings, 0, 0, [0, 4, 0, 0, 0, 0]));
        byte[] body = RawHttp2.RangeBody("a");
        await client.SendAsync(
            Call(1, EchoHost.Range, Frame.EndHeaders), new Frame(Frame.Data, Frame.EndStream, 1, body),
            Call(3, EchoHost.Wait, Frame.EndHeaders), new Frame(Frame.Data, Frame.EndStream, 3, body));
        Assert.Equal(1, (await client.ReadAsync(Frame.Headers))?.Stream);
        await client.SendAsync(new Frame(Frame.WindowUpdate, 0, 3, [0, 0, 0, 1]), new Frame(Frame.Settings, 0, 0, [0, 4, 0x7f, 0xff, 0xff, 0xff]));
        Assert.Equal((byte)3, (await client.ReadAsync(Frame.GoAway))!.Payload[7]);
        while (await client.ReadAsync() is not null)
        {
        }
    }
}
