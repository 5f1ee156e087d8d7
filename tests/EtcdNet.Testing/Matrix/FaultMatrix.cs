using System.Diagnostics;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Histories;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;
using Xunit;
using Xunit.Sdk;

namespace EtcdNet.Testing.Matrix;

/// <summary>
/// Runs rows one after the other on one cluster, with new clients for each, and verifies the history of each row. The
/// cluster is replaced after a row fails. Not thread-safe.
/// </summary>
public sealed class FaultMatrix(ServerTarget target, int seed) : IAsyncDisposable
{
    /// <summary>The number of members.</summary>
    public const int Size = 3;

    private ProcessCluster? _cluster;
    private HistoryJudge _judge = new();
    private long _judged;
    private int _phase;

    /// <summary>A length of a fault that outlasts a lease.</summary>
    public static TimeSpan FullDuration { get; } = TimeSpan.FromSeconds(15);

    /// <summary>Whether EtcdNet is told that all clients know all endpoints.</summary>
    public bool RedirectsEarly { get; init; }

    /// <summary>Whether each client knows only one member. The clients are spread over the members.</summary>
    public bool HasOneEndpoint { get; init; }

    /// <summary>Runs while the fault lasts, and prolongs it. Its task argument completes after the duration.</summary>
    public Func<MatrixRun, Task, Task> DuringFault { get; init; } = static (_, elapsed) => elapsed;

    /// <summary>Runs after the repair, once the clients work again.</summary>
    public Func<MatrixRun, Task> AfterFault { get; init; } = static _ => Task.CompletedTask;

    /// <summary>Returns the directory with the logs of the members and the clients during a row.</summary>
    public string LogsOf(MatrixRow row) =>
        Path.Combine(
            ServerTarget.Artifacts(), "cluster-logs", $"matrix-{target.Name.Split(' ')[0]}",
            RedirectsEarly ? $"{row.Name}-early-redirect" : row.Name);

    /// <summary>Runs a row, with a fault that lasts for at least the given time.</summary>
    /// <exception cref="InvalidOperationException">The row failed. The message names the logs.</exception>
    public async Task<MatrixResult> RunAsync(MatrixRow row, TimeSpan duration)
    {
        ProcessCluster cluster = _cluster ??= await ProcessCluster.StartAsync(new()
        {
            Target = target, Size = Size, HasTls = true, HasAuthentication = true, HasNamespaces = true,
            Disks = ClusterDisks.DataAndWal, HasSlowSyncs = true, HeapMebibytes = 512,
            Flags = RedirectsEarly && target.IsEtcdNet ? ["--etcdnet-early-redirect"] : [],
        });
        int[] logged = [.. cluster.Select(static member => member.Log.Length)];
        var log = new CallLog();
        try
        {
            return await RunAsync(cluster, row, duration, log);
        }
        catch (Exception error) when (error is not SkipException)
        {
            await DisposeAsync();
            throw new InvalidOperationException($"{row.Name}: {error.Message}\nlogs: {LogsOf(row)}", error);
        }
        finally
        {
            string folder = Directory.CreateDirectory(LogsOf(row)).FullName;
            await File.WriteAllLinesAsync(Path.Combine(folder, "clients.log"), log.Notes);
            foreach ((ServerProcess member, int start) in cluster.Zip(logged))
                await File.WriteAllTextAsync(Path.Combine(folder, $"{member.Name}.log"), member.Log[start..]);
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        ProcessCluster? cluster = _cluster;
        (_cluster, _judge, _judged) = (null, new HistoryJudge(), 0);
        if (cluster is not null)
            await cluster.DisposeAsync();
    }

    private async Task<MatrixResult> RunAsync(ProcessCluster cluster, MatrixRow row, TimeSpan duration, CallLog log)
    {
        (int leader, ulong term) = await cluster.HealthyAsync();
        int victim = row.Scope == FaultScope.Follower ? (leader + 1) % Size : leader;
        // A server cannot help the clients of a member that does not answer, so they use the others.
        int absent = row is { Verdict: Verdict.Silent, IsPause: false } ? victim : -1;
        Uri[] urls = [.. cluster.Select(static member => member.ClientUrl)];
        var endpoints = new Endpoints(urls.Where((_, member) => member != absent)) { Tls = cluster.Security.Root };
        await using var load = new MatrixLoad(cluster, row, endpoints, log) { HasOneEndpoint = HasOneEndpoint };
        await load.StartAsync(++_phase, seed, _judged + 1);
        // Repeat the preparation if an election has changed the roles.
        if (await cluster.HealthyAsync() != (leader, term))
        {
            await JudgeAsync(cluster, load, urls);
            await load.DisposeAsync();
            return await RunAsync(cluster, row, duration, log);
        }

        var run = new MatrixRun(row, cluster, load, victim, (leader + 2) % Size);
        int lostEarlier = load.TakeLosses();
        log.Note($"fault {row.Name} begins; leader m{leader}, victim m{victim} at {urls[victim].Host}");
        (long start, int rejections) = (Stopwatch.GetTimestamp(), log.Rejections);
        await row.InjectAsync(run);
        Task elapsed = SimulatedDelay.PassAsync(duration);
        await Task.WhenAll(elapsed, DuringFault(run, elapsed));
        (long end, rejections) = (Stopwatch.GetTimestamp(), log.Rejections - rejections);
        log.Note("fault ends");
        await load.EndFloodAsync();
        await cluster.RepairAsync();
        ulong termAfter = (await cluster.HealthyAsync()).Term;
        await load.WorksAsync();
        await AfterFault(run);
        await JudgeAsync(cluster, load, urls);
        return new MatrixResult(
            Stopwatch.GetElapsedTime(start, end),
            log.Outage(start, end),
            load.LostLeases,
            load.LostWatches,
            load.WatchesLostWithLeader,
            lostEarlier,
            rejections,
            (int)(termAfter - term));
    }

    private async Task JudgeAsync(ProcessCluster cluster, MatrixLoad load, Uri[] members)
    {
        List<ClientOperation> operations = await load.StopCallsAsync();
        long last = Registers.RevisionOf(
            await cluster.Members[0].CallAsync<TxnResponse>("KV/Txn", Registers.EndMarker()));
        List<StoreEvent> truth = await EventWatcher.ReadAgreedAsync(members, _judged + 1, last, cluster.Security.Root);
        _judge.Judge(operations, truth[..^1]);
        await load.VerifyWatchesAsync(operations, truth);
        _judged = last;
    }
}
