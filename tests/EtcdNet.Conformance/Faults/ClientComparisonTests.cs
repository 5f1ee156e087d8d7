using System.Globalization;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Faults;

/// <summary>Runs real clients through faults, and fails if one does worse on this build than on etcd.</summary>
[DependsOnTime]
public sealed class ClientComparisonTests(ITestOutputHelper output)
{
    private const string Pause = "pause-";
    private const string Cancellations = "cancellations";

    private static readonly string[] s_scenarios =
    [
        "pause-1", "pause-4", "pause-13", "pause-20", "lossy-link", "slow-link", "rolling-restart", "large-deletion",
        Cancellations,
    ];

    /// <summary>The soak has every scenario on every route. Clients log in on half of those rows.</summary>
    public static TheoryData<string, Route, bool> Rows =>
    [
        .. Soak.Rows(
            [("pause-13", Route.One, true), (Cancellations, Route.One, false)],
            from scenario in s_scenarios.Index()
            from route in Enum.GetValues<Route>()
            select (scenario.Item, route, (scenario.Index + (int)route) % 2 == 1)),
    ];

    public static TheoryData<string> SituationRows =>
    [
        .. Soak.Rows(
            ["replacement-during-failure"], "repeated-join", "late-third-member", "four-of-five", "ipv6", "dead-ipv6",
            "swapped-addresses", "nat", "distance"),
    ];

    [Theory]
    [MemberData(nameof(Rows))]
    public Task No_client_does_worse_than_on_etcd(string scenario, Route route, bool hasLogin) =>
        CompareAsync(scenario, route, hasLogin, hasKubernetes: !hasLogin);

    [Theory]
    [MemberData(nameof(SituationRows))]
    public Task A_running_majority_serves_in_every_situation(string situation) =>
        CompareAsync(server => Situations.RunAsync(situation, server));

    private static Task PlayAsync(string scenario, ComparedCluster side) => scenario switch
    {
        "lossy-link" => BreakLinkAsync(side, () => side.Cluster.Network.LoseAsync(side.Faulty.Number)),
        "slow-link" => BreakLinkAsync(side, () => side.Cluster.Network.SlowAsync(side.Faulty.Number)),
        "rolling-restart" => RestartAsync(side),
        "large-deletion" => DeleteAsync(side),
        Cancellations => AbandonAsync(side),
        _ => PauseAsync(side, int.Parse(scenario[Pause.Length..], CultureInfo.InvariantCulture)),
    };

    private static async Task PauseAsync(ComparedCluster side, int seconds)
    {
        await side.Faulty.Disk!.FreezeAsync();
        Task pause = SimulatedDelay.PassAsync(TimeSpan.FromSeconds(seconds));
        // Calls that wait for longer than the request timeout fail on both servers, so these start near the end.
        await SimulatedDelay.PassAsync(TimeSpan.FromSeconds(Math.Max(0, seconds - 3)));
        Task calls = side.CallAsync("during the pause");
        await pause;
        await side.Faulty.Disk.ThawAsync();
        await calls;
    }

    private static async Task BreakLinkAsync(ComparedCluster side, Func<Task> begin)
    {
        await begin();
        for (int round = 1; round <= 3; round++)
        {
            await SimulatedDelay.PassAsync(TimeSpan.FromSeconds(4));
            await side.CallAsync($"in round {round}");
        }
    }

    private static async Task RestartAsync(ComparedCluster side)
    {
        foreach (ClusterMember member in side.Cluster.Members)
            await side.RestartAsync(member);
        // Whether a first call finds its connection closed depends on the client's timing.
        await side.CallAsync("after the restarts", attempts: 3);
    }

    private static async Task DeleteAsync(ComparedCluster side)
    {
        foreach (int[] numbers in Enumerable.Range(0, 50_000).Chunk(128))
        {
            var txn = new TxnRequest();
            txn.Success.AddRange(numbers.Select(static number =>
                new RequestOp { RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8($"many/{number}") } }));
            await side.Leader.CallAsync<TxnResponse>("KV/Txn", txn);
        }
        var all = new DeleteRangeRequest
        {
            Key = ByteString.CopyFromUtf8("many/"),
            RangeEnd = ByteString.CopyFromUtf8("many0"),
        };
        await Task.WhenAll(
            side.Leader.CallAsync<DeleteRangeResponse>("KV/DeleteRange", all), side.CallAsync("during the deletion"));
    }

    /// <summary>
    /// The waits double from 25 µs to 26 ms, so that calls end before they are sent, during the upload, in the server
    /// and during the response. Most of the races are at the start of a call, so half of the waits are zero.
    /// </summary>
    private static Task AbandonAsync(ComparedCluster side) => side.AbandonAsync(
    [
        .. Enumerable.Range(0, 44).SelectMany(static i => (int[])[25 << (i % 11), 0])
            .Select(static microseconds => TimeSpan.FromMicroseconds(microseconds)),
    ]);

    private async Task CompareAsync(Func<ServerTarget, Task<List<string>>> run)
    {
        ServerTarget.RequireEtcdNet();
        // No client fails on etcd in the rows of an ordinary run, so only the soak needs to ask it.
        Task<List<string>> onEtcd = Soak.IsOn ? run(ServerTarget.Oracle) : Task.FromResult<List<string>>([]);

        List<string>[] failures = await Task.WhenAll(onEtcd, run(ServerTarget.UnderTest));

        output.WriteLine($"etcd: {string.Join(", ", failures[0])}\nEtcdNet: {string.Join(", ", failures[1])}");
        Assert.Empty(failures[1].Except(failures[0]));
    }

    private Task CompareAsync(string scenario, Route route, bool hasLogin, bool hasKubernetes)
    {
        return CompareAsync(RunAsync);

        async Task<List<string>> RunAsync(ServerTarget server)
        {
            await using ProcessCluster cluster = await ProcessCluster.StartAsync(
                new(test: $"{scenario}-{route}-{server.Name.Split(' ')[0]}")
                {
                    Target = server,
                    HasAuthentication = hasLogin,
                    HasNamespaces = scenario.EndsWith("-link", StringComparison.Ordinal),
                    Disks = scenario.StartsWith(Pause, StringComparison.Ordinal)
                        ? ClusterDisks.Data
                        : ClusterDisks.None,
                });
            await using var side = new ComparedCluster(cluster, await cluster.LeaderAsync());
            await side.StartAsync(route, hasKubernetes);
            await PlayAsync(scenario, side);
            await side.FinishAsync();
            return side.Failures;
        }
    }
}
