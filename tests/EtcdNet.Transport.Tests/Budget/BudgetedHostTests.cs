using System.Net;
using System.Text;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Testing;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Transport.Tests.Budget;

/// <summary>Tests that a host counts its connections, calls and buffers. The budget runs on a manual clock.</summary>
public sealed class BudgetedHostTests
{
    private readonly ManualTimeProvider _time = new();
    private readonly MemoryBudget _budget;

    public BudgetedHostTests() => _budget = new MemoryBudget(16 << 20, () => false, _time);

    [Fact]
    public async Task Large_calls_take_turns_and_arrive_intact()
    {
        await using EchoHost host = await StartAsync();
        var random = new Random(TestSeed.Next());
        // The last message is serialized in two sections.
        int[] sizes = [.. Enumerable.Range(0, 20).Select(_ => random.Next(60_000, 900_000)), 3_000_000];
        using (var client = new GrpcClient(host.Url))
        {
            await Task.WhenAll(sizes.Select(async size =>
            {
                byte[] value = new byte[size];
                random.NextBytes(value);
                var sent = new KeyValue { Value = ByteString.CopyFrom(value) };
                Assert.Equal(sent, (await client.UnaryAsync(EchoHost.Repeat, sent, KeyValue.Parser)).Message);
            }));
        }
        await IdleAsync();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Without_room_a_large_request_is_rejected_and_a_small_one_is_served(bool isCompressed)
    {
        await using EchoHost host = await StartAsync();
        using var client = new GrpcClient(host.Url);
        _budget.Internal.AddBuffered(_budget.DataBytes);
        byte[] large = new PutRequest { Value = ByteString.CopyFrom(new byte[500_000]) }.ToByteArray();
        Task<GrpcResult<PutResponse>> waiting = client.RawUnaryAsync(
            EchoHost.Put, isCompressed ? GrpcClient.Frame(GrpcClient.Gzip(large), 1) : GrpcClient.Frame(large),
            PutResponse.Parser, default, ("grpc-encoding", "gzip"));
        await Eventually.TrueAsync(() => _time.ActiveTimers == 1, "the request waits");
        Assert.NotNull((await client.UnaryAsync(EchoHost.Put, new PutRequest(), PutResponse.Parser)).Message);
        _time.Advance(MemoryBudget.WaitLimit);
        Assert.Equal(
            ((int)StatusCode.Unavailable, MemoryBudgetException.Text),
            ((await waiting).Code, (await waiting).Text));
    }

    [Fact]
    public async Task Admitted_requests_and_their_waiters_do_not_overdraw_the_budget()
    {
        const int Size = 1_300_000;
        await using EchoHost host = await StartAsync();
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        byte[] part = GrpcClient.Frame(new byte[Size])[..16_000];
        foreach (int id in (int[])[1, 3])
            await client.SendAsync(Open(id, EchoHost.Put), new Frame(Frame.Data, 0, id, part));
        await Eventually.TrueAsync(() => _budget.Arriving == 2 * Size, "both requests are admitted");

        // This stands for the rest of both requests, and for all that waiters may hold.
        _budget.Internal.AddBuffered((2 * Size) + (_budget.DataBytes / 4));
        Assert.Equal(0, _budget.CountOf(Shortage.ClosedConnection));
        _budget.Internal.AddBuffered(_budget.DataBytes / 4);
        Assert.Equal(1, _budget.CountOf(Shortage.ClosedConnection));
        await Eventually.TrueAsync(() => _budget.Arriving == 0, "the requests have ended");
    }

    [Fact]
    public async Task Unfinished_stream_messages_end_their_connection()
    {
        await using EchoHost host = await StartAsync();
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        byte[] part = GrpcClient.Frame(new byte[1 << 20])[..16_000];
        // The server may close the connection before everything is sent.
        await client.SendAsync([.. Enumerable.Range(0, 400).Select(static i => (2 * i) + 1).SelectMany(id =>
            Enumerable.Repeat(new Frame(Frame.Data, 0, id, part), 4).Prepend(Open(id, EchoHost.Watch)))])
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        await Eventually.TrueAsync(() => _budget.CountOf(Shortage.ClosedConnection) == 1, "the connection is closed");
        await IdleAsync();
    }

    [Fact]
    public async Task Rejected_uploads_count_for_as_long_as_Kestrel_keeps_their_streams()
    {
        const int Streams = 100;
        var gate = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var budget = new MemoryBudget(1 << 30, () => false, TimeProvider.System);
        int started = 0;
        GrpcMethod failing = GrpcMethod.Duplex<WatchRequest, WatchResponse>(
            EchoHost.Watch, WatchRequest.Parser, (_, _) =>
            {
                Interlocked.Increment(ref started);
                return gate.Task;
            });
        await using var host = new GrpcHost(
            new GrpcServerOptions { Memory = budget },
            [new GrpcEndpoint { Address = new IPEndPoint(IPAddress.Loopback, 0) }], [failing]);
        await host.StartAsync();
        using RawHttp2 client = await RawHttp2.ConnectAsync(((IPEndPoint)host.BoundEndPoints[0]).Port);
        await client.SendAsync([.. Enumerable.Range(0, Streams).Select(static i => Open((2 * i) + 1, EchoHost.Watch))]);
        await Eventually.TrueAsync(() => Volatile.Read(ref started) == Streams, "all calls have started");

        // Kestrel would release the streams with the client's next frame, but the client stays silent.
        gate.SetResult();
        for (int i = 0; i < Streams; i++)
            await client.ReadAsync(Frame.Reset);

        Assert.InRange(budget.Buffered, 700_000, 2 << 20);
        await Eventually.TrueAsync(() => budget.Buffered == 0, "the streams are released");
    }

    [Fact]
    public async Task A_stream_that_has_caught_up_holds_no_buffer()
    {
        GrpcMethod idle = GrpcMethod.ServerStreaming<RangeRequest, KeyValue>(
            EchoHost.Wait, RangeRequest.Parser, static async (_, call) =>
            {
                await call.Output.WriteAsync(new KeyValue { Value = ByteString.CopyFrom(new byte[900_000]) }, default);
                await new TaskCompletionSource().Task.WaitAsync(call.Cancellation);
            });
        await using var host = new GrpcHost(
            new GrpcServerOptions { Memory = _budget },
            [new GrpcEndpoint { Address = new IPEndPoint(IPAddress.Loopback, 0) }], [idle]);
        await host.StartAsync();
        using RawHttp2 client = await RawHttp2.ConnectAsync(((IPEndPoint)host.BoundEndPoints[0]).Port);
        await client.SendAsync(
            Open(1, EchoHost.Wait), new Frame(Frame.Data, Frame.EndStream, 1, RawHttp2.RangeBody("k")));
        await Eventually.TrueAsync(() => _budget.Buffered > 0, "the message waits for the client");
        await client.SendAsync(
            new Frame(Frame.WindowUpdate, 0, 0, [1, 0, 0, 0]), new Frame(Frame.WindowUpdate, 0, 1, [1, 0, 0, 0]));
        for (int received = 0; received < 900_000;)
            received += (await client.ReadAsync(Frame.Data))!.Payload.Length;
        await Eventually.TrueAsync(() => _budget.Buffered == 0, "the buffers are released");
    }

    [Fact]
    public async Task Unfinished_HTTP_headers_count()
    {
        await using EchoHost host = await StartAsync();
        using (RawHttp2 client = await RawHttp2.ConnectAsync(host.Port, preface: false))
        {
            await client.SendAsync(Encoding.ASCII.GetBytes("GET / HTTP/1.1\r\nLong: " + new string('x', 30_000)));
            await Eventually.TrueAsync(() => _budget.Buffered > 0, "the header counts");
        }
        await IdleAsync();
    }

    [Fact]
    public async Task A_deadline_in_the_middle_of_a_response_resets_the_stream_with_CANCEL()
    {
        await using EchoHost host = await StartAsync();
        using var writer = new GrpcClient(host.Url);
        var put = new PutRequest { Key = ByteString.CopyFromUtf8("k"), Value = ByteString.CopyFrom(new byte[900_000]) };
        await writer.UnaryAsync(EchoHost.Put, put, PutResponse.Parser);
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        await client.SendAsync(
            Open(1, EchoHost.Range, [0, .. RawHttp2.PlainString("grpc-timeout"), .. RawHttp2.PlainString("2S")]),
            new Frame(Frame.Data, Frame.EndStream, 1, RawHttp2.RangeBody("k")));
        Assert.Equal([0, 0, 0, 8], (await client.ReadAsync(Frame.Reset))!.Payload);
    }

    private static Frame Open(int id, string path, params byte[] fields) => new(
        Frame.Headers, Frame.EndHeaders, id, [.. RawHttp2.HeaderBlock(path, "localhost", huffman: false), .. fields]);

    private Task<EchoHost> StartAsync() => EchoHost.StartAsync(new GrpcServerOptions { Memory = _budget });

    private Task IdleAsync() => Eventually.TrueAsync(
        () => (_budget.UsedBySessions, _budget.Reserved, _budget.Buffered) == (0, 0, 0), "the budget is empty");
}
