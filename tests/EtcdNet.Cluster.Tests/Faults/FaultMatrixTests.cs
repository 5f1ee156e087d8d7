using EtcdNet.Testing;
using EtcdNet.Testing.Matrix;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Faults;

/// <summary>
/// Runs a selection of the fault matrix, which the benchmark <c>faults</c> shares. The soak runs all rows.
/// ETCDNET_MATRIX selects other rows by parts of their names, separated by commas.
/// </summary>
public sealed class FaultMatrixTests(ITestOutputHelper output)
{
    /// <summary>Outlasts the time after which a member counts as stalled.</summary>
    private static readonly TimeSpan s_duration = TimeSpan.FromSeconds(6);

    public static TheoryData<bool> Redirections => [.. Soak.Rows([true], false)];

    [Fact]
    [DependsOnTime]
    public Task Clients_keep_working_and_health_checks_agree_with_them() =>
        RunAsync("frozen-wal-leader,partition-follower,wrong-mtu-leader", redirectsEarly: true);

    [Fact]
    [DependsOnTime]
    public Task Clients_keep_working_with_the_default_settings() =>
        RunAsync("frozen-wal-leader,partition-follower", redirectsEarly: false);

    /// <summary>One of these rows loads both cores, and an election fails most of them.</summary>
    [Theory]
    [RunsAlone]
    [MemberData(nameof(Redirections))]
    public Task Clients_outlast_a_fault_of_all_members(bool redirectsEarly) =>
        RunAsync("all-paused", redirectsEarly, affectsAll: true);

    private async Task RunAsync(string selection, bool redirectsEarly, bool affectsAll = false)
    {
        ServerTarget.RequireEtcdNet();
        int seed = TestSeed.Next();
        string wanted = Environment.GetEnvironmentVariable("ETCDNET_MATRIX") ?? "";
        string[] words = wanted.Length > 0 ? wanted.Split(',') : Soak.IsOn ? [] : selection.Split(',');
        MatrixRow[] rows = [.. MatrixRow.Matching(words).Where(row => (row.Scope == FaultScope.All) == affectsAll)];
        Assert.SkipWhen(rows.Length == 0, "ETCDNET_MATRIX selects no row of this test");
        await using var matrix = new FaultMatrix(ServerTarget.UnderTest, seed)
        {
            DuringFault = (run, elapsed) => DuringFaultAsync(run, elapsed, redirectsEarly),
            AfterFault = AfterFaultAsync,
            RedirectsEarly = redirectsEarly,
        };
        var failures = new List<string>();
        foreach (MatrixRow row in rows)
        {
            try
            {
                MatrixResult result =
                    await matrix.RunAsync(row, row.Scope == FaultScope.All ? FaultMatrix.FullDuration : s_duration);
                Tell($"{row.Name}: {result}");
                if (Violation(row, result, redirectsEarly) is { } violation)
                    failures.Add($"{row.Name}: {violation}: {result}\nlogs: {matrix.LogsOf(row)}");
            }
            catch (InvalidOperationException error)
            {
                Tell(error.Message);
                failures.Add(error.Message);
            }
        }

        Assert.True(failures.Count == 0, $"seed {seed}\n{string.Join('\n', failures)}");
    }

    /// <summary>
    /// When all members pause, they lose their leader, and etcd also ends the watches that need one. By default, the
    /// same holds on an isolated member.
    /// </summary>
    private static string? Violation(MatrixRow row, MatrixResult result, bool redirectsEarly)
    {
        bool mayEndWatches = row.IsPause || (!redirectsEarly && row.CanIsolate && result.LostWithLeader == 0);
        bool isHarmless = row is { Scope: FaultScope.All, IsPause: false };
        return result switch
        {
            { LostLeases: > 0 } => "leases were lost",
            { LostWatches: > 0 } when !mayEndWatches => "watches were lost",
            { LostEarlier: > 0 } => "leases or watches were lost without a fault",
            { Terms: > 0 } when isHarmless => "the leader changed",
            { Rejections: > 0 } when isHarmless => "calls were rejected",
            _ => null,
        };
    }

    private static async Task DuringFaultAsync(MatrixRun run, Task elapsed, bool redirectsEarly)
    {
        using var probe = new HealthProbe(run.Cluster);
        Task settled = run.Row.IsPause ? elapsed : SettleAsync();
        var answering = run.Cluster.Where((_, member) => run.VerdictOf(member) != Verdict.Silent);
        await Task.WhenAll(settled, probe.StaysLiveAsync(answering, settled));

        async Task SettleAsync()
        {
            await elapsed;
            // By default, a member that is behind keeps its watches, which are silent until it recovers.
            IEnumerable<ServerProcess> behind = run.Cluster.Where((_, member) =>
                !redirectsEarly && run.VerdictOf(member) is not (Verdict.Works or Verdict.Silent));
            await run.Load.WorksAsync([.. behind.Select(static member => member.ClientUrl.Host)]);
            await probe.AgreeAsync(run.VerdictOf, hasFault: true);
        }
    }

    private static async Task AfterFaultAsync(MatrixRun run)
    {
        using var probe = new HealthProbe(run.Cluster);
        await probe.AgreeAsync(static _ => Verdict.Works, hasFault: false);
    }

    private void Tell(string line)
    {
        output.WriteLine(line);
        Console.Error.WriteLine(line);
    }
}
