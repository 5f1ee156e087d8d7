using System.Collections.Concurrent;
using System.Net;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Transport.Tests.Dispatch;

/// <summary>Tests bidirectional streams at and after their end.</summary>
public sealed class StreamEndTests
{
    private const string Path = "/test.Stream/Run";

    private static WatchRequest Watch(long id) => new() { CreateRequest = new WatchCreateRequest { WatchId = id } };

    /// <summary>
    /// The rejected messages exceed the connection window in total, and each call reuses the previous stream object.
    /// </summary>
    [Fact]
    public async Task Refused_messages_leave_room_for_the_streams_after_them()
    {
        await using EchoHost host = await EchoHost.StartAsync();
        using var client = new GrpcClient(host.Url);
        byte[] broken = new byte[600_000];
        broken.AsSpan().Fill(0xff);
        for (int i = 0; i < 6; i++)
        {
            using GrpcStream refused = await client.OpenAsync(EchoHost.Watch).InTimeAsync();
            refused.WriteRaw(GrpcClient.Frame(broken));
            Assert.Null(await refused.ReadAsync(WatchResponse.Parser).InTimeAsync());
            Assert.Equal(13, refused.Status().Code);
            using GrpcStream good = await client.OpenAsync(EchoHost.Watch).InTimeAsync();
            good.Write(Watch(i));
            Assert.Equal(i, (await good.ReadAsync(WatchResponse.Parser).InTimeAsync())!.WatchId);
            good.End();
            Assert.Null(await good.ReadAsync(WatchResponse.Parser).InTimeAsync());
            Assert.Equal(0, good.Status().Code);
        }
        Assert.Equal(1, host.Connections);
    }

    [Fact]
    public async Task A_client_that_leaves_within_a_message_is_told_once()
    {
        var ends = new Ends();
        await using EchoHost host = await EchoHost.StartAsync(new GrpcServerOptions { Observer = ends });
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        await client.SendAsync(Begin(EchoHost.Watch, 1), new Frame(Frame.Data, 0, 1, [0, 0, 0, 0, 9, 1]));
        await client.ReadAsync(Frame.Headers);
        await Eventually.TrueAsync(() => host.OpenWatches == 1, "the handler begins");
        await client.SendAsync(new Frame(Frame.Reset, 0, 1, [0, 0, 0, 8]));
        await Eventually.TrueAsync(() => !ends.Lines.IsEmpty, "the end of the call");
        await client.SendAsync(Begin(EchoHost.Range, 3), new Frame(Frame.Data, Frame.EndStream, 3, RawHttp2.RangeBody("a")));
        Assert.Equal(1, (await client.ReadRangeAsync(3)).Header.Revision);
        Assert.Equal([$"{EchoHost.Watch} Cancelled", $"{EchoHost.Range} OK"], ends.Lines);
    }

    /// <summary>The requests arrive together with the headers, so the handler never waits.</summary>
    [Fact]
    public async Task Requests_that_come_whole_are_answered_in_order()
    {
        var ends = new Ends();
        await using EchoHost host = await EchoHost.StartAsync(new GrpcServerOptions { Observer = ends });
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        byte[] requests = [.. Enumerable.Range(1, 100).SelectMany(static i => GrpcClient.Frame(Watch(i).ToByteArray()))];
        await client.SendAsync(Begin(EchoHost.Watch, 1), new Frame(Frame.Data, Frame.EndStream, 1, requests));
        using var answers = new MemoryStream();
        Frame? frame;
        while ((frame = await client.ReadAsync(Frame.Data, Frame.Headers, Frame.Reset)) is { } one && (one.Flags & Frame.EndStream) == 0)
        {
            if (one.Type == Frame.Data)
                answers.Write(one.Payload);
        }
        Assert.Equal(Frame.Headers, frame!.Type);
        byte[] expected = [.. Enumerable.Range(1, 100).SelectMany(static i => GrpcClient.Frame(new WatchResponse { WatchId = i, Created = true }.ToByteArray()))];
        Assert.Equal(expected, answers.ToArray());
        await Eventually.TrueAsync(() => !ends.Lines.IsEmpty, "the end of the call");
        Assert.Equal([$"{EchoHost.Watch} OK"], ends.Lines);
    }

