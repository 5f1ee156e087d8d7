using System.Net;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.V3lockpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Cluster.Tests.Policies;

/// <summary>Tests the policy file on three members, across a leader change, a restart and reloads.</summary>
public sealed class PolicyClusterTests
{
    private const string Quota = "quotas: [{prefix: q/, keys: 2}]\n";
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(30);
    private static readonly HttpClient s_http = new();

    [Fact]
    public async Task Limits_and_quotas_hold_across_a_leader_change_and_reloads()
    {
        using var directory = new TempDirectory();
        string path = directory.At("policy.yml");
        await File.WriteAllTextAsync(path, Quota + "anonymous: {watches: 1, leases: 1}\n");
        // The writes cannot be retried, so the long timeout prevents unplanned elections on a busy machine.
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(
            new() { Flags = ["--etcdnet-policy-file", path, "--enable-v2", "--election-timeout=5000"] });
        ClusterMember first = await cluster.LeaderAsync();
        ClusterMember second = cluster.Members.First(member => member != first);
        using var client = new EtcdClient(first.Server.ClientUrl);
        await CheckWatchesAsync(client);
        long lease = (await client.LeaseGrantAsync(new() { TTL = 600 })).Answer.ID;
        _ = (await client.PutAsync("q/1", "v")).Answer;
        _ = (await client.PutAsync(new PutRequest { Key = Bytes("q/2"), Lease = lease })).Answer;

        await first.Server.KillAsync();
        await first.Server.StartAsync();
        await cluster.LeadAsync(second);
        await cluster.HealthyAsync();
        foreach (ClusterMember member in cluster.Members)
        {
            await UntilMetricAsync(member, "etcdnet_policy_quota_used{prefix=\"q/\",resource=\"keys\"} 2");
            using var own = new EtcdClient(member.Server.ClientUrl);
            AssertRejected("quota-keys", await own.PutAsync("q/3", "v"));
        }
        using var leader = new EtcdClient(second.Server.ClientUrl);
        _ = (await leader.LeaseRevokeAsync(new() { ID = lease })).Answer;
        _ = (await leader.PutAsync("q/3", "v")).Answer;
        lease = (await leader.LeaseGrantAsync(new() { TTL = 600 })).Answer.ID;
        AssertRejected("leases", await leader.LeaseGrantAsync(new() { TTL = 600 }));
        AssertRejected("leases", await LockAsync(leader, "lock", lease: 0));
        AssertRejected("quota-keys", await LockAsync(leader, "q", lease));

        await File.WriteAllTextAsync(path, "anonymous: {watchs: 1}\n");
        await UntilMetricAsync(second, "etcdnet_policy_last_reload_successful 0");
        AssertRejected("quota-keys", await leader.PutAsync("q/4", "v"));
        await File.WriteAllTextAsync(path, Quota + "anonymous: {bytes-per-second: 1}\n");
        await UntilMetricAsync(second, "etcdnet_policy_last_reload_successful 1");
        await CheckExhaustedClientAsync(leader, second, lease);
    }

    private static async Task CheckWatchesAsync(EtcdClient client)
    {
        using GrpcStream<WatchRequest, WatchResponse> stream = client.Watch();
        var create = new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Bytes("w") } };
        stream.Send(create);
        long id = (await stream.NextAsync()).WatchId;
        stream.Send(create);
        WatchResponse rejected = await stream.NextAsync();
        Assert.True(rejected.Canceled);
        Assert.Contains("ResourceExhausted desc = etcdnet: limit exceeded: watches is 1", rejected.CancelReason);
        _ = (await client.PutAsync("w", "v")).Answer;
        Assert.Single((await stream.NextAsync()).Events);
        stream.Send(new WatchRequest { CancelRequest = new WatchCancelRequest { WatchId = id } });
        Assert.True((await stream.NextAsync()).Canceled);
        stream.Send(create);
        Assert.False((await stream.NextAsync()).Canceled);
    }

    private static async Task CheckExhaustedClientAsync(EtcdClient client, ClusterMember member, long lease)
    {
        _ = (await client.PutAsync("large", new string('v', 10_000))).Answer;
        AssertRejected("bytes-per-second", await client.RangeAsync("large"));
        using var body = new StringContent("{\"key\":\"YQ==\"}");
        using HttpResponseMessage json = await s_http.PostAsync(new Uri(member.Server.ClientUrl, "v3/kv/put"), body);
        Assert.Equal(HttpStatusCode.TooManyRequests, json.StatusCode);
        Assert.Contains("bytes-per-second", await json.Content.ReadAsStringAsync());
        using HttpResponseMessage v2 = await s_http.PutAsync(new Uri(member.Server.ClientUrl, "v2/keys/a"), null);
        Assert.Equal(HttpStatusCode.TooManyRequests, v2.StatusCode);
        await UntilMetricAsync(
            member, "etcdnet_policy_rejections_total{limit=\"bytes-per-second\",entry=\"anonymous\"} 3");

        Assert.Equal(1, (await client.DeleteAsync(new() { Key = Bytes("large") })).Answer.Deleted);
        Assert.Equal(GrpcStatus.OK, (await client.RangeAsync("health")).Status);
        Assert.Equal(GrpcStatus.OK, (await client.StatusAsync()).Status);
        GrpcReply<AlarmResponse> alarms =
            await client.Grpc.CallAsync<AlarmResponse>("/etcdserverpb.Maintenance/Alarm", new AlarmRequest());
        Assert.Empty(alarms.Answer.Alarms);
        using GrpcStream<LeaseKeepAliveRequest, LeaseKeepAliveResponse> renewals = client.KeepAlive();
        renewals.Send(new LeaseKeepAliveRequest { ID = lease });
        Assert.Equal(600, (await renewals.NextAsync()).TTL);
        Assert.Equal(GrpcStatus.OK, (await client.LeaseRevokeAsync(new() { ID = lease })).Status);
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    private static Task<GrpcReply<LockResponse>> LockAsync(EtcdClient client, string name, long lease) =>
        client.Grpc.CallAsync<LockResponse>(
            "/v3lockpb.Lock/Lock", new LockRequest { Name = Bytes(name), Lease = lease });

    private static void AssertRejected<T>(string limit, GrpcReply<T> reply)
        where T : class
    {
        Assert.Equal(GrpcStatus.ResourceExhausted, reply.Status);
        Assert.StartsWith($"etcdnet: limit exceeded: {limit} is ", reply.Message);
    }

    private static Task UntilMetricAsync(ClusterMember member, string line) => Deadline.UntilAsync(
        async () => (await s_http.GetStringAsync(new Uri(member.Server.ClientUrl, "metrics"))).Contains($"\n{line}\n"),
        s_limit);
}
