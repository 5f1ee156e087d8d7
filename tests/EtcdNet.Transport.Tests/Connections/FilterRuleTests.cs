using EtcdNet.Transport.Connections.Http2;
using Microsoft.AspNetCore.Builder;
using Xunit.Sdk;
using static EtcdNet.Transport.Tests.Connections.WatchedConnection;
using Check = System.Func<EtcdNet.Transport.Tests.Connections.WatchedConnection, System.Threading.Tasks.Task>;

namespace EtcdNet.Transport.Tests.Connections;

/// <summary>
/// Runs a check for each rule of the frame filter, which our host must pass and the <see cref="StockServer"/> must
/// fail. A .NET update that makes a rule unnecessary therefore fails a test.
/// </summary>
public sealed class FilterRuleTests(ITestOutputHelper output)
{
    private const int MaxStreams = 10;
    private const int Unopened = 1001;

    private static readonly Dictionary<string, Check> s_rules = new()
    {
        ["FrameFilter.TakeData drops DATA after a reset"] = Survives(static id => [Open(id), Cancel(id), Body(id)]),
        ["FrameFilter.TakeData drops DATA of an unopened stream"] = Survives(static _ => [Body(Unopened)]),
        ["FrameFilter.Take drops the reset of an unopened stream"] = Survives(static _ => [Cancel(Unopened)]),
        ["FrameFilter.Take drops PRIORITY"] = Survives(static id => [new(2, 0, id, [0, 0, 0, (byte)id, 0])]),
        ["FrameFilter.TakeWindowUpdate drops that of an inactive stream"] =
            Survives(static _ => [WindowUpdate(Unopened, 1)]),
        ["FrameFilter.TakeWindowUpdate resets a stream without an increment"] =
            Resets(static id => WindowUpdate(id, 0)),
        ["FrameFilter.TakeTrailers drops trailers after a reset"] =
            Survives(static id => [Open(id), Cancel(id), Trailers(id)]),
        ["FrameFilter.TakeTrailers resets a stream with a second request"] = Resets(static id => Open(id)),
        ["KestrelStreams.TryReceive resets a stream with DATA after its end"] = Resets(static id => Body(id)),
        ["KestrelStreams.TryReceive resets a stream with trailers after its end"] = Resets(Trailers),
        ["KestrelStreams.TryReceive resets a stream that exceeds its window"] = ExceedWindowAsync,
        ["KestrelStreams does not count ended streams against the limit"] = FailManyCallsAsync,
        ["FrameFilter.Open resets a request with an invalid name"] = Rejects(Field("Token", "a")),
        ["FrameFilter.Open resets a request with an invalid value"] = Rejects(Field("token", "a\n")),
        ["FrameFilter.Open resets a request with a misplaced pseudo-header"] = Rejects(Field(":path", "/")),
        ["FrameFilter.Open resets a request with a connection field"] = Rejects(Field("connection", "close")),
        ["FrameFilter.Open resets a request with too many fields"] =
            Rejects([.. Enumerable.Repeat(Field("x", "1"), 2100).SelectMany(static field => field)]),
        ["RequestTranscoder replaces a URL in :authority"] = Serves(authority: "http://127.0.0.1:2379"),
        ["RequestTranscoder replaces a socket path in :authority"] = Serves(authority: "run%2Fetcd.sock"),
        ["RequestHead drops the fields of an HTTP/1.1 connection"] = Serves(field: Field("te", "gzip")),
        ["RequestHead drops the content-length of a call"] = Serves(field: Field("content-length", "1")),
        ["RequestHead prefers the content type of gRPC"] = Serves(pseudo: Field("content-type", "text/plain")),
        ["RequestHead drops the :protocol of a call"] = Serves(pseudo: Field(":protocol", "websocket")),
        ["RequestHead replaces the :scheme of a call"] = Serves(scheme: "1"),
        ["PingPolicy limits pings"] = PingTooOftenAsync,
    };

    public static TheoryData<string> Rules => [.. s_rules.Keys];

    [Theory]
    [MemberData(nameof(Rules))]
    public async Task The_stock_server_still_needs_the_rule(string rule)
    {
        await using (WatchedConnection ours = await OpenAsync(MaxStreams))
            await s_rules[rule](ours);

        Exception? failure = await TryStockAsync(s_rules[rule]);

        Assert.True(failure is not null, $"The stock server passes, so this rule may now be removed: {rule}");
        output.WriteLine($"The stock server fails with: {failure.Message}");
        Assert.True(failure is XunitException or IOException, $"The check is broken: {failure}");
    }

