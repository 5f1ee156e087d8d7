using System.Diagnostics;
using System.Net;
using EtcdNet.Testing;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Overload;

/// <summary>Overloads members that have real memory limits. docs/internals/testing.md lists the settings.</summary>
[RunsAlone]
public sealed class OverloadTests(ITestOutputHelper output)
{
    private const int UsualClients = 2000;
    private const int UsualSeconds = 20;

    private readonly int _clients = Soak.Size("ETCDNET_OVERLOAD_CLIENTS", UsualClients, soak: UsualClients);
    private readonly int _seconds = Soak.Size("ETCDNET_OVERLOAD_SECONDS", UsualSeconds, soak: 1200);
    private readonly string[] _kinds = (Environment.GetEnvironmentVariable("ETCDNET_OVERLOAD_KINDS") ?? "")
        .Split(',', StringSplitOptions.RemoveEmptyEntries);

    private readonly CallLog _log = new();
    private string _phase = "setup";
    private LimitedMember[] _members = [];

    public static TheoryData<int> ContainerSizes => [.. Soak.Rows([128], 256)];

    private string Peaks => string.Join(", ", _members.Select(static member => member.PeakBytes >> 20)) + " MiB";

    [Fact]
    public void The_load_has_every_RPC() => Assert.Equal(
        RpcSamples.Methods.Keys.Select(RpcSamples.PathOf).Order(),
        LoadCatalog.All(new LoadData()).Where(static request => request.Wire == Wire.Grpc)
            .Select(static request => request.Path).Distinct().Order());

    [Theory]
    [MemberData(nameof(ContainerSizes))]
    public async Task Members_survive_and_serve_steady_clients(int mebibytes)
    {
        ServerTarget.RequireNative();
        int seed = TestSeed.Next($"{mebibytes}");
        output.WriteLine($"seed {seed}");
        await using var cluster = await ProcessCluster.StartAsync(new()
        {
            HasTls = true, HasAuthentication = true, MemoryMebibytes = mebibytes,
            Flags = ["--enable-v2", "--election-timeout=5000", $"--quota-backend-bytes={8L << 30}"],
        });
        _members = [.. cluster.Members.Select(member => new LimitedMember(member, (long)mebibytes << 20))];
        output.WriteLine(cluster.Members[0].Cgroup is null ? "limited by the heap size" : "limited by a cgroup");
        // Canceling thousands of calls occupies threads for seconds, which must not delay the steady clients.
        ThreadPool.GetMinThreads(out int workers, out int ports);
        ThreadPool.SetMinThreads(Math.Max(workers, 8), ports);
        try
        {
            // xUnit's synchronization context has only two threads.
            await Task.Run(() => RunAsync(cluster, seed));
        }
        catch (Exception error)
        {
            throw new InvalidOperationException($"seed {seed}, {_phase}; logs: {cluster.Logs}", error);
        }
        finally
        {
            ThreadPool.SetMinThreads(workers, ports);
            output.WriteLine($"peak anonymous memory: {Peaks}");
            await File.WriteAllLinesAsync(Path.Combine(cluster.Logs, "clients.log"), _log.Notes);
        }
    }

