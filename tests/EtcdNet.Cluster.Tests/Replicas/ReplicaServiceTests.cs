using System.Net;
using System.Text.Json;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Authpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.V3electionpb;
using EtcdNet.Protocol.V3lockpb;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;
using Google.Protobuf;
using static EtcdNet.Cluster.Tests.Replicas.ReplicaSteps;

namespace EtcdNet.Cluster.Tests.Replicas;

/// <summary>What the clients of a replica get. One voter is enough for that.</summary>
public sealed class ReplicaServiceTests
{
    private const string NoLeader = "etcdserver: no leader";

    public ReplicaServiceTests() => ServerTarget.RequireEtcdNet();

    [Fact]
    public async Task A_replica_serves_every_kind_of_client_and_a_plain_learner_refuses()
    {
        await using ProcessCluster cluster =
            await ProcessCluster.StartAsync(new() { Size = 1, Replicas = 1, HasTls = true, HasAuthentication = true });
        (ClusterMember voter, ClusterMember replica) = (cluster.Voters[0], cluster.Replicas[0]);
        using var atVoter = new GrpcTestClient(voter.Server.ClientUrl, cluster.Security.Root);
        using var atReplica = new GrpcTestClient(replica.Server.ClientUrl, cluster.Security.Root);

        await cluster.AssertServesAsync(replica);
        await LockAsync(replica, atVoter, atReplica);
        await ElectAsync(replica, atVoter, atReplica);
        await UseGatewayAsync(cluster, replica);

        await replica.StartAsync("--etcdnet-role=member");
        var read = await replica.TryCallAsync<RangeResponse>("KV/Range", new RangeRequest { Key = Bytes("key") });
        var put = await replica.TryCallAsync<PutResponse>("KV/Put", new PutRequest { Key = Bytes("key") });
        Assert.All([read.Message, put.Message], static text => Assert.EndsWith("rpc not supported for learner", text));
        using var http = new HttpClient(new SocketsHttpHandler { SslOptions = cluster.Security.Root });
        using HttpResponseMessage ready = await http.GetAsync(new Uri(replica.Server.ClientUrl, "/readyz"));
        Assert.Contains("[-]non_learner", await ready.Content.ReadAsStringAsync());
    }

    [Fact]
    public async Task A_revoked_permission_ends_reads_writes_and_watches_on_a_replica()
    {
        await using ProcessCluster cluster =
            await ProcessCluster.StartAsync(new() { Size = 1, Replicas = 1, HasTls = true, HasAuthentication = true });
        (ClusterMember voter, ClusterMember replica) = (cluster.Voters[0], cluster.Replicas[0]);
        await CreateUserAsync(voter, "alice", "key");
        using var client = new GrpcTestClient(replica.Server.ClientUrl, cluster.Security.Nameless);
        var login = new AuthenticateRequest { Name = "alice", Password = ClusterSecurity.Password };
        string token = (await client.CallAsync<AuthenticateResponse>("/etcdserverpb.Auth/Authenticate", login))
            .Answer.Token;
        using var watch = client.Open<WatchRequest, WatchResponse>(
            "/etcdserverpb.Watch/Watch", new Dictionary<string, string> { ["token"] = token });
        watch.Send(WatchOf("key"));
        Assert.False((await watch.NextAsync()).Canceled);
        Assert.Equal([GrpcStatus.OK, GrpcStatus.OK, GrpcStatus.OK], await TryAllAsync());
        Assert.Single((await watch.NextAsync()).Events);

        // The replica has not applied the revocation when the voter acknowledges it.
        await replica.Server.FreezeAsync();
        await voter.CallAsync<AuthRoleRevokePermissionResponse>(
            "Auth/RoleRevokePermission", new AuthRoleRevokePermissionRequest { Role = "alice", Key = Bytes("key") });
        await voter.PutAsync("key", "secret");
        Task<GrpcStatus[]> calls = TryAllAsync();
        replica.Server.Thaw();

        Assert.All(await calls, static status => Assert.Equal(GrpcStatus.PermissionDenied, status));
        WatchResponse end = await watch.NextAsync();
        Assert.True(end is { Canceled: true, Events.Count: 0 }, $"{end}");
        Assert.Contains("permission denied", end.CancelReason);
        Assert.Equal("secret", await replica.GetAsync("key"));

        async Task<GrpcStatus[]> TryAllAsync() =>
        [
            await TryAsync<RangeResponse>("KV/Range", new RangeRequest { Key = Bytes("key") }),
            await TryAsync<RangeResponse>("KV/Range", new RangeRequest { Key = Bytes("key"), Serializable = true }),
            await TryAsync<PutResponse>("KV/Put", new PutRequest { Key = Bytes("key") }),
        ];

        async Task<GrpcStatus> TryAsync<T>(string method, IMessage request)
            where T : class, IMessage<T>, new() =>
            (await GoClient.AttemptAsync<T>(client, method, request, ProcessCluster.Limit, token)).Status;
    }