    [Fact]
    public async Task The_stock_server_passes_the_checks_with_ordinary_requests()
    {
        Assert.Null(await TryStockAsync(Serves()));
        Assert.Null(await TryStockAsync(Survives(static id => [Open(id, EchoHost.Wait), Body(id), Cancel(id)])));
    }

    private static async Task<Exception?> TryStockAsync(Check check)
    {
        await using WebApplication server = await StockServer.StartAsync(MaxStreams);
        await using WatchedConnection connection = await OpenAtAsync(new Uri(server.Urls.Single()).Port);
        return await Record.ExceptionAsync(() => check(connection));
    }

    /// <summary>The frames of a new stream must not harm the connection's other calls.</summary>
    private static Check Survives(Func<int, Frame[]> frames) => async connection =>
    {
        await connection.Client.SendAsync(frames(connection.NextStream()));
        await connection.CheckAsync();
    };

    /// <summary>A frame after the request of a waiting call may end only that call.</summary>
    private static Check Resets(Func<int, Frame> frame) =>
        Survives(id => [Open(id, EchoHost.Wait), Body(id), frame(id)]);

    /// <summary>A request with these fields may fail, but only by itself.</summary>
    private static Check Rejects(byte[] fields) => Survives(id => [Open(id, EchoHost.Range, fields), Body(id)]);

    /// <summary>A call must succeed. Of its extra fields, one follows the pseudo-headers and one comes last.</summary>
    private static Check Serves(
        string authority = "localhost", string scheme = "http", byte[]? pseudo = null, byte[]? field = null) =>
        async connection =>
        {
            int id = connection.NextStream();
            byte[] block =
            [
                .. Field(":method", "POST"), .. Field(":scheme", scheme), .. Field(":path", EchoHost.Range),
                .. Field(":authority", authority), .. pseudo ?? [], .. Field("content-type", "application/grpc"),
                .. field ?? [],
            ];
            await connection.Client.SendAsync(Open(id) with { Payload = block }, Body(id));
            Assert.Equal(Ok, await connection.ResultAsync(id));
            await connection.CheckAsync();
        };

    /// <summary>The handler cannot send its first response, so it stops reading and the window does not grow.</summary>
    private static async Task ExceedWindowAsync(WatchedConnection connection)
    {
        const int InitialWindow = 4;
        int id = connection.NextStream();
        byte[] messages = [.. Enumerable.Repeat(GrpcClient.Frame([]), 3000).SelectMany(static bytes => bytes)];
        var data = new Frame(Frame.Data, 0, id, messages);
        await connection.Client.SendAsync(
        [
            new Frame(Frame.Settings, 0, 0, [0, InitialWindow, 0, 0, 0, 0]), Open(id, EchoHost.Watch),
            .. Enumerable.Repeat(data, 2 * connection.Settings[InitialWindow] / messages.Length),
        ]);
        Assert.Equal("reset FlowControl", await connection.ResultAsync(id));
        await connection.Client.SendAsync(new Frame(Frame.Settings, 0, 0, [0, InitialWindow, 0, 1, 0, 0]));
        await connection.CheckAsync();
    }

    /// <summary>Like the Node.js client, neither ends nor resets the streams that the server has ended.</summary>
    private static async Task FailManyCallsAsync(WatchedConnection connection)
    {
        for (int i = 0; i < 1000; i++)
        {
            int id = connection.NextStream();
            await connection.Client.SendAsync(Open(id, "/etcdserverpb.Watch/Missing"));
            Assert.Equal("status 12", await connection.ResultAsync(id));
        }
    }

    private static async Task PingTooOftenAsync(WatchedConnection connection)
    {
        const int Pings = 10;
        await connection.Client.SendAsync([.. Enumerable.Repeat(new Frame(Frame.Ping, 0, 0, new byte[8]), Pings)]);
        await connection.ReadUntilAsync(() => connection.PingsAcknowledged == Pings);
        Assert.Equal((Http2Error.EnhanceYourCalm, "too_many_pings"), connection.GoAway);
    }
}
