using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using System.Net;
using EtcdNet.Testing;
using EtcdNet.Transport.Connections;
using EtcdNet.Transport.Connections.Http2;
using EtcdNet.Transport.Connections.Kestrel;
using Microsoft.AspNetCore.Http.Features;
using static EtcdNet.Transport.Tests.Connections.WatchedConnection;

namespace EtcdNet.Transport.Tests.Connections.Kestrel;

/// <summary>
/// Kestrel must not reuse a stream whose response has used up the client's window. ETCDNET_REUSE_ROUNDS sets how often
/// window updates race with the ends of responses.
/// </summary>
public sealed class StreamReuseTests
{
    private const int Streams = 4;

    /// <summary>A lost response fails the test when a read times out.</summary>
    [Fact]
    public async Task Every_call_is_answered_although_window_updates_arrive_while_responses_end()
    {
        var random = new Random(TestSeed.Next());
        await using EchoHost host = await EchoHost.StartAsync();
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        await client.SendAsync(InitialWindow(1), WindowUpdate(0, 1 << 30));
        int last = -1;
        for (int round = Soak.Size("ETCDNET_REUSE_ROUNDS", 3000, soak: 100_000); round > 0; round--)
        {
            int size = random.Next(1, 40);
            int[] ids = [.. Enumerable.Range(0, Streams).Select(_ => last += 2)];
            await client.SendAsync([.. ids.SelectMany(id => Snapshot(id, size))]);
            for (int i = 0; i < Streams; i++)
                Assert.Equal(Frame.Data, (await client.ReadAsync(Frame.Data, Frame.Reset))?.Type);
            await client.SendAsync(
                [.. Enumerable.Repeat(ids, size + 20).SelectMany(static all => all).Select(id => WindowUpdate(id, 1))]);
            for (int ended = 0; ended < Streams;)
            {
                Frame? frame = await client.ReadAsync(Frame.Headers, Frame.Reset, Frame.GoAway);
                Assert.Equal(Frame.Headers, frame?.Type);
                ended += frame!.Flags & Frame.EndStream;
            }
        }
    }

    [Theory]
    [InlineData(100, 99, false)]
    [InlineData(100, 100, true)]
    [InlineData(0, 0, true)]
    [InlineData(1 << 20, 65_534, false)]
    [InlineData(1 << 20, 65_535, true)]
    public async Task A_stream_is_reset_during_its_last_flush_if_its_response_may_have_used_up_the_window(
        int window, int responseBytes, bool isReset)
    {
        using var host = new HostState(new GrpcServerOptions());
        var connection = new ConnectionState(new GrpcEndpoint { Address = new IPEndPoint(0, 0) }, null);
        var streams = new KestrelStreams(10, 1, connection.Account);
        var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 0));
        var output = new OutgoingFrames(pipe.Writer, host, connection, streams);
        Frame settings = InitialWindow(window);
        new FrameFilter(host, connection, streams, output, new FrameBatch(default))
            .Take(new(settings.Payload.Length, FrameType.Settings, 0, 0), new(settings.Encode()));
        var reset = new ResetRecorder();
        var request = new FeatureCollection { [typeof(IHttpResetFeature)] = reset };
        streams.Open(1, hasBody: false, headerBytes: 0);
        streams.OnHandlerStarted(1, request);

        foreach (byte[] part in new byte[responseBytes].Chunk(1000))
            output.Write(new Frame(Frame.Data, 0, 1, part).Encode());
        await output.FlushAsync();
        Assert.Empty(reset.Codes);
        output.Write(Trailers(1).Encode());
        await output.FlushAsync();

        Assert.Equal(isReset ? [0] : [], reset.Codes);
    }

    /// <summary>The reset tells the client to stop sending, so it is hidden only if the request has ended.</summary>
    [Fact]
    public async Task A_client_that_is_still_sending_gets_the_whole_response_and_then_a_reset()
    {
        await using EchoHost host = await EchoHost.StartAsync();
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        await client.SendAsync(InitialWindow(1));
        await client.SendAsync(Open(1, EchoHost.Watch), WindowUpdate(1, 1000));
        // The first message gets a response, and the invalid second one ends the call.
        await client.SendAsync(new Frame(Frame.Data, 0, 1, [.. GrpcClient.Frame([]), .. GrpcClient.Frame([0xff])]));

        Frame? frame;
        do
        {
            frame = await client.ReadAsync(Frame.Headers, Frame.Reset);
            Assert.Equal(Frame.Headers, frame?.Type);
        }
        while ((frame!.Flags & Frame.EndStream) == 0);

        Assert.Equal(new byte[4], (await client.ReadAsync(Frame.Reset))?.Payload);
        await client.SendAsync(Open(3), Body(3), WindowUpdate(3, 1000));
        Assert.Equal(1, (await client.ReadRangeAsync(3)).Header.Revision);
    }

    private static Frame InitialWindow(int bytes)
    {
        byte[] setting = [0, 4, 0, 0, 0, 0];
        BinaryPrimitives.WriteInt32BigEndian(setting.AsSpan(2), bytes);
        return new Frame(Frame.Settings, 0, 0, setting);
    }

    private static Frame[] Snapshot(int stream, int size) =>
    [
        Open(stream, EchoHost.Snapshot, [.. Field("count", "1"), .. Field("size", $"{size}")]),
        new(Frame.Data, Frame.EndStream, stream, GrpcClient.Frame([])),
    ];

    private sealed class ResetRecorder : IHttpResetFeature
    {
        public List<int> Codes { get; } = [];

        public void Reset(int errorCode) => Codes.Add(errorCode);
    }
}
