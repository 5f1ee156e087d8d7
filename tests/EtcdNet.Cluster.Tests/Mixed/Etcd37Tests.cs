using System.Text.Json;
using EtcdNet.Cluster.Tests.Faults;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Cluster.Tests.Mixed;

/// <summary>
/// Tests clusters with etcd 3.6 and 3.7, whose paths are in ETCDNET_ETCD_36 and ETCDNET_ETCD_37.
/// </summary>
public sealed class Etcd37Tests(ITestOutputHelper output) : IDisposable
{
    // Short logs make joining members need a snapshot.
    private static readonly string[] s_flags = ["--snapshot-count", "20", "--snapshot-catchup-entries", "20"];
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(30);

    private readonly ServerTarget _etcd36 = ServerTarget.Release(6, "ETCDNET_ETCD_36");
    private readonly ServerTarget _etcd37 = ServerTarget.Release(7, "ETCDNET_ETCD_37");
    private readonly TempDirectory _exports = new();

    // A replaced process still owns the data directory that its successor uses.
    private int _exported;

    [Theory]
    [InlineData("3.6.14", "3.6.0")]
    [InlineData("3.7.1", "3.7.0")]
    public async Task EtcdNet_joins_a_running_cluster_in_every_role(string release, string clusterVersion)
    {
        ServerTarget etcd = clusterVersion == "3.7.0" ? _etcd37 : _etcd36;
        await using ProcessCluster cluster = await StartAsync(etcd, clusterVersion);
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        await using var session = new FaultSession(cluster, seed);
        var mixed = new MixedSession(session, etcd, new Random(seed));
        await RunAsync("EtcdNet joins and leads", async progress =>
        {
            await progress.MoreWritesAsync(100);
            await mixed.JoinAsync(ours: true, isLearner: true, progress);
            string log = cluster.Members[^1].Server.Log;
            Assert.Contains("replaced by the leader's snapshot", log, StringComparison.Ordinal);
            await mixed.LeadAsync(ours: true, progress);
        });
        await RunAsync("etcd joins and leads", async progress =>
        {
            await mixed.JoinAsync(ours: false, isLearner: true, progress);
            ClusterMember joined = cluster.Members[^1];
            Assert.Contains("applied snapshot", joined.Server.Log, StringComparison.Ordinal);
            await joined.Server.KillAsync();
            await joined.Server.StartAsync();
            await cluster.LeadAsync(joined);
            await mixed.RestartAsync(ours: true, static server => server.KillAsync(), progress);
        });
        await WaitForVersionAsync(cluster, clusterVersion);
        Assert.Equal(release, (await cluster.Members.Single(mixed.IsOurs).StatusAsync())!.Version);

        async Task RunAsync(string name, Func<LoadProgress, Task> run) =>
            output.WriteLine($"{await session.RunPhaseAsync(name, (progress, _) => run(progress))}");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_3_7_cluster_is_migrated_and_downgraded(bool doesEtcdNetLead)
    {
        await using ProcessCluster cluster = await StartAsync(_etcd37, "3.7.0");
        (ClusterMember first, ClusterMember second) = (cluster.Members[0], cluster.Members[1]);
        await WriteAndCompareAsync(cluster);
        await ReplaceAsync(cluster, first, ServerTarget.EtcdNet);
        await ReplaceAsync(cluster, second, ServerTarget.EtcdNet);
        await ReplaceAsync(cluster, second, _etcd37);
        await WaitForVersionAsync(cluster, "3.7.0");

        await cluster.LeadAsync(doesEtcdNetLead ? first : second);
        var enable = new DowngradeRequest { Action = DowngradeRequest.Types.DowngradeAction.Enable, Version = "3.6" };
        using (var client = new EtcdClient(first.Server.ClientUrl))
            _ = (await client.Grpc.CallAsync<DowngradeResponse>("/etcdserverpb.Maintenance/Downgrade", enable)).Answer;
        await WaitForVersionAsync(cluster, "3.6.0");
        await ReplaceAsync(cluster, second, _etcd36);
        await ReplaceAsync(cluster, cluster.Members[2], ServerTarget.EtcdNet);
        await Deadline.UntilAsync(async () => await first.StatusAsync() is { DowngradeInfo.Enabled: false }, s_limit);
        // The baseline is an earlier EtcdNet release if ETCDNET_BASELINE is set.
        await ReplaceAsync(cluster, first, ServerTarget.Baseline.IsEtcdNet ? ServerTarget.Baseline : _etcd36);
        await ReplaceAsync(cluster, cluster.Members[2], _etcd36);
        await ReplaceAsync(cluster, second, ServerTarget.EtcdNet);
        await WaitForVersionAsync(cluster, "3.6.0");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_initial_member_that_starts_late_understands_the_log(bool is37)
    {
        ServerPlace[] places = [.. Enumerable.Range(0, 3).Select(static i => ServerPlace.OnLoopback($"m{i}"))];
        string all = string.Join(',', places.Select(static place => $"{place.Name}={place.PeerUrl}"));
        await using ServerProcess first = Create(ServerTarget.EtcdNet, 0), second = Create(ServerTarget.EtcdNet, 1);
        await using ServerProcess late = Create(is37 ? _etcd37 : _etcd36, 2);
        await Task.WhenAll(first.StartAsync(), second.StartAsync());
        await Deadline.UntilAsync(async () => (await VersionsAsync(first)).Cluster == "3.0.0", s_limit);
        await late.StartAsync();
        await Deadline.UntilAsync(async () => await VersionsAsync(late) == ("3.6.0", "3.6.0"), s_limit);
        string members = await EtcdCtl.UntilDoneAsync(late.Endpoint, "member", "list");
        Assert.Contains(first.Endpoint, members, StringComparison.Ordinal);

        ServerProcess Create(ServerTarget target, int number) =>
            ServerProcess.Create(target, places[number] with { InitialCluster = all });
    }

    public void Dispose() => _exports.Dispose();

    private static async Task<ProcessCluster> StartAsync(ServerTarget etcd, string clusterVersion)
    {
        ProcessCluster cluster = await ProcessCluster.StartAsync(new() { Target = etcd, Flags = s_flags });
        try
        {
            await WaitForVersionAsync(cluster, clusterVersion);
            return cluster;
        }
        catch (TimeoutException)
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    /// <summary>Restarts a member with another program, which imports the data or starts from an export.</summary>
    private async Task ReplaceAsync(ProcessCluster cluster, ClusterMember member, ServerTarget target)
    {
        ServerProcess old = member.Server;
        output.WriteLine($"{member}: {old.Target.Name} to {target.Name}");
        await old.TerminateAsync();
        string data = old.DataDirectory;
        if (old.Target.IsEtcdNet && !target.IsEtcdNet)
        {
            data = _exports.At($"{++_exported}");
            CommandResult result =
                await Command.RunAsync(old.Target.Binary, ["export", "--data-dir", old.DataDirectory, data]);
            Assert.True(result.ExitCode == 0, result.Error);
        }
        else if (old.Target.IsEtcdNet)
        {
            // A rollback to an older build requires this step; see docs/operations/upgrading.md.
            File.Delete(Path.Combine(data, "member", "snap"));
        }
        (member.Target, member.DataDirectory) = (target, data);
        await member.StartAsync();
        await WriteAndCompareAsync(cluster);
    }

    /// <summary>
    /// Writes through every member and compares the hashes. etcd 3.7 members also get a transaction that reads a
    /// compacted revision, because 3.7 changed how the other members apply it.
    /// </summary>
    private static async Task WriteAndCompareAsync(ProcessCluster cluster)
    {
        await cluster.HealthyAsync();
        bool has36 = cluster.Members.Any(static one => one.Server.Target is { IsEtcdNet: false, Version.Minor: 6 });
        long revision = 0;
        foreach (ClusterMember member in cluster.Members)
        {
            using var client = new EtcdClient(member.Server.ClientUrl);
            for (int i = 0; i < 10; i++)
                revision = (await client.PutAsync($"k{i}", $"{revision}")).Answer.Header.Revision;
            if (has36 || !member.Server.Target.AtLeast(3, 7))
                continue;
            _ = (await client.CompactAsync(new CompactionRequest { Revision = revision - 1 })).Answer;
            ByteString key = ByteString.CopyFromUtf8("rejected");
            var txn = new TxnRequest();
            txn.Success.Add(new RequestOp { RequestPut = new PutRequest { Key = key } });
            txn.Success.Add(new RequestOp { RequestRange = new RangeRequest { Key = key, Revision = 1 } });
            Assert.Equal(GrpcStatus.OutOfRange, (await client.TxnAsync(txn)).Status);
        }
        await cluster.HealthyAsync();
        var hashes = new HashSet<uint>();
        foreach (ClusterMember member in cluster.Members)
        {
            using var client = new EtcdClient(member.Server.ClientUrl);
            HashKVResponse hash = (await client.HashKvAsync(0)).Answer;
            Assert.Equal(revision, hash.Header.Revision);
            hashes.Add(hash.Hash);
        }
        Assert.Single(hashes);
    }

    private static async Task WaitForVersionAsync(ProcessCluster cluster, string version)
    {
        foreach (ClusterMember member in cluster.Members)
            await Deadline.UntilAsync(async () => await VersionsAsync(member.Server) == (version, version), s_limit);
    }

    private static async Task<(string? Cluster, string? Storage)> VersionsAsync(ServerProcess server)
    {
        using var http = new HttpClient();
        try
        {
            using var json = JsonDocument.Parse(await http.GetStringAsync(new Uri(server.ClientUrl, "/version")));
            return (json.RootElement.GetProperty("etcdcluster").GetString(),
                json.RootElement.GetProperty("storage").GetString());
        }
        catch (HttpRequestException error)
        {
            throw new InvalidOperationException($"{server.Name} does not respond:\n{server.LogSinceStart}", error);
        }
    }
}