    /// <summary>Runs work while checking the members and clients, and cancels it as soon as a check fails.</summary>
    private async Task SuperviseAsync(SteadyClients? steady, Func<CancellationToken, Task> work)
    {
        using var stop = new CancellationTokenSource();
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
        Task working = work(stop.Token);
        try
        {
            for (bool isDone = false; !isDone; await timer.WaitForNextTickAsync())
            {
                isDone = working.IsCompleted;
                await Task.WhenAll(_members.Select(static member => member.CheckAsync()));
                await (steady?.CheckAsync() ?? Task.CompletedTask);
            }

            await working;
        }
        finally
        {
            await stop.CancelAsync();
            await working.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task RunAsync(ProcessCluster cluster, int seed)
    {
        var data = new LoadData();
        await data.CreateAsync(cluster.RootEndpoints);
        var crowd = new Crowd(cluster, Wanted(LoadCatalog.All(data)), data.Token);
        var idle = await BudgetsAsync(cluster);
        await using (var steady = new SteadyClients(cluster.RootEndpoints, _log))
        {
            await steady.StartAsync(data);
            try
            {
                await SuperviseAsync(steady, stop => LoadAsync(cluster, crowd, steady, seed, stop));
            }
            finally
            {
                output.WriteLine(string.Join('\n', crowd.Summary().Append(steady.Summary)));
            }
        }

        Enter("return to idle");
        await SuperviseAsync(null, _ => ReturnToIdleAsync(cluster, idle));
    }

    private async Task LoadAsync(
        ProcessCluster cluster, Crowd crowd, SteadyClients steady, int seed, CancellationToken stop)
    {
        double shortages = await ShortagesAsync(cluster);
        long start = Stopwatch.GetTimestamp();
        foreach (LoadPhase phase in LoadPhase.Plan(seed, _seconds, _clients, crowd.Kinds))
        {
            stop.ThrowIfCancellationRequested();
            Enter(phase.ToString());
            await crowd.RunAsync(phase, stop);
        }

        bool isFull = _kinds.Length == 0 && _clients >= UsualClients && _seconds >= UsualSeconds;
        Assert.True(crowd.Successes > (isFull ? 100 : 0), $"only {crowd.Successes} requests succeeded");
        Assert.True(!isFull || steady.WereServedAfter(start), "a steady client was not served during the load");
        Enter("requests after the load");
        await Task.WhenAll(cluster.RootEndpoints.All
            .Select((url, i) => crowd.ProbeAsync(url, i == 0 ? HttpVersion.Version11 : HttpVersion.Version20, stop))
            .Append(steady.VerifyAsync(stop)));
        Assert.True(!isFull || await ShortagesAsync(cluster) > shortages, "the load did not reach the budget");
    }

    private Task<Dictionary<string, double>[]> BudgetsAsync(ProcessCluster cluster) =>
        Task.WhenAll(_members.Select(member => member.BudgetAsync(cluster.Security.Root)));

    private async Task<double> ShortagesAsync(ProcessCluster cluster) =>
        (await BudgetsAsync(cluster)).SelectMany(static budget => budget)
            .Where(static metric => metric.Key is "waits_total" or "rejections_total" or "closed_connections_total")
            .Sum(static metric => metric.Value);

    private async Task ReturnToIdleAsync(ProcessCluster cluster, Dictionary<string, double>[] idle)
    {
        Assert.True(idle[0].ContainsKey("bytes"), "the server has no memory budget");
        var now = idle;
        try
        {
            await Deadline.UntilAsync(
                async () => (now = await BudgetsAsync(cluster)).Zip(idle).All(IsNearIdle),
                LimitedMember.Patience,
                "the budget's usage to return to near idle");
        }
        finally
        {
            foreach (var budget in now)
                output.WriteLine("budget: " + string.Join(", ", budget.Select(static m => $"{m.Key} {m.Value}")));
        }

        static bool IsNearIdle((Dictionary<string, double> Now, Dictionary<string, double> Idle) budget) =>
            new[] { "sessions", "reserved", "buffers" }.Select(static use => $"used_bytes{{use=\"{use}\"}}")
                .All(gauge => budget.Now[gauge] <= budget.Idle[gauge] + (budget.Idle["bytes"] / 32));
    }

    private LoadRequest[] Wanted(LoadRequest[] all)
    {
        string[] known = [.. all.Select(static request => request.Kind).Distinct()];
        Assert.True(_kinds.All(kind => known.Contains(kind.TrimStart('-'))), $"kinds: {string.Join(',', known)}");
        bool onlyExcludes = _kinds.All(static kind => kind[0] == '-');
        return Array.FindAll(
            all, request => onlyExcludes ? !_kinds.Contains("-" + request.Kind) : _kinds.Contains(request.Kind));
    }

    private void Enter(string phase)
    {
        _phase = phase;
        _log.Note(phase);
        Console.Error.WriteLine($"{DateTime.UtcNow:HH:mm:ss} {phase} (peaks so far: {Peaks})");
    }
}
