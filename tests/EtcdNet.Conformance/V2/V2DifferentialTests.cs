using EtcdNet.Testing;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.V2;

/// <summary>
/// Compares random v2 sessions with etcd 3.5. Environment: ETCDNET_V2_REQUESTS (default 5,000), ETCDNET_SEED.
/// </summary>
public sealed class V2DifferentialTests(ITestOutputHelper output)
{
    private const int DefaultRequests = 5_000;

    private static readonly string[] _requiredOutcomes =
    [
        "get", "set", "create", "update", "delete", "compareAndSwap", "compareAndDelete",
        "wait set", "indexed set", "stream set", "stream delete", "status 201", "status 301", "status 405",
        "error 100", "error 101", "error 102", "error 104", "error 105", "error 107", "error 108", "error 201",
        "error 202", "error 203", "error 209", "error 210", "error 211", "error 212", "error 401", "refresh",
    ];

    [Fact]
    public async Task Random_sessions_get_the_same_responses_as_from_etcd()
    {
        var requests = Soak.Size("ETCDNET_V2_REQUESTS", DefaultRequests, soak: 10 * DefaultRequests);
        var seed = TestSeed.Next();
        var target = ServerTarget.Oracle;
        output.WriteLine($"seed {seed}, {requests} requests");
        await using var etcd = await V2Connection.StartServerAsync(target);
        await using var server = await V2Connection.StartServerAsync(ServerTarget.UnderTest);
        using var oracle = new V2Connection(etcd);
        using var subject = new V2Connection(server);
        var pair = new V2ServerPair(oracle, subject, output.WriteLine);

        await new V2RandomSession(pair, new Random(seed)).RunAsync(requests);

        output.WriteLine(string.Join(", ", pair.Coverage.Select(entry => $"{entry.Key}: {entry.Value}")));
        Assert.True(pair.Differences.Count == 0, $"seed {seed}:\n{string.Join('\n', pair.Differences)}");
        if (requests >= DefaultRequests)
            Assert.Empty(_requiredOutcomes.Except(pair.Coverage.Keys));
    }
}
