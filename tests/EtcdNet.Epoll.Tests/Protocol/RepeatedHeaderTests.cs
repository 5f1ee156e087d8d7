using System.Buffers;
using System.IO.Pipelines;
using EtcdNet.Epoll.Protocol;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Epoll.Tests.Protocol;

/// <summary>
/// A reused stream object keeps its headers if the next header block is identical. No call may see another call's
/// headers.
/// </summary>
public sealed class RepeatedHeaderTests
{
    private const byte Newest = 0x80 | 62;

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void A_request_that_is_used_again_shows_what_a_new_one_does(int seed)
    {
        var random = new Random(seed);
        (HeaderDecoder decoder, HeaderDecoder twin) = (new(), new());
        Http2Request[] used = [NewRequest(), NewRequest()];
        byte[] block = [.. Kept("token", "a"), .. Kept("token", "b")];
        int repeated = 0;
        for (int round = 0; round < 20_000; round++)
        {
            (Http2Request request, Http2Request fresh) = (used[random.Next(used.Length)], NewRequest());
            request.Begin(block, decoder, hasBody: true);
            fresh.Begin(block, twin, hasBody: true);
            Assert.Equal(Show(fresh), Show(request));
            Change(request, random);
            if (random.Next(4) == 0)
                block = SomeBlock(random);
            else
                repeated++;
        }
        Assert.InRange(repeated, 10_000, 20_000);
    }

    [Fact]
    public async Task The_same_bytes_name_another_token_once_the_table_has_changed_and_each_call_has_its_deadline()
    {
        await using EchoHost host = await EchoHost.StartAsync();
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        byte[] call = [0x83, 0x86, 0x80 | 63, 0x80 | 64];
        byte[] begin = [.. Kept("content-type", "application/grpc"), .. Kept(":path", EchoHost.Inspect)];
        byte[] timeout = [0x00, .. RawHttp2.PlainString("grpc-timeout"), .. RawHttp2.PlainString("1M")];
        int stream = -1;
        // Fills the dynamic table. The request is malformed, because it has no method.
        await client.SendAsync(new Frame(Frame.Headers, Frame.EndHeaders | Frame.EndStream, stream += 2, [.. begin, .. Kept("token", "alice")]));
        Assert.NotNull(await client.ReadAsync(Frame.Reset));

        await ExpectAsync([.. call, Newest], "alice", "none");
        await ExpectAsync([.. call, Newest, .. timeout], "alice", "deadline");
        await ExpectAsync(call, "none", "none");
        await ExpectAsync([.. call, Newest], "alice", "none");
        byte[] bob = [.. begin, .. Kept("token", "bob")];
        await client.SendAsync(new Frame(Frame.Headers, Frame.EndHeaders | Frame.EndStream, stream += 2, bob));
        Assert.NotNull(await client.ReadAsync(Frame.Reset));
        await ExpectAsync([.. call, Newest], "bob", "none");

        async Task ExpectAsync(byte[] block, string token, string deadline)
        {
            for (int i = 0; i < 10; i++)
            {
                stream += 2;
                await client.SendAsync(new Frame(Frame.Headers, Frame.EndHeaders, stream, block), new Frame(Frame.Data, Frame.EndStream, stream, RawHttp2.RangeBody("k")));
                RangeResponse seen = await client.ReadRangeAsync(stream);
                Assert.Equal((token, deadline), (seen.Kvs[0].Key.ToStringUtf8(), seen.Kvs[2].Key.ToStringUtf8()));
            }
        }
    }

    private static Http2Request NewRequest() => new(new RequestBody(MemoryPool<byte>.Shared, PipeScheduler.ThreadPool, static _ => { }));

    private static byte[] Kept(string name, string value) => [0x40, .. RawHttp2.PlainString(name), .. RawHttp2.PlainString(value)];

    private static byte[] SomeBlock(Random random) => random.Next(8) switch
    {
        0 => [0x83, 0x86, 0x84, Newest, .. Kept("token", $"{random.Next(3)}")],
        1 => [0x20, 0x3f, 0xe1, 0x1f, .. Kept("content-type", "application/grpc"), .. Kept("token", $"{random.Next(3)}")],
        2 => [0x83, 0x86, 0x84, 0x00, .. RawHttp2.PlainString("token"), .. RawHttp2.PlainString(new string('x', random.Next(30, 50)))],
        3 => [],
        _ => [(byte)(0x82 + random.Next(2)), 0x86, 0x84, (byte)(Newest + random.Next(2))],
    };

    /// <summary>Modifies the request at random, as a handler might.</summary>
    private static void Change(Http2Request request, Random random)
    {
        switch (random.Next(20))
        {
            case 0:
                request.Headers.Remove("token");
                break;
            case 1:
                request.Headers["token"] = "changed";
                break;
            case 2:
                request.Headers.Clear();
                break;
            case 3:
                (request.Method, request.Path) = ("PUT", "/changed");
                break;
        }
    }

    private static string Show(Http2Request request) =>
        $"{request.Problem} {request.Method} {request.Scheme} {request.Path} {string.Join(' ', request.Headers)}";
}
