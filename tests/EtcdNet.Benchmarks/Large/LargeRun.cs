using System.Diagnostics;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Large;

/// <summary>
/// Loads one server and measures its maintenance. The steps are ordered so that at most two copies of the data exist at
/// a time, and so that the background scrub after the restart does not disturb another step.
/// </summary>
internal sealed class LargeRun
{
    private const int Connections = 8;
    private const int PutsPerSecond = 1000;

    // More than the snapshot count plus the 5,000 retained entries, so that a learner needs a snapshot in every etcd
    // version, and a restart does not read the WAL of the entire load.
    private const int SmallPuts = 16_000;
    private const int SmallPutClients = 100;

    // A learner has caught up when it is this many entries behind, which is 100 ms of the load.
    private const ulong LagMax = 100;

    // A longer write stall prints the servers' logs.
    private const int SlowStallMilliseconds = 1000;
    private const int LogTailLines = 30;

    private static readonly TimeSpan _slowStep = TimeSpan.FromMinutes(2);
    private static readonly string[] _flags = ["--quota-backend-bytes", "1099511627776", "--snapshot-count", "10000"];
    private static readonly TimeSpan _limit = TimeSpan.FromMinutes(30);

    private readonly ServerTarget _target;
    private readonly string _tools;
    private readonly TempDirectory _files;
    private readonly StallMeter _machine;
    private readonly StoreSample _sample;
    private readonly LargeFigures _figures;

    // The servers of the current step.
    private readonly List<ServerProcess> _servers = [];

    private LargeRun(ServerTarget target, StoreShape shape, string tools, TempDirectory files, StallMeter machine)
    {
        (_target, _tools, _files, _machine) = (target, tools, files, machine);
        (_sample, _figures) = (new StoreSample(shape), new LargeFigures(target.Name));
    }

    private string SaveTool { get; init; } = "";

    private string Backup => _files.At("backup.db");

    /// <summary>Runs all steps, and throws if data is missing after any of them.</summary>
    /// <param name="target">The server.</param>
    /// <param name="shape">The data to load.</param>
    /// <param name="tools">The directory of etcd's tools.</param>
    /// <param name="isComparison">
    /// Whether etcd is measured too. Then etcdctl saves the snapshots of both servers, and also one without puts, whose
    /// CPU time would be included. Otherwise <c>etcdnet snapshot save</c> does.
    /// </param>
    public static async Task<LargeFigures> MeasureAsync(
        ServerTarget target, StoreShape shape, string tools, bool isComparison)
    {
        using var files = new TempDirectory();
        using var machine = new StallMeter(files.At("stalls"));
        var run = new LargeRun(target, shape, tools, files, machine)
        {
            SaveTool = isComparison ? Path.Combine(tools, "etcdctl") : target.Binary,
        };
        await using (ServerProcess server = await ServerProcess.StartAsync(target, null, _flags))
        {
            await run.StepAsync("Load", server, () => run.LoadAsync(server, shape));
            await run.SyncAsync();
            await run.StepAsync("Catch-up", server, () => run.AddLearnerAsync(server));
            await run.SyncAsync();
            if (isComparison)
            {
                await run.StepAsync("Backup, idle", server, () => run.SaveAsync(server, "Backup, idle"));
                File.Delete(run.Backup);
                await run.SyncAsync();
            }

            const string Step = "Backup under puts";
            await run.StepAsync(
                Step, server, () => run.UnderPutsAsync(server, Step, () => run.SaveAsync(server, Step)));
            run._figures.Add("Backup size, MB", new FileInfo(run.Backup).Length / 1e6);
            run._figures.Add("Peak RSS before the restart, MiB", ProcessMeter.PeakMebibytes(server.Id));
            await run.StepAsync("Restart", server, () => run.RestartAsync(server));
        }

        await run.SyncAsync();
        await run.StepAsync("Restore", server: null, run.RestoreAsync);
        return run._figures;
    }

