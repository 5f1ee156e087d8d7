using EtcdNet.Protocol;
using EtcdNet.Protocol.Authpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Google.Protobuf;
using Xunit.Sdk;

namespace EtcdNet.Cluster.Tests.Mixed;

/// <summary>
/// Tests snapshot catch-up in mixed etcd and EtcdNet clusters, in both directions. Afterwards the lagging member must
/// have the same state as the others.
/// </summary>
public sealed class CatchUpTests
{
    private const int EntriesKept = 5;
    private const string Auth = "/etcdserverpb.Auth/";

    private static ServerTarget Etcd => ServerTarget.Oracle with { Name = "the other kind" };

    [Fact]
    public async Task Who_was_away_for_long_goes_on_from_the_state_of_any_leader()
    {
        await using ProcessCluster cluster = await StartAsync(Etcd, ServerTarget.EtcdNet, Etcd);
        ClusterMember etcd = cluster.Members[0], ours = cluster.Members[1], other = cluster.Members[2];
        // Each etcd member leads only once, because etcd keeps its entire log for 30 seconds after sending a snapshot.
        (ClusterMember Leader, ClusterMember Away)[] turns = [(etcd, ours), (ours, etcd), (ours, other), (other, ours)];
        try
        {
            await FillAsync(cluster);
            foreach ((ClusterMember leader, ClusterMember away) in turns)
                await MissAsync(cluster, away, leader);

            // The installed snapshots must survive both a graceful restart and a kill.
            foreach (ClusterMember member in cluster.Members)
            {
                await (member.Number == 0 ? member.Server.TerminateAsync() : member.Server.KillAsync());
                await member.Server.StartAsync();
            }
            await CompareAsync(cluster, await PutAsync(cluster, 1));
            await CheckUsersAsync(cluster);
        }
        catch (Exception error) when (error is not SkipException)
        {
            throw new InvalidOperationException($"{error.Message}\nlogs: {cluster.Logs}", error);
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_learner_begins_with_the_state_of_the_leader_and_can_replace_it(bool isOurs)
    {
        (ServerTarget leading, ServerTarget learning) = isOurs ? (Etcd, ServerTarget.EtcdNet) : (ServerTarget.EtcdNet, Etcd);
        // Start with one member of each kind, because etcd does not join a cluster with a newer version.
        await using ProcessCluster cluster = await StartAsync(leading, learning);
        ClusterMember leader = cluster.Members[0];
        await cluster.LeadAsync(leader);
        await FillAsync(cluster);
        await PutAsync(cluster, 10 * EntriesKept);
        var place = ServerPlace.OnLoopback("learner");
        await Members.AddAsync(cluster, place.PeerUrl, isLearner: true);
        string all = string.Join(',', cluster.Members.Select(static member => $"{member}={member.Server.PeerUrl}").Append($"{place.Name}={place.PeerUrl}"));
        ClusterMember learner = cluster.Join(place, all, learning);
        await learner.Server.StartAsync();
        Assert.True(TookState(learner), learner.Server.Log);
        await Members.PromoteAsync(cluster, (await learner.StatusAsync())!.Header.MemberId);
        await cluster.LeadAsync(learner);
        await Members.RemoveAsync(cluster, (await leader.StatusAsync())!.Header.MemberId);
        await cluster.DropAsync(leader);
        await CompareAsync(cluster, await PutAsync(cluster, 1));
        await CheckUsersAsync(cluster);
    }

    private static Task<ProcessCluster> StartAsync(params ServerTarget[] targets) => ProcessCluster.StartAsync(new()
    {
        Targets = targets,
        Flags = ["--snapshot-count", $"{EntriesKept}", "--experimental-snapshot-catchup-entries", $"{EntriesKept}"],
    });

    /// <summary>
    /// Creates a lease, a key, users, roles and a permission, so that the snapshot covers each kind of state.
    /// </summary>
    private static async Task FillAsync(ProcessCluster cluster)
    {
        using var client = new EtcdClient((await cluster.LeaderAsync()).Server.ClientUrl);
        Ok(await client.LeaseGrantAsync(new LeaseGrantRequest { ID = 7, TTL = 100_000 }));
        Ok(await client.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("leased"), Lease = 7 }));
        foreach (string user in new[] { "root", "bob" })
        {
            Ok(await client.Grpc.CallAsync<AuthUserAddResponse>(Auth + "UserAdd", new AuthUserAddRequest { Name = user, Password = user }));
            Ok(await client.Grpc.CallAsync<AuthRoleAddResponse>(Auth + "RoleAdd", new AuthRoleAddRequest { Name = user }));
            Ok(await client.Grpc.CallAsync<AuthUserGrantRoleResponse>(Auth + "UserGrantRole", new AuthUserGrantRoleRequest { User = user, Role = user }));
        }
        var permission = new Permission { PermType = Permission.Types.Type.Read, Key = ByteString.CopyFromUtf8("leased") };
        Ok(await client.Grpc.CallAsync<AuthRoleGrantPermissionResponse>(
            Auth + "RoleGrantPermission", new AuthRoleGrantPermissionRequest { Name = "bob", Perm = permission }));
    }