    [Fact]
    public async Task A_replica_that_is_cut_off_says_so_and_recovers()
    {
        await using ProcessCluster cluster =
            await ProcessCluster.StartAsync(new() { Size = 1, Replicas = 1, HasNamespaces = true });
        (ClusterMember voter, ClusterMember replica) = (cluster.Voters[0], cluster.Replicas[0]);
        using var client = new EtcdClient(replica.Server.ClientUrl);
        long next = (await replica.PutAsync("key", "old")).Header.Revision + 1;
        var headers = new Dictionary<string, string> { ["hasleader"] = "true" };
        using var strict = client.Grpc.Open<WatchRequest, WatchResponse>("/etcdserverpb.Watch/Watch", headers);
        using var keepAlive = client.Grpc.Open<LeaseKeepAliveRequest, LeaseKeepAliveResponse>(
            "/etcdserverpb.Lease/LeaseKeepAlive", headers);
        using var patient = client.Watch();
        strict.Send(WatchOf("key", next));
        patient.Send(WatchOf("key", next));
        keepAlive.Send(new() { ID = await GrantAsync(replica) });
        await Task.WhenAll(strict.NextAsync(), patient.NextAsync(), keepAlive.NextAsync());

        await cluster.CutOffAsync(replica);
        await voter.PutAsync("key", "new");

        var read = new RangeRequest { Key = Bytes("key") };
        Assert.NotEqual(GrpcStatus.OK, (await replica.TryCallAsync<RangeResponse>("KV/Range", read)).Status);
        Assert.Null(await strict.ReadAsync(ProcessCluster.Limit));
        Assert.Null(await keepAlive.ReadAsync(ProcessCluster.Limit));
        Assert.All([strict.End, keepAlive.End], static end => Assert.Equal((GrpcStatus.Unavailable, NoLeader), end));
        await cluster.ReportsAsync(replica, isReady: false);
        Assert.Equal(0UL, (await client.StatusAsync()).Answer.Leader);
        read.Serializable = true;
        Assert.Equal(Bytes("old"), (await client.RangeAsync(read)).Answer.Kvs.Single().Value);

        await cluster.Network.HealAsync();

        Assert.Equal(Bytes("new"), (await patient.NextAsync(ProcessCluster.Limit)).Events.Single().Kv.Value);
        await cluster.ReportsAsync(replica, isReady: true);
        await cluster.AssertServesAsync(replica);
    }