    /// <summary>Runs a step. Prints the servers' logs if it fails, and periodically if it is slow.</summary>
    private async Task StepAsync(string step, ServerProcess? server, Func<Task> work)
    {
        _servers.Clear();
        if (server is not null)
            _servers.Add(server);
        try
        {
            Task running = work();
            while (!running.IsCompleted)
            {
                await running.WaitAsync(_slowStep).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (!running.IsCompleted)
                    await PrintLogsAsync($"{step} is still running");
            }
            await running;
        }
        catch (Exception error)
        {
            await PrintLogsAsync($"{step} failed: {error.Message}");
            throw;
        }
    }

    private async Task PrintLogsAsync(string reason)
    {
        await Console.Error.WriteLineAsync($"{_target.Name}: {reason}");
        // A running step can add a server.
        foreach (ServerProcess server in _servers.ToArray())
        {
            string tail = string.Join('\n', server.Log.Split('\n').TakeLast(LogTailLines));
            await Console.Error.WriteLineAsync($"Last log lines of {server.Name}:\n{tail}");
        }
    }

    /// <summary>
    /// Flushes the file system, because pending writes and the deletion of large files would stall the next step.
    /// </summary>
    private async Task SyncAsync() => await RunAsync("sync", ["-f", _files.At(".")]);

    private async Task LoadAsync(ServerProcess server, StoreShape shape)
    {
        using var client = new EtcdClient(server.ClientUrl);
        var watch = Stopwatch.StartNew();
        await new Filler(client).PutAsync(shape.Keys, shape.ValueBytes, static i => i);
        _figures.Add("Load, s", watch.Elapsed.TotalSeconds);
        await Task.WhenAll(Enumerable.Range(0, SmallPutClients).Select(async index =>
        {
            for (int i = index; i < SmallPuts; i += SmallPutClients)
                _ = (await client.PutAsync("load", "")).Answer;
        }));
        _figures.Add("RSS after the load, MiB", ProcessMeter.ResidentMebibytes(server.Id));
        await _sample.CheckAsync(server, "the load");
    }

    private async Task RestartAsync(ServerProcess server)
    {
        await server.KillAsync();
        _figures.Add("Store in the page cache at the restart, %", PageCache.CachedPercent(server.DataDirectory));
        _figures.Add("Restart after `kill -9` to the first read, s", await StartAsync(server));
        _figures.Add("RSS after the restart, MiB", ProcessMeter.ResidentMebibytes(server.Id));
        await _sample.CheckAsync(server, "the restart");
    }

    private async Task AddLearnerAsync(ServerProcess leader)
    {
        using var client = new EtcdClient(leader.ClientUrl);
        ServerPlace place = ServerPlace.OnLoopback("learner");
        place = place with { InitialCluster = $"{leader.Name}={leader.PeerUrl},{place.InitialCluster}" };
        await using ServerProcess learner =
            ServerProcess.Create(_target, place, null, [.. _flags, "--initial-cluster-state", "existing"]);
        _servers.Add(learner);
        var add = new MemberAddRequest { PeerURLs = { place.PeerUrl }, IsLearner = true };
        ulong id =
            (await client.Grpc.CallAsync<MemberAddResponse>("/etcdserverpb.Cluster/MemberAdd", add)).Answer.Member.ID;
        await UnderPutsAsync(leader, "Catch-up under puts", async () =>
        {
            var watch = Stopwatch.StartNew();
            await LaunchAsync(learner);
            using var follower = new EtcdClient(learner.ClientUrl);
            await Deadline.UntilAsync(
                async () =>
                {
                    ulong goal = (await client.StatusAsync()).Answer.RaftAppliedIndex;
                    return (await follower.StatusAsync()).Value?.RaftAppliedIndex + LagMax >= goal;
                },
                _limit);
            _figures.Add("Catch-up under puts, s", watch.Elapsed.TotalSeconds);
        });
        _figures.Add("Peak RSS of the learner, MiB", ProcessMeter.PeakMebibytes(learner.Id));
        await _sample.CheckAsync(learner, "the catch-up");
        var remove = new MemberRemoveRequest { ID = id };
        _ = (await client.Grpc.CallAsync<MemberRemoveResponse>("/etcdserverpb.Cluster/MemberRemove", remove)).Answer;
    }

