using System.Diagnostics;
using System.Globalization;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Faults;

/// <summary>Kills the leader repeatedly. The <c>failover</c> benchmark measures how long writes pause.</summary>
[DependsOnTime]
public sealed class FailoverTests
{
    private const int Rounds = 4;

    [Fact]
    public async Task After_the_death_of_the_leader_another_takes_writes()
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new());
        try
        {
            for (int round = 0; round < Rounds; round++)
            {
                ClusterMember leader = await cluster.LeaderAsync();
                await Failover.KillAndPutAsync(
                    cluster.Members.Select(static member => member.Server), leader.Server, Key(round), "acknowledged");
                await leader.Server.WaitForExitAsync();
                await leader.Server.StartAsync();
                await cluster.HealthyAsync();
            }

            for (int round = 0; round < Rounds; round++)
            {
                string key = Key(round);
                Assert.Equal("acknowledged", (await cluster.AskAnyAsync(client => client.RangeAsync(key))).Kvs.Single().Value.ToStringUtf8());
            }
        }
        catch (Exception error)
        {
            throw new InvalidOperationException($"{error.Message}\nlogs: {cluster.Logs}", error);
        }
    }

    [Fact]
    public async Task Etcdctl_keeps_its_data_and_its_watch_when_the_leader_dies()
    {
        string etcdctl = Require.Program("/usr/bin/etcdctl");
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new());
        ClusterMember leader = await cluster.LeaderAsync();
        await using Command watch =
            Command.Start(etcdctl, ["--endpoints", cluster.Endpoints, "watch", "--rev", "1", "--prefix", "key/"]);
        await PutAndWatchAsync("key/before");

        await leader.Server.KillAsync();
        await cluster.LeaderAsync();
        await PutAndWatchAsync("key/during");
        await leader.Server.StartAsync();

        Assert.Equal(
            "key/before\nvalue\nkey/during\nvalue\n",
            await EtcdCtl.UntilDoneAsync(leader.Server.Endpoint, "get", "--prefix", "key/"));

        async Task PutAndWatchAsync(string key)
        {
            CommandResult put = await EtcdCtl.TryAsync(cluster.Endpoints, "put", key, "value");
            Assert.True(put.ExitCode == 0, $"{put.Error}\nlogs: {cluster.Logs}");
            foreach (string line in (string[])["PUT", key, "value"])
                Assert.Equal(line, await watch.ReadLineAsync(ProcessCluster.Limit));
        }
    }

    [Fact]
    public async Task A_watch_that_requires_a_leader_can_resume_during_the_election()
    {
        const int ElectionMilliseconds = 3000;
        await using ProcessCluster cluster =
            await ProcessCluster.StartAsync(new() { Flags = [$"--election-timeout={ElectionMilliseconds}"] });
        ClusterMember leader = await cluster.LeaderAsync();
        var survivor = cluster[(leader.Number + 1) % cluster.Count];
        using var client = new EtcdClient(survivor.ClientUrl);
        await client.RangeAsync("connect");
        var lost = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        survivor.LineWritten = line => _ = line.Contains(" leader ") && lost.TrySetResult();
        var sinceKill = Stopwatch.StartNew();

        leader.Server.SendKill();
        await lost.Task.WaitAsync(ProcessCluster.Limit);
        var headers = new Dictionary<string, string> { ["hasleader"] = "true" };
        using var watch = client.Grpc.Open<WatchRequest, WatchResponse>("/etcdserverpb.Watch/Watch", headers);
        watch.Send(EventWatcher.Request(1));
        GrpcReply<byte[]> login = await client.Grpc.CallBytesAsync(
            "/etcdserverpb.Auth/Authenticate", GrpcFrames.Encode(new AuthenticateRequest()), headers);

        // Only elections that fail for three timeouts may end the watch.
        WatchResponse? response = await watch.ReadAsync(ProcessCluster.Limit);
        bool hasFailed = sinceKill.ElapsedMilliseconds > 2.9 * ElectionMilliseconds;
        Assert.True(hasFailed || response is { Created: true }, $"{watch.End}");
        Assert.True(hasFailed || login.Message != "etcdserver: no leader", login.Message);
    }

    private static string Key(int round) => string.Create(CultureInfo.InvariantCulture, $"failover/{round}");
}