    private static async Task<long> GrantAsync(ClusterMember member) =>
        (await member.CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", new LeaseGrantRequest { TTL = 600 })).ID;

    /// <summary>Creates a user, and a role of the same name that may read and write one key.</summary>
    private static async Task CreateUserAsync(ClusterMember member, string name, string key)
    {
        var permission = new Permission { Key = Bytes(key), PermType = Permission.Types.Type.Readwrite };
        await member.CallAsync<AuthUserAddResponse>(
            "Auth/UserAdd", new AuthUserAddRequest { Name = name, Password = ClusterSecurity.Password });
        await member.CallAsync<AuthRoleAddResponse>("Auth/RoleAdd", new AuthRoleAddRequest { Name = name });
        await member.CallAsync<AuthRoleGrantPermissionResponse>(
            "Auth/RoleGrantPermission", new AuthRoleGrantPermissionRequest { Name = name, Perm = permission });
        await member.CallAsync<AuthUserGrantRoleResponse>(
            "Auth/UserGrantRole", new AuthUserGrantRoleRequest { User = name, Role = name });
    }

    /// <summary>Waits until two clients have created their keys for a lock or an election.</summary>
    private static Task QueuedAsync(ClusterMember member, string name)
    {
        var both = new RangeRequest { Key = Bytes($"{name}/"), RangeEnd = Bytes($"{name}0") };
        return Deadline.UntilAsync(
            async () => (await member.CallAsync<RangeResponse>("KV/Range", both)).Count == 2, ProcessCluster.Limit);
    }

    private static async Task LockAsync(ClusterMember replica, GrpcTestClient atVoter, GrpcTestClient atReplica)
    {
        const string Lock = "/v3lockpb.Lock/Lock";
        LockResponse held = (await atVoter.CallAsync<LockResponse>(Lock, await RequestAsync())).Answer;
        var waiting = atReplica.CallAsync<LockResponse>(Lock, await RequestAsync());
        await QueuedAsync(replica, "lock");
        Assert.False(waiting.IsCompleted);
        var unlock = new UnlockRequest { Key = held.Key };
        _ = (await atReplica.CallAsync<UnlockResponse>("/v3lockpb.Lock/Unlock", unlock)).Answer;
        Assert.NotEqual(held.Key, (await waiting).Answer.Key);

        async Task<LockRequest> RequestAsync() => new() { Name = Bytes("lock"), Lease = await GrantAsync(replica) };
    }

    private static async Task ElectAsync(ClusterMember replica, GrpcTestClient atVoter, GrpcTestClient atReplica)
    {
        const string Service = "/v3electionpb.Election/";
        CampaignResponse won =
            (await atVoter.CallAsync<CampaignResponse>(Service + "Campaign", await RequestAsync("first"))).Answer;
        using var observer = atReplica.Open<LeaderRequest, LeaderResponse>(Service + "Observe");
        observer.Send(new() { Name = Bytes("vote") });
        observer.CompleteRequests();
        Assert.Equal(Bytes("first"), (await observer.NextAsync()).Kv.Value);
        var waiting = atReplica.CallAsync<CampaignResponse>(Service + "Campaign", await RequestAsync("second"));
        await QueuedAsync(replica, "vote");
        Assert.False(waiting.IsCompleted);
        _ = (await atReplica.CallAsync<ResignResponse>(Service + "Resign", new ResignRequest { Leader = won.Leader }))
            .Answer;
        Assert.Equal((await waiting).Answer.Leader.Key, (await observer.NextAsync()).Kv.Key);

        async Task<CampaignRequest> RequestAsync(string value) =>
            new() { Name = Bytes("vote"), Value = Bytes(value), Lease = await GrantAsync(replica) };
    }

    private static async Task UseGatewayAsync(ProcessCluster cluster, ClusterMember replica)
    {
        using var http = new HttpClient(new SocketsHttpHandler { SslOptions = cluster.Security.Nameless });
        JsonElement login =
            await PostAsync("auth/authenticate", $$"""{"name":"root","password":"{{ClusterSecurity.Password}}"}""");
        http.DefaultRequestHeaders.TryAddWithoutValidation("Authorization", login.GetProperty("token").GetString());
        await PostAsync("kv/put", """{"key":"a2V5","value":"anNvbg=="}""");
        JsonElement read = await PostAsync("kv/range", """{"key":"a2V5"}""");
        Assert.Equal("anNvbg==", read.GetProperty("kvs")[0].GetProperty("value").GetString());
        Assert.Equal("json", await cluster.Voters[0].GetAsync("key"));

        async Task<JsonElement> PostAsync(string path, string json)
        {
            using var body = new StringContent(json);
            using HttpResponseMessage response =
                await http.PostAsync(new Uri(replica.Server.ClientUrl, $"/v3/{path}"), body);
            string text = await response.Content.ReadAsStringAsync();
            Assert.True(response.StatusCode == HttpStatusCode.OK, $"{path}: {text}");
            return JsonElement.Parse(text);
        }
    }
}