    private async Task SaveAsync(ServerProcess server, string step)
    {
        double cpu = ProcessMeter.CpuSeconds(server.Id);
        string[] save = ["snapshot", "save", Backup, "--endpoints", server.Endpoint];
        _figures.Add($"{step}, s", await RunAsync(SaveTool, save));
        _figures.Add($"{step}: server CPU, s", ProcessMeter.CpuSeconds(server.Id) - cpu);
    }

    private async Task RestoreAsync()
    {
        ServerPlace place = ServerPlace.OnLoopback("restored");
        await using ServerProcess restored = ServerProcess.Create(_target, place, null, _flags);
        _servers.Add(restored);
        string tool = _target.IsEtcdNet
            ? _target.Binary
            : Path.Combine(_tools, _target.AtLeast(3, 6) ? "etcdutl" : "etcdctl");
        string[] restore =
        [
            "snapshot", "restore", Backup, "--data-dir", restored.DataDirectory, "--name", place.Name,
            "--initial-cluster", place.InitialCluster, "--initial-advertise-peer-urls", place.PeerUrl,
        ];
        _figures.Add("Restore, s", await RunAsync(tool, restore));
        File.Delete(Backup);
        await SyncAsync();
        _figures.Add("Start after the restore to the first read, s", await StartAsync(restored));
        await _sample.CheckAsync(restored, "the restore");
    }

    /// <summary>Runs a step under the put load, and records the longest put and gap between responses.</summary>
    private async Task UnderPutsAsync(ServerProcess server, string step, Func<Task> work)
    {
        await using var load = new PutLoad(server, _files, Connections, PutsPerSecond) { Limit = _limit };
        await load.BeginAsync();
        long began = PutLoad.Now;
        await work();
        (PutWaits all, PutWaits own) = await load.EndAsync(began, PutLoad.Now, _machine);
        _figures.Add($"{step}: longest put, ms", all.Max);
        _figures.Add($"{step}: longest put without machine stalls, ms", own.Max);
        _figures.Add($"{step}: p99.9 of puts, ms", all.P999);
        _figures.Add($"{step}: longest time without a response, ms", all.Gap);
        _figures.Add($"{step}: failed puts, at least", load.FailedPuts);
        if (load.FailedPuts > 0 || all.Gap > SlowStallMilliseconds)
            await PrintLogsAsync($"{step}: puts failed or stalled");
    }

    /// <summary>Starts a member and returns the seconds until a linearizable read succeeds.</summary>
    private static async Task<double> StartAsync(ServerProcess server)
    {
        var watch = Stopwatch.StartNew();
        await LaunchAsync(server);
        using var client = new EtcdClient(server.ClientUrl);
        var get = new RangeRequest { Key = Filler.Key(0) };
        await Deadline.UntilAsync(async () => (await client.RangeAsync(get)).Status == GrpcStatus.OK, _limit);
        return watch.Elapsed.TotalSeconds;
    }

    // A large store can take longer to open than ServerProcess.StartAsync allows.
    private static async Task LaunchAsync(ServerProcess server)
    {
        server.Launch();
        await Deadline.UntilAsync(() => Task.FromResult(server.IsReady || !server.IsRunning), _limit);
        await server.WaitUntilReadyAsync();
    }

    /// <summary>Runs a tool and returns the seconds that it took.</summary>
    private static async Task<double> RunAsync(string tool, string[] arguments)
    {
        var watch = Stopwatch.StartNew();
        CommandResult result = await Command.RunAsync(tool, arguments, limit: _limit);
        return result.ExitCode == 0 ? watch.Elapsed.TotalSeconds : throw new InvalidOperationException(result.Error);
    }
}