    [Fact]
    public async Task One_whose_deadline_has_passed_before_it_begins_has_its_status_in_the_headers()
    {
        var ends = new Ends { Started = static call => SpinWait.SpinUntil(() => call.TimeLeft <= TimeSpan.Zero) };
        await using EchoHost host = await EchoHost.StartAsync(new GrpcServerOptions { Observer = ends });
        using var client = new GrpcClient(host.Url);
        using GrpcStream stream = await client.OpenAsync(EchoHost.Watch, ("grpc-timeout", "1m")).InTimeAsync();
        Assert.Equal((4, "context deadline exceeded", true), (stream.Status().Code, stream.Status().Text, stream.Status().TrailersOnly));
        await Eventually.TrueAsync(() => !ends.Lines.IsEmpty, "the end of the call");
        Assert.Equal([$"{EchoHost.Watch} DeadlineExceeded"], ends.Lines);
    }

    /// <summary>The next call on the connection reuses the stream object.</summary>
    [Fact]
    public async Task Whoever_reads_on_after_the_end_gets_nothing_of_the_next_call()
    {
        GrpcStreamReader<WatchRequest>? left = null;
        var begun = new TaskCompletionSource();
        var readOn = new TaskCompletionSource();
        await using GrpcHost host = await StartAsync(async (requests, call) =>
        {
            if (Interlocked.CompareExchange(ref left, requests, null) is null)
                return;
            begun.SetResult();
            await readOn.Task;
            Assert.Equal(7, (await requests.ReadAsync(call.Cancellation))!.CreateRequest.WatchId);
        });
        using var client = new GrpcClient(Url(host));
        using (GrpcStream first = await client.OpenAsync(Path).InTimeAsync())
            Assert.Null(await first.ReadAsync(WatchResponse.Parser).InTimeAsync());
        using GrpcStream second = await client.OpenAsync(Path).InTimeAsync();
        second.Write(Watch(7));
        await begun.Task;
        Exception? late = await Record.ExceptionAsync(() => left!.ReadAsync(CancellationToken.None).AsTask().InTimeAsync());
        readOn.SetResult();
        Assert.IsAssignableFrom<InvalidOperationException>(late);
        Assert.Null(await second.ReadAsync(WatchResponse.Parser).InTimeAsync());
        Assert.Equal(0, second.Status().Code);
    }

    /// <summary>The next call on the connection reuses the stream object.</summary>
    [Fact]
    public async Task Whoever_writes_on_after_the_end_adds_nothing_to_the_next_call()
    {
        GrpcOutput? left = null;
        var begun = new TaskCompletionSource();
        var goOn = new TaskCompletionSource();
        await using GrpcHost host = await StartAsync(async (_, call) =>
        {
            if (Interlocked.CompareExchange(ref left, call.Output, null) is null)
                return;
            begun.SetResult();
            await goOn.Task;
        });
        using var client = new GrpcClient(Url(host));
        using (GrpcStream first = await client.OpenAsync(Path).InTimeAsync())
            Assert.Null(await first.ReadAsync(WatchResponse.Parser).InTimeAsync());
        using GrpcStream second = await client.OpenAsync(Path).InTimeAsync();
        await begun.Task;
        Exception? late = await Record.ExceptionAsync(() => left!.WriteAsync(new WatchResponse { WatchId = 666 }, CancellationToken.None).AsTask());
        Exception?[] others =
        [
            Record.Exception(() => left!.GetMemory()),
            Record.Exception(() => left!.Advance(0)),
            await Record.ExceptionAsync(() => left!.BeginAsync(1).AsTask()),
            await Record.ExceptionAsync(() => left!.FlushAsync(CancellationToken.None).AsTask()),
        ];
        goOn.SetResult();
        Assert.Null(await second.ReadAsync(WatchResponse.Parser).InTimeAsync());
        Assert.All([late, .. others], static error => Assert.IsType<ObjectDisposedException>(error));
    }

