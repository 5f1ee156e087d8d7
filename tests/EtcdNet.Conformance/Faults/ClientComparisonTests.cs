using System.Globalization;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Faults;

/// <summary>Runs the same scenario on etcd and on this build, and fails if a real client does worse here.</summary>
[Trait("needs", "tools")]
public sealed class ClientComparisonTests(ITestOutputHelper output)
{
    private const string Pause = "pause-";
    private const string Cancellations = "cancellations";

    private static readonly string[] s_scenarios =
    [
        "pause-1", "pause-4", "pause-13", "pause-20", "lossy-link", "slow-link", "rolling-restart", "large-deletion",
        Cancellations,
    ];

    /// <summary>Every scenario on every route. Clients log in on half of the rows.</summary>
    public static TheoryData<string, Route, bool> AllRows()
    {
        TheoryData<string, Route, bool> rows = [];
        foreach ((int index, string scenario) in s_scenarios.Index())
        {
            foreach (Route route in Enum.GetValues<Route>())
                rows.Add(scenario, route, (index + (int)route) % 2 == 1);
        }
        return rows;
    }

    [Theory]
    [InlineData("pause-4", Route.One, false)]
    [InlineData("pause-13", Route.One, false)]
    public Task No_client_does_worse_than_on_etcd(string scenario, Route route, bool hasLogin) =>
        CompareAsync(scenario, route, hasLogin, hasKubernetes: false);

    [Fact]
    public Task Cancellations_and_short_deadlines_end_only_their_own_calls() =>
        CompareAsync(Cancellations, Route.One, hasLogin: false, hasKubernetes: true);

    [Theory]
    [Trait("tier", "release")]
    [MemberData(nameof(AllRows))]
    public Task No_client_does_worse_in_any_scenario(string scenario, Route route, bool hasLogin) =>
        CompareAsync(scenario, route, hasLogin, hasKubernetes: !hasLogin);

    [Theory]
    [Trait("tier", "release")]
    [InlineData("replacement-during-failure")]
    [InlineData("repeated-join")]
    [InlineData("late-third-member")]
    [InlineData("four-of-five")]
    [InlineData("ipv6")]
    [InlineData("dead-ipv6")]
    [InlineData("swapped-addresses")]
    [InlineData("nat")]
    [InlineData("distance")]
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
        ServerTarget[] servers = [ServerTarget.Oracle, ServerTarget.UnderTest];

        List<string>[] failures = await Task.WhenAll(servers.Select(run));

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
