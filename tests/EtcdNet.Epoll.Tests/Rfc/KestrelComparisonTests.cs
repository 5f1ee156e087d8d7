using System.Net;
using EtcdNet.Epoll.Protocol;
using EtcdNet.Testing;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Xunit.Abstractions;

namespace EtcdNet.Epoll.Tests.Rfc;

/// <summary>
/// Sends the same random frames to this server and to stock Kestrel, and compares the outcome of every step.
/// ETCDNET_KESTREL_ROUNDS sets the number of connections.
/// </summary>
public sealed class KestrelComparisonTests(ITestOutputHelper output)
{
    private const int StepsMax = 40;

    [Fact]
    public async Task Random_frames_have_the_same_outcome_as_on_Kestrel()
    {
        int seed = TestSeed.Next();
        await using var server = new TestServer();
        using KestrelServer kestrel = CreateKestrel(out ListenOptions listener);
        await kestrel.StartAsync(new TestApplication(), CancellationToken.None);
        SortedDictionary<string, int> counts = [];
        int rounds = TestSeed.Setting("ETCDNET_KESTREL_ROUNDS", 150);
        for (int round = 0; round < rounds; round++)
        {
            using TestClient ours = await server.ConnectAsync();
            using TestClient theirs = await TestClient.ConnectAsync(listener.IPEndPoint!.Port);
            await foreach (string result in CompareAsync(unchecked(seed + round), ours, theirs))
                counts[result] = counts.GetValueOrDefault(result) + 1;
        }
        foreach ((string result, int count) in counts)
            output.WriteLine($"{count,8} {result}");
        Assert.Contains("the same response", counts.Keys);
        Assert.Contains("the same rejection", counts.Keys);
    }

    /// <summary>Returns why a difference is tolerated, or null if it is not.</summary>
    private static string? Tolerate(Step step, Rejection? ours, Rejection? kestrel) => (ours, kestrel) switch
    {
        ({ Stream: > 0 }, { Stream: 0 }) when ours.Code == kestrel.Code =>
            "Kestrel treats a stream error as a connection error (RFC 9113, 5.4.1)",
        ({ Stream: 0, Code: Http2Error.Protocol }, { Stream: 0, Code: Http2Error.StreamClosed })
            when step.Name == "HEADERS on a closed stream" =>
            "reopening a stream is PROTOCOL_ERROR (5.1.1) or STREAM_CLOSED (5.1)",
        (null, { Stream: 0 }) when step.Name is "idle stream" or "field te=gzip" or "self-dependency" =>
            "like grpc-go, this server ignores some frames and fields (see the deviations in ConformanceTests)",
        // In the remaining cases Kestrel departs from the RFCs.
        ({ Stream: > 0, Code: Http2Error.Protocol }, null) when step.Name is "field x y=1" =>
            "Kestrel accepts fields that RFC 9113, 8.2 forbids",
        ({ Stream: 0, Code: Http2Error.Compression }, { Stream: 0, Code: Http2Error.Internal })
            when step.Frames is [{ Payload: [.., 0x80] }] =>
            "Kestrel reports HPACK index 0 as INTERNAL_ERROR",
        (_, { Stream: 0, Code: Http2Error.Protocol }) when HasOnlyPadding(step.Frames[0]) =>
            "Kestrel rejects a HEADERS frame that has only padding",
        _ => null,
    };

    private static bool HasOnlyPadding(Frame frame) =>
        frame.Type == Frame.Headers && (frame.Flags & Frame.Padded) != 0
        && frame.Payload[0] == frame.Payload.Length - 1;

    private static async IAsyncEnumerable<string> CompareAsync(int seed, TestClient ours, TestClient kestrel)
    {
        var generator = new FrameGenerator(new Random(seed));
        for (int i = 0; i < StepsMax && !ours.IsClosed; i++)
        {
            Step step = generator.Next();
            Outcome actual = await RunAsync(ours, step);
            Outcome expected = await RunAsync(kestrel, step);
            if (actual != expected)
            {
                // The states of the servers differ from here on.
                string? reason = Tolerate(step, actual.Rejection, expected.Rejection);
                Assert.True(reason is not null, $"seed {seed}, step {i} ({step.Name}): {actual}, Kestrel: {expected}");
                yield return reason;
                yield break;
            }
            if (actual.Rejection is { } rejection)
                generator.Abandon(rejection.Stream);
            yield return actual.Rejection is not null ? "the same rejection"
                : step.Completes ? "the same response" : "accepted by both";
        }
    }

    private static async Task<Outcome> RunAsync(TestClient client, Step step)
    {
        int known = client.Rejections.Count;
        await client.ExchangeAsync(step.Frames);
        Response response = client.ResponseOf(step.Stream);
        await client.ReadUntilAsync(() => client.Rejections.Count > known || step.Stream == 0
            || (step.Completes ? response.IsComplete : response.Fields.Count > 0));
        if (client.Rejections.Count > known)
            return new Outcome(client.Rejections[known], "");
        return new Outcome(null, client.IsClosed ? "closed" : $"{response.Fields.FirstOrDefault()} {response.Body}");
    }

    private static KestrelServer CreateKestrel(out ListenOptions listener)
    {
        // Kestrel's encoder refers to evicted entries after a client has lowered the table size.
        var options = new KestrelServerOptions { AllowResponseHeaderCompression = false };
        // This leaves no timer that a slow test machine could trigger.
        options.Limits.MinRequestBodyDataRate = options.Limits.MinResponseDataRate = null;
        ListenOptions? created = null;
        options.Listen(IPAddress.Loopback, 0, listen => (created = listen).Protocols = HttpProtocols.Http2);
        listener = created!;
        NullLoggerFactory log = NullLoggerFactory.Instance;
        var sockets = new SocketTransportFactory(Options.Create(new SocketTransportOptions()), log);
        return new KestrelServer(Options.Create(options), sockets, log);
    }

    private sealed record Outcome(Rejection? Rejection, string Response);
}