    /// <summary>
    /// Stops a member, writes more entries than the others retain, and restarts it under the given leader.
    /// </summary>
    private static async Task MissAsync(ProcessCluster cluster, ClusterMember member, ClusterMember leader)
    {
        await member.Server.KillAsync();
        long revision = await PutAsync(cluster, 10 * EntriesKept);
        using var client = new EtcdClient((await cluster.LeaderAsync()).Server.ClientUrl);
        Ok(await client.CompactAsync(new CompactionRequest { Revision = revision - 20, Physical = true }));
        Ok(await client.DeleteAsync(new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("k1") }));
        await cluster.LeadAsync(leader);
        await member.Server.StartAsync();
        Assert.True(TookState(member), member.Server.LogSinceStart);
        await CompareAsync(cluster, revision + 1);
    }

    private static async Task<long> PutAsync(ProcessCluster cluster, int count)
    {
        using var client = new EtcdClient((await cluster.LeaderAsync()).Server.ClientUrl);
        long revision = 0;
        for (int i = 0; i < count; i++)
            revision = Ok(await client.PutAsync($"k{i % 7}", $"{i}")).Header.Revision;
        return revision;
    }

    private static async Task CompareAsync(ProcessCluster cluster, long revision)
    {
        await cluster.HealthyAsync();
        string[] states = await Task.WhenAll(cluster.Members.Select(member => DescribeAsync(member, revision)));
        Assert.All(states, state => Assert.Equal(states[0], state));
        Assert.Contains("leased", states[0], StringComparison.Ordinal);
    }

    /// <summary>Describes a member's local state for comparison.</summary>
    private static async Task<string> DescribeAsync(ClusterMember member, long revision)
    {
        using var client = new EtcdClient(member.Server.ClientUrl);
        HashKVResponse hash = Ok(await client.HashKvAsync(revision));
        var all = new RangeRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0), Serializable = true };
        var members = Ok(await client.Grpc.CallAsync<MemberListResponse>("/etcdserverpb.Cluster/MemberList", new MemberListRequest()));
        LeaseTimeToLiveResponse lease = Ok(await client.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = 7, Keys = true }));
        StatusResponse status = Ok(await client.StatusAsync());
        return string.Join(
            '\n', hash.Hash, hash.CompactRevision, Ok(await client.RangeAsync(all)).Kvs, string.Join(' ', members.Members.OrderBy(static one => one.ID)),
            lease.GrantedTTL, string.Join(' ', lease.Keys.Select(static key => key.ToStringUtf8())), status.Errors, status.IsLearner);
    }

    /// <summary>Verifies that every member has the passwords and permissions.</summary>
    private static async Task CheckUsersAsync(ProcessCluster cluster)
    {
        using (var client = new EtcdClient((await cluster.LeaderAsync()).Server.ClientUrl))
            Ok(await client.Grpc.CallAsync<AuthEnableResponse>(Auth + "AuthEnable", new AuthEnableRequest()));
        foreach (ClusterMember member in cluster.Members)
        {
            Assert.Equal("leased", (await EtcdCtl.UntilDoneAsync(member.Server.Endpoint, "--user", "bob:bob", "get", "leased", "--keys-only")).Trim());
            Assert.Contains("permission denied", (await EtcdCtl.TryAsync(member.Server.Endpoint, "--user", "bob:bob", "get", "k0")).Error, StringComparison.Ordinal);
        }
    }

    /// <summary>Returns whether the member has logged a snapshot installation since it last started.</summary>
    private static bool TookState(ClusterMember member) => member.Server.LogSinceStart.Contains(
        member.Server.Target.IsEtcdNet ? "the state was replaced by the leader's snapshot" : "applied snapshot", StringComparison.Ordinal);

    private static T Ok<T>(GrpcReply<T> reply)
        where T : class
    {
        Assert.Equal((GrpcStatus.OK, ""), (reply.Status, reply.Message));
        return reply.Value!;
    }
}