    [Fact]
    public async Task A_stream_that_is_cancelled_while_it_waits_for_a_slow_client_still_gets_its_status()
    {
        var cancelled = new TaskCompletionSource();
        await using GrpcHost host = await StartAsync(async (_, call) =>
        {
            using var lost = new CancellationTokenSource();
            var message = new WatchResponse { CancelReason = new string('x', 1 << 20) };
            Task writing = call.Output.WriteAsync(message, lost.Token).AsTask();
            Assert.False(writing.IsCompleted);
            await lost.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => writing);
            cancelled.SetResult();
            throw new RpcException(new Status(StatusCode.Unavailable, "no leader"));
        });
        using var client = new GrpcClient(Url(host));
        using GrpcStream stream = await client.OpenAsync(Path).InTimeAsync();
        await cancelled.Task.WaitAsync(TimeSpan.FromSeconds(30));
        Assert.NotNull(await stream.ReadAsync(WatchResponse.Parser).InTimeAsync());
        Assert.Null(await stream.ReadAsync(WatchResponse.Parser).InTimeAsync());
        Assert.Equal((14, "no leader"), (stream.Status().Code, stream.Status().Text));
    }

    /// <summary>The result is the same whether or not the requests arrived complete.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_read_whose_token_has_fired_takes_nothing(bool isWhole)
    {
        var seen = new TaskCompletionSource<Exception?>();
        await using GrpcHost host = await StartAsync(async (requests, _) =>
            seen.SetResult(await Record.ExceptionAsync(() => requests.ReadAsync(new CancellationToken(canceled: true)).AsTask())));
        using RawHttp2 client = await RawHttp2.ConnectAsync(((IPEndPoint)host.BoundEndPoints[0]).Port);
        await client.SendAsync(Begin(Path, 1), new Frame(Frame.Data, isWhole ? Frame.EndStream : (byte)0, 1, GrpcClient.Frame(Watch(1).ToByteArray())));
        Assert.IsAssignableFrom<OperationCanceledException>(await seen.Task.InTimeAsync());
    }

    /// <summary>The handler decides how to treat a malformed message.</summary>
    [Fact]
    public async Task A_handler_may_read_on_after_a_message_that_is_none()
    {
        await using GrpcHost host = await StartAsync(async (requests, call) =>
        {
            Assert.NotNull(await Record.ExceptionAsync(() => requests.ReadAsync(call.Cancellation).AsTask()));
            await EchoAsync(requests, call);
        });
        using var client = new GrpcClient(Url(host));
        using GrpcStream stream = await client.OpenAsync(Path).InTimeAsync();
        stream.WriteRaw(GrpcClient.Frame([0x0a, 0x05]));
        stream.Write(Watch(9));
        Assert.Equal(9, (await stream.ReadAsync(WatchResponse.Parser).InTimeAsync())?.WatchId);
        stream.End();
        Assert.Null(await stream.ReadAsync(WatchResponse.Parser).InTimeAsync());
        Assert.Equal(0, stream.Status().Code);
    }

    /// <summary>The valid messages are followed by a malformed, oversized or truncated message.</summary>
    [Theory]
    [InlineData(new byte[] { 0, 0, 0, 0, 2, 0x0a, 0x05 }, 13)]
    [InlineData(new byte[] { 0, 0xff, 0xff, 0xff, 0xff }, 8)]
    [InlineData(new byte[] { 0, 0, 0, 0, 9, 1 }, 2)]
    public async Task Messages_that_are_taken_together_are_answered_before_a_bad_one_is_refused(byte[] last, int code)
    {
        const int Count = 1000;
        int largestBatch = 0;
        await using GrpcHost host = await StartAsync(async (requests, call) =>
        {
            Queue<WatchRequest> following = [];
            while (await requests.ReadAsync(following, static count => count < 256, call.Cancellation) is { } first)
            {
                IMessage[] answers = [.. following.Prepend(first).Select(static request => new WatchResponse { WatchId = request.CreateRequest.WatchId })];
                following.Clear();
                largestBatch = Math.Max(largestBatch, answers.Length);
                await call.Output.WriteAsync(answers, call.Cancellation);
            }
        });
        using var client = new GrpcClient(Url(host));
        using GrpcStream stream = await client.OpenAsync(Path).InTimeAsync();
        stream.WriteRaw([.. Enumerable.Range(1, Count).SelectMany(static id => GrpcClient.Frame(Watch(id).ToByteArray())), .. last]);
        stream.End();
        for (int id = 1; id <= Count; id++)
            Assert.Equal(id, (await stream.ReadAsync(WatchResponse.Parser).InTimeAsync())?.WatchId);
        Assert.Null(await stream.ReadAsync(WatchResponse.Parser).InTimeAsync());
        Assert.Equal(code, stream.Status().Code);
        Assert.InRange(largestBatch, 2, Count / 2);
    }

    [Theory]
    [InlineData("deadline", StatusCode.DeadlineExceeded, "context deadline exceeded")]
    [InlineData("abort", StatusCode.Cancelled, "context canceled")]
    [InlineData("stop", StatusCode.Unavailable, "server stopped")]
    [InlineData("end", StatusCode.OK, "")]
    public async Task A_call_from_inside_ends_as_others_do(string how, StatusCode code, string text)
    {
        var ends = new Ends();
        var status = new TaskCompletionSource<(StatusCode, string)>();
        using var aborted = new CancellationTokenSource();
        GrpcMethod method = GrpcMethod.Duplex<WatchRequest, WatchResponse>(Path, WatchRequest.Parser, EchoAsync);
        GrpcHost? host = null;
        host = new GrpcHost(new GrpcServerOptions { Observer = ends },
            [new GrpcEndpoint { Address = new IPEndPoint(IPAddress.Loopback, 0) }], [method], async http =>
        {
            var metadata = new HeaderDictionary();
            if (how == "deadline")
                metadata["grpc-timeout"] = "50m";
            await using GrpcLoopbackCall call = http.Features.GetRequiredFeature<GrpcLoopback>()
                .Start(method, metadata, http.Features, request: null, reserved: null, aborted.Token);
            Assert.True(await call.SendAsync(Watch(5)));
            Assert.Equal(new WatchResponse { WatchId = 5 }.CalculateSize(), await call.NextMessageAsync());
            Assert.True(await call.ReadAsync(static bytes =>
            {
                Assert.Equal(5, WatchResponse.Parser.ParseFrom(bytes).WatchId);
                return bytes.Length;
            }));
            if (how == "abort")
                await aborted.CancelAsync();
            if (how == "stop")
                _ = host!.StopAsync();
            if (how == "end")
                call.CompleteRequests();
            status.SetResult(await call.End);
        });
        await using (host)
        {
            await host.StartAsync();
            using var client = new HttpClient(new SocketsHttpHandler { UseProxy = false });
            Task<string> answer = client.GetStringAsync(Url(host));
            Assert.Equal((code, text), await status.Task.InTimeAsync());
            Assert.Equal([$"{Path} {code}"], ends.Lines);
            await answer.InTimeAsync();
        }
    }

    private static async Task EchoAsync(GrpcStreamReader<WatchRequest> requests, GrpcCall call)
    {
        while (await requests.ReadAsync(call.Cancellation) is { } request)
            await call.Output.WriteAsync(new WatchResponse { WatchId = request.CreateRequest.WatchId }, call.Cancellation);
    }

    private static async Task<GrpcHost> StartAsync(Func<GrpcStreamReader<WatchRequest>, GrpcCall, Task> handler)
    {
        var host = new GrpcHost(
            new GrpcServerOptions(), [new GrpcEndpoint { Address = new IPEndPoint(IPAddress.Loopback, 0) }],
            [GrpcMethod.Duplex<WatchRequest, WatchResponse>(Path, WatchRequest.Parser, handler)]);
        await host.StartAsync();
        return host;
    }

    private static string Url(GrpcHost host) => $"http://127.0.0.1:{((IPEndPoint)host.BoundEndPoints[0]).Port}";

    private static Frame Begin(string path, int stream) =>
        new(Frame.Headers, Frame.EndHeaders, stream, RawHttp2.HeaderBlock(path, "localhost", huffman: false, representation: 0x01));

    private sealed class Ends : IGrpcObserver
    {
        public Action<GrpcCall> Started { get; init; } = static _ => { };

        public ConcurrentQueue<string> Lines { get; } = new();

        public void CallStarted(GrpcCall call) => Started(call);

        public void CallHandled(GrpcMethod method, StatusCode code, TimeSpan elapsed) =>
            Lines.Enqueue($"{method.Path} {code}");
    }
}
