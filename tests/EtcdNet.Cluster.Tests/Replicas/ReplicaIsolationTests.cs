using EtcdNet.Cluster.Tests.Histories;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;
using Google.Protobuf;
using static EtcdNet.Cluster.Tests.Replicas.ReplicaSteps;

namespace EtcdNet.Cluster.Tests.Replicas;

/// <summary>Harms a replica in one way after another, while clients write and read on each of three voters.</summary>
[DependsOnTime]
public sealed class ReplicaIsolationTests(ITestOutputHelper output)
{
    /// <summary>Together, the values of one fault exceed the socket buffers of a replica that does not read.</summary>
    private const int ValueBytes = 64 << 10, WritesPerFault = 150;

    // With this election timeout, a busy machine causes no election.
    private static readonly string[] s_flags = [AddsAtOnce, "--election-timeout=3000"];

    private readonly CallLog _log = new();
    private readonly LoadProgress _progress = new();
    private volatile ByteString _value = ByteString.Empty;

    [Fact]
    public async Task The_voters_fail_no_call_and_raise_no_alarm_whatever_happens_to_a_replica()
    {
        ServerTarget.RequireEtcdNet();
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(
            new() { Replicas = 1, HasNamespaces = true, Disks = ClusterDisks.Data, Flags = s_flags });
        ClusterMember replica = cluster.Replicas[0];
        await RunAsync(
            cluster,
            ("frozen", () => replica.Server.FreezeAsync(), cluster.RepairAsync),
            ("slow link", () => cluster.Network.SlowAsync(replica.Number),
                () => cluster.Network.UnslowAsync(replica.Number)),
            ("stalled disk", replica.Disk!.FreezeAsync, cluster.RepairAsync),
            ("killed", replica.StopAsync, () => replica.StartAsync()),
            ("small quota", () => ExceedQuotaAsync(replica), () => replica.StartAsync()),
            ("full volume", () => FillAsync(replica), () => FreeAsync(replica)));
    }

    [Fact]
    public async Task A_distant_replica_serves_and_the_voters_fail_no_call()
    {
        ServerTarget.RequireEtcdNet();
        await using var proxies = new PeerProxies(TimeSpan.FromMilliseconds(400));
        await using ProcessCluster cluster =
            await ProcessCluster.StartAsync(new() { Replicas = 1, Flags = s_flags, Configure = MoveAway });
        await RunAsync(cluster, ("distant", static () => Task.CompletedTask, static () => Task.CompletedTask));

        void MoveAway(ClusterMember member)
        {
            if (member.IsReplica)
                proxies.Attach(member);
        }
    }

    private async Task RunAsync(ProcessCluster cluster, params (string Name, Func<Task> Begin, Func<Task> End)[] faults)
    {
        ulong term = (await cluster.HealthyAsync()).Term;
        using var stop = new CancellationTokenSource();
        Task[] clients = [.. cluster.Voters.Select(voter => UseAsync(voter, stop.Token))];
        try
        {
            foreach (var (name, begin, end) in faults)
            {
                await begin();
                _value = ByteString.CopyFrom(new byte[ValueBytes]);
                await UndisturbedAsync(cluster, name, WritesPerFault);
                // A slow restart must not fill the voters' own disks.
                _value = ByteString.Empty;
                await end();
                Assert.Equal(term, (await cluster.HealthyAsync()).Term);
                await UndisturbedAsync(cluster, $"after {name}", 10);
            }
        }
        finally
        {
            await stop.CancelAsync();
            await Task.WhenAll(clients);
        }

        await cluster.AssertServesAsync(cluster.Replicas[0]);
    }

    private static async Task ExceedQuotaAsync(ClusterMember replica)
    {
        await replica.StartAsync($"--quota-backend-bytes={1 << 20}");
        await RejectsWritesAsync(replica);
        Assert.True(replica.IsRunning);
        await replica.Server.LogsAsync("this replica is out of space");
        Assert.NotNull(await replica.GetAsync("m0"));
    }

    private static Task FillAsync(ClusterMember replica)
    {
        replica.Disk!.Fill();
        return RejectsWritesAsync(replica);
    }

    private static Task FreeAsync(ClusterMember replica)
    {
        replica.Disk!.Free();
        return replica.StartAsync();
    }

    /// <summary>Waits until a replica rejects writes for lack of space, or exits.</summary>
    private static Task RejectsWritesAsync(ClusterMember replica) => Deadline.UntilAsync(
        async () => !replica.IsRunning
            || (await replica.TryCallAsync<PutResponse>("KV/Put", new PutRequest { Key = Bytes("own") }))
            .Message.EndsWith("database space exceeded", StringComparison.Ordinal),
        ProcessCluster.Limit);

    private async Task UndisturbedAsync(ProcessCluster cluster, string fault, int writes)
    {
        long wanted = _progress.Writes + writes;
        await Deadline.UntilAsync(
            () => Task.FromResult(_progress.Writes >= wanted || _log.LastFailure != 0), ProcessCluster.Limit);
        Assert.True(
            _log is { LastFailure: 0, Rejections: 0 }, $"{fault}: {string.Join('\n', _log.Notes.TakeLast(20))}");
        var alarms = await cluster.Voters[0].CallAsync<AlarmResponse>("Maintenance/Alarm", new AlarmRequest());
        Assert.Empty(alarms.Alarms);
        output.WriteLine($"{fault}: {_progress.Writes} writes so far, {_log.Notes.Length} slow calls so far, replica "
            + $"running: {cluster.Replicas[0].IsRunning}");
    }

    private async Task UseAsync(ClusterMember voter, CancellationToken stop)
    {
        using var client = new GoClient($"{voter}", new Endpoints([voter.Server.ClientUrl]), 0, _log);
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
        while (!stop.IsCancellationRequested && await pace.WaitForNextTickAsync(CancellationToken.None))
        {
            var put = new PutRequest { Key = Bytes($"{voter}"), Value = _value };
            if ((await client.CallAsync<PutResponse>("KV/Put", put)).Status == GrpcStatus.OK)
                _progress.Acknowledged(isWrite: true);
            await client.CallAsync<RangeResponse>("KV/Range", new RangeRequest { Key = put.Key, KeysOnly = true });
        }
    }
}
