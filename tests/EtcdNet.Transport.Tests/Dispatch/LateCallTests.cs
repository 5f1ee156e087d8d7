using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text;
using EtcdNet.Testing;
using Grpc.Core;

namespace EtcdNet.Transport.Tests.Dispatch;

/// <summary>Tests calls that are cancelled or expire before a busy server reads their requests.</summary>
public sealed class LateCallTests
{
    [Fact]
    public async Task One_whose_client_has_left_is_handled_once()
    {
        var observer = new Late(static call => call.Cancellation.IsCancellationRequested);
        await using EchoHost host = await EchoHost.StartAsync(new GrpcServerOptions { Observer = observer });
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        await client.SendAsync(Begin(EchoHost.Range, 1));
        await Eventually.TrueAsync(() => observer.IsHoldingUp, "the call that begins late");
        await client.SendAsync(new Frame(Frame.Reset, 0, 1, [0, 0, 0, 8]));
        await Eventually.TrueAsync(() => !observer.Ends.IsEmpty, "the end of the call");
        Assert.Equal([$"{EchoHost.Range} Cancelled"], observer.Ends);
    }

    [Fact]
    public async Task One_whose_deadline_has_passed_is_answered()
    {
        // The request reader learns of the deadline shortly after the token is cancelled.
        long toldAt = 0;
        var observer = new Late(call => call.Cancellation.IsCancellationRequested
            && Stopwatch.GetElapsedTime(toldAt = toldAt == 0 ? Stopwatch.GetTimestamp() : toldAt) > TimeSpan.FromMilliseconds(200));
        await using EchoHost host = await EchoHost.StartAsync(new GrpcServerOptions { Observer = observer });
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        await client.SendAsync(Begin(EchoHost.Range, 1, "grpc-timeout", "1m"));
        Frame? answer = await client.ReadAsync(Frame.Headers);
        Assert.Contains("context deadline exceeded", Encoding.Latin1.GetString(answer!.Payload), StringComparison.Ordinal);
        await Eventually.TrueAsync(() => !observer.Ends.IsEmpty, "the end of the call");
        Assert.Equal([$"{EchoHost.Range} DeadlineExceeded"], observer.Ends);
    }

    /// <summary>The clock of an embedded member keeps a timer's exceptions from ending the application.</summary>
    [Fact]
    public async Task A_deadline_is_a_timer_of_the_servers_clock()
    {
        var time = new ManualTimeProvider();
        CancellationToken expiry = default;
        var observer = new Late(call => (expiry = call.Expiry).CanBeCanceled);
        await using EchoHost host =
            await EchoHost.StartAsync(new GrpcServerOptions { Observer = observer, TimeProvider = time });
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        await client.SendAsync(Begin(EchoHost.Range, 1, "grpc-timeout", "1H"));
        await Eventually.TrueAsync(() => expiry.CanBeCanceled, "the call begins");
        Assert.False(expiry.IsCancellationRequested);

        time.Advance(TimeSpan.FromMinutes(61));

        Assert.True(expiry.IsCancellationRequested);
    }

    /// <summary>
    /// A client resets its stream at its deadline, when the server's timer ends the wait for the request.
    /// </summary>
    [Fact]
    public async Task Resets_that_race_with_the_deadline_end_each_call_once()
    {
        const int Calls = 200;
        var observer = new Late(static _ => true);
        await using EchoHost host = await EchoHost.StartAsync(new GrpcServerOptions { Observer = observer });
        using RawHttp2 client = await RawHttp2.ConnectAsync(host.Port);
        for (int stream = 1; stream < 2 * Calls; stream += 2)
            await client.SendAsync(Begin(EchoHost.Range, stream, "grpc-timeout", $"{1 + (stream % 20)}m"));
        await Eventually.TrueAsync(() => observer.Started == Calls, "all calls begin");
        await client.SendAsync(
            [.. Enumerable.Range(0, Calls).Select(static i => new Frame(Frame.Reset, 0, 1 + (2 * i), [0, 0, 0, 8]))]);
        await Eventually.TrueAsync(() => observer.Ends.Count == Calls, "all calls end");
        Assert.All(observer.Ends, static end => Assert.Matches(" (Cancelled|DeadlineExceeded)$", end));
    }

    /// <summary>Builds the HEADERS frame of a request, without its message.</summary>
    private static Frame Begin(string path, int stream, params string[] field) => new(
        Frame.Headers, Frame.EndHeaders, stream,
        [.. RawHttp2.HeaderBlock(path, "localhost", huffman: false), .. field.Length == 0 ? [] : (byte[])[0], .. field.SelectMany(RawHttp2.PlainString)]);

    /// <summary>Blocks each call at its start until a condition holds.</summary>
    private sealed class Late(Func<GrpcCall, bool> isOver) : IGrpcObserver
    {
        private volatile bool _isHoldingUp;
        private int _started;

        public int Started => Volatile.Read(ref _started);

        public bool IsHoldingUp => _isHoldingUp;

        public ConcurrentQueue<string> Ends { get; } = new();

        public void CallStarted(GrpcCall call)
        {
            _ = call.Cancellation; // a token first requested later may report the disconnect before the request does
            _isHoldingUp = true;
            Interlocked.Increment(ref _started);
            Assert.True(SpinWait.SpinUntil(() => isOver(call), TimeSpan.FromSeconds(30)));
        }

        public void CallHandled(GrpcMethod method, StatusCode code, TimeSpan elapsed) =>
            Ends.Enqueue($"{method.Path} {code}");
    }
}
