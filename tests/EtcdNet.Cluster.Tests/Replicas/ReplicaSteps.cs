using System.Net;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Cluster.Tests.Replicas;

/// <summary>The calls and observations that the tests of replicas share.</summary>
internal static class ReplicaSteps
{
    /// <summary>Saves the five seconds for which the voters must be connected before a member is added.</summary>
    public const string AddsAtOnce = "--strict-reconfig-check=false";

    public static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    public static WatchRequest WatchOf(string key, long revision = 0) =>
        new() { CreateRequest = new() { Key = Bytes(key), StartRevision = revision } };

    public static Task<PutResponse> PutAsync(this ClusterMember member, string key, string value) =>
        member.CallAsync<PutResponse>("KV/Put", new PutRequest { Key = Bytes(key), Value = Bytes(value) });

    /// <summary>Reads a key linearizably. Returns null if it does not exist.</summary>
    public static async Task<string?> GetAsync(this ClusterMember member, string key) =>
        (await member.CallAsync<RangeResponse>("KV/Range", new RangeRequest { Key = Bytes(key) }))
        .Kvs.SingleOrDefault()?.Value.ToStringUtf8();

    /// <summary>Returns the member's own list of members, after it has applied all acknowledged changes.</summary>
    public static async Task<Member[]> ListAsync(this ClusterMember member) =>
    [
        .. (await member.CallAsync<MemberListResponse>(
            "Cluster/MemberList", new MemberListRequest { Linearizable = true })).Members,
    ];

    /// <summary>Returns the sorted peer URLs of the learners in a member's own list.</summary>
    public static async Task<string[]> LearnersAsync(this ClusterMember member) =>
        [.. (await member.ListAsync()).Where(static m => m.IsLearner).Select(static m => m.PeerURLs[0]).Order()];

    /// <summary>Waits until /health and /readyz both pass, or both fail.</summary>
    public static async Task ReportsAsync(this ProcessCluster cluster, ClusterMember member, bool isReady)
    {
        using HttpClient http = new(new SocketsHttpHandler { SslOptions = cluster.RootEndpoints.Tls ?? new() });
        foreach (string path in new[] { "/readyz", "/health" })
        {
            await Deadline.UntilAsync(
                async () =>
                {
                    using HttpResponseMessage response = await http.GetAsync(new Uri(member.Server.ClientUrl, path));
                    return response.StatusCode == (isReady ? HttpStatusCode.OK : HttpStatusCode.ServiceUnavailable);
                },
                ProcessCluster.Limit,
                $"{path} of {member} to {(isReady ? "pass" : "fail")}");
        }
    }

    /// <summary>Drops all packets between some members and the others. Clients still reach all.</summary>
    public static Task CutOffAsync(this ProcessCluster cluster, params ClusterMember[] side) =>
        cluster.Network.CutAsync([.. side.SelectMany(one => cluster.Members.Except(side)
            .SelectMany(other => new[] { (one.Number, other.Number), (other.Number, one.Number) }))]);

    /// <summary>Asserts that a replica serves reads, writes, watches and leases, and is a learner.</summary>
    public static async Task AssertServesAsync(this ProcessCluster cluster, ClusterMember replica)
    {
        ClusterMember voter = await cluster.LeaderAsync();
        string key = $"key-{Guid.NewGuid():N}";
        using var client = new EtcdClient(replica.Server.ClientUrl, cluster.RootEndpoints.Tls);
        long first = (await voter.PutAsync(key, "from a voter")).Header.Revision;
        Assert.Equal("from a voter", (await client.RangeAsync(key)).Answer.Kvs.Single().Value.ToStringUtf8());
        using var watch = client.Watch();
        watch.Send(WatchOf(key, first + 1));
        Assert.True((await watch.NextAsync()).Created);

        long lease = (await client.LeaseGrantAsync(new() { TTL = 600 })).Answer.ID;
        _ = (await client.PutAsync(new() { Key = Bytes(key), Value = Bytes("from a replica"), Lease = lease })).Answer;
        Assert.Equal("from a replica", await voter.GetAsync(key));
        Assert.Equal(lease, (await watch.NextAsync()).Events.Single().Kv.Lease);
        using var keepAlive = client.KeepAlive();
        keepAlive.Send(new() { ID = lease });
        Assert.Equal(600, (await keepAlive.NextAsync()).TTL);
        LeaseTimeToLiveResponse left = (await client.LeaseTimeToLiveAsync(new() { ID = lease, Keys = true })).Answer;
        Assert.InRange(left.TTL, 500, 600);
        Assert.Equal([Bytes(key)], left.Keys);
        _ = (await client.LeaseRevokeAsync(new() { ID = lease })).Answer;
        Assert.Equal(Event.Types.EventType.Delete, (await watch.NextAsync()).Events.Single().Type);

        Assert.True((await client.StatusAsync()).Answer.IsLearner);
        await cluster.ReportsAsync(replica, isReady: true);
    }
}
