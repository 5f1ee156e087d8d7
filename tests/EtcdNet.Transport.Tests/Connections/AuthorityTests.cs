using System.Net;
using Microsoft.AspNetCore.Server.Kestrel.Https;

namespace EtcdNet.Transport.Tests.Connections;

/// <summary>
/// Tests URLs and paths in :authority, which old clients send, with header blocks split at any point.
/// </summary>
public sealed class AuthorityTests
{
    private const string Url = "http://127.0.0.1:2379";

    private static byte[] Data(int stream) =>
        new Frame(Frame.Data, Frame.EndStream, stream, RawHttp2.RangeBody("a")).Encode();

    private static byte[] Headers(byte[] block, int stream = 1) => new Frame(Frame.Headers, Frame.EndHeaders, stream, block).Encode();

    [Theory]
    [InlineData(Url, true, 0x41)]
    [InlineData(Url, false, 0x41)]
    [InlineData(Url, true, 0x01)]
    [InlineData(Url, true, 0x11)]
    [InlineData("/var/run/etcd.sock", true, 0x41)]
    [InlineData("%2Fvar%2Frun%2Fetcd.sock", true, 0x41)]
    [InlineData("unix:/a=b", true, 0x41)]
    [InlineData("#initially=[https://127.0.0.1:2379;https://[::1]:2379]", true, 0x41)]
    [InlineData("h\u00f6st:2379", true, 0x41)]
    [InlineData("etcd_1:2379", true, 0x41)]
    [InlineData("user@host:1", true, 0x41)]
    [InlineData("a:b:c", false, 0x41)]
    [InlineData("[::1]:2379", true, 0x41)]
    [InlineData("localhost:2379", true, 0x41)]
    [InlineData("", false, 0x41)]
    public async Task Any_authority_is_served(string authority, bool huffman, byte representation)
    {
        await using var host = await EchoHost.StartAsync();
        using var client = await RawHttp2.ConnectAsync(host.Port);
        byte[] block = RawHttp2.HeaderBlock(EchoHost.Range, authority, huffman, representation);
        await client.SendAsync(Headers(block), Data(1));
        Assert.Equal(1, (await client.ReadRangeAsync(1)).Header.Revision);
        if (representation == 0x41)
        {
            // The literal was added to the dynamic table, so index 62 must now refer to it.
            byte[] again = [0x83, 0x86, 0x04, .. RawHttp2.PlainString(EchoHost.Range), 0xbe, 0x0f, 0x10, .. RawHttp2.PlainString("application/grpc")];
            await client.SendAsync(Headers(again, 3), Data(3));
            Assert.Equal(1, (await client.ReadRangeAsync(3)).Header.Revision);
        }
    }

    /// <summary>This is how Python and C++ clients name a unix socket.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_authority_with_a_literal_name_is_served(bool huffman)
    {
        await using var host = await EchoHost.StartAsync();
        using var client = await RawHttp2.ConnectAsync(host.Port);
        byte[] block =
        [
            0x83, 0x86, 0x04, .. RawHttp2.PlainString(EchoHost.Range),
            0x40, .. huffman ? RawHttp2.HuffmanString(":authority") : RawHttp2.PlainString(":authority"),
            .. RawHttp2.PlainString("run%2Fetcd.sock"), 0x0f, 0x10, .. RawHttp2.PlainString("application/grpc"),
        ];
        await client.SendAsync(Headers(block), Data(1));
        Assert.Equal(1, (await client.ReadRangeAsync(1)).Header.Revision);
    }

    [Fact]
    public async Task Padding_and_priority_are_stepped_over()
    {
        await using var host = await EchoHost.StartAsync();
        using var client = await RawHttp2.ConnectAsync(host.Port);
        byte[] block = RawHttp2.HeaderBlock(EchoHost.Range, Url, huffman: true);
        byte[] payload = [7, 0, 0, 0, 0, 16, .. block, 0, 0, 0, 0, 0, 0, 0];
        await client.SendAsync(
            new Frame(Frame.Headers, Frame.EndHeaders | Frame.Padded | Frame.Priority, 1, payload).Encode(), Data(1));
        Assert.Equal(1, (await client.ReadRangeAsync(1)).Header.Revision);
    }

    [Fact]
    public async Task A_literal_cut_at_any_byte_by_continuation_is_read()
    {
        await using var host = await EchoHost.StartAsync();
        using var client = await RawHttp2.ConnectAsync(host.Port);
        byte[] block = RawHttp2.HeaderBlock(EchoHost.Range, Url, huffman: true, representation: 0x01);
        int stream = 1;
        for (int cut = 0; cut <= block.Length; cut++, stream += 2)
        {
            await client.SendAsync(
                new Frame(Frame.Headers, 0, stream, block[..cut]).Encode(),
                new Frame(Frame.Continuation, 0, stream, block[cut..]).Encode(),
                new Frame(Frame.Continuation, Frame.EndHeaders, stream, []).Encode(),
                Data(stream));
            Assert.Equal(1, (await client.ReadRangeAsync(stream)).Header.Revision);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Bytes_that_come_one_by_one_are_read(bool tls)
    {
        await using var host = await EchoHost.StartAsync(null, Endpoint(tls));
        using var client = await RawHttp2.ConnectAsync(host.Port, tls, preface: false);
        byte[] block = RawHttp2.HeaderBlock(EchoHost.Range, Url, huffman: true);
        byte[] all =
        [
            .. RawHttp2.Preface,
            .. new Frame(Frame.Headers, 0, 1, block[..20]).Encode(),
            .. new Frame(Frame.Continuation, Frame.EndHeaders, 1, block[20..]).Encode(),
            .. Data(1),
        ];
        foreach (byte b in all)
            await client.SendAsync([b]);
        Assert.Equal(1, (await client.ReadRangeAsync(1)).Header.Revision);
    }

    [Fact]
    public async Task Many_requests_in_one_write_over_tls_are_read()
    {
        await using var host = await EchoHost.StartAsync(null, Endpoint(tls: true));
        using var client = await RawHttp2.ConnectAsync(host.Port, tls: true);
        byte[] block = RawHttp2.HeaderBlock(EchoHost.Range, Url, huffman: true, representation: 0x01);
        // Several kilobytes: header blocks straddle the pipe's memory segments.
        await client.SendAsync(Enumerable.Range(0, 100).SelectMany(i => Headers(block, (i * 2) + 1).Concat(Data((i * 2) + 1))).ToArray());
        int ended = 0;
        while (ended < 100)
        {
            var frame = await client.ReadAsync(Frame.Headers, Frame.Reset, Frame.GoAway);
            Assert.NotNull(frame);
            Assert.Equal(Frame.Headers, frame.Type);
            ended += frame.Flags & Frame.EndStream;
        }
    }

    private static GrpcEndpoint Endpoint(bool tls) => new()
    {
        Address = new IPEndPoint(IPAddress.Loopback, 0),
        Tls = tls ? new HttpsConnectionAdapterOptions { ServerCertificate = TestCertificate.Server } : null,
    };
}
