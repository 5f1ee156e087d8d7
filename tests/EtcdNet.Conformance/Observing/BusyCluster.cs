using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Observing;

/// <summary>Exercises most features on three members and a joining fourth, and reports which metrics changed.</summary>
internal sealed class BusyCluster(ProcessCluster members, ServerProcess joining)
{
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(60);

    private IEnumerable<ServerProcess> All => members.Append(joining);

    /// <summary>Runs the workload on a new cluster.</summary>
    /// <returns>The declared metrics, and the metrics that changed on any member.</returns>
    public static async Task<(HashSet<string> Declared, HashSet<string> Moved)> RunAsync(ServerTarget target)
    {
        string[] arguments = ["--snapshot-count", "100", "--experimental-snapshot-catchup-entries", "10", "--metrics", "extensive"];
        await using var members = await ProcessCluster.StartAsync(new() { Target = target, Flags = arguments });
        var place = ServerPlace.OnLoopback("m3");
        var cluster = string.Join(',', members.Select(static member => $"{member.Name}={member.PeerUrl}").Append($"{place.Name}={place.PeerUrl}"));
        await using var joining = ServerProcess.Create(target, place with { InitialCluster = cluster }, null, [.. arguments, "--initial-cluster-state", "existing"]);
        return await new BusyCluster(members, joining).RunAsync();
    }

    private async Task<(HashSet<string> Declared, HashSet<string> Moved)> RunAsync()
    {
        var before = await Task.WhenAll(members.Select(static member => Scrape.OfAsync(member.ClientUrl)));
        using (var client = new EtcdClient(members[0].ClientUrl))
        {
            await WriteAsync(client);
            await LeaseAsync(client);
            await MaintainAsync(client);
        }

        await JoinAsync();
        await RestartAsync();
        await MoveLeaderAsync();
        await LoseQuorumAsync();
        // A leader that was replaced after losing its quorum is unhealthy for a few more seconds.
        await Deadline.UntilAsync(() => AskHealthAsync(members[0]), _limit);
        var after = await Task.WhenAll(All.Select(static member => Scrape.OfAsync(member.ClientUrl)));
        var moved = after.SelectMany((scrape, i) => i < before.Length ? scrape.MovedSince(before[i]) : scrape.Metrics.Where(metric => scrape.Sum(metric) != 0));
        return (after.SelectMany(static scrape => scrape.Metrics).ToHashSet(), moved.ToHashSet());
    }

    private static async Task WriteAsync(EtcdClient client)
    {
        using var watch = client.Watch();
        watch.Send(new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Text("k"), RangeEnd = Text("l") } });
        Assert.True((await watch.NextAsync()).Created);
        for (var i = 0; i < 150; i++)
            _ = (await client.PutAsync($"k{i % 10}", $"{i}")).Answer;
        Assert.NotEmpty((await watch.NextAsync()).Events);
        _ = (await client.RangeAsync("k1")).Answer;
        _ = (await client.DeleteAsync(new DeleteRangeRequest { Key = Text("k2") })).Answer;
        var txn = new TxnRequest();
        txn.Success.Add(new RequestOp { RequestPut = new PutRequest { Key = Text("t"), Value = Text("1") } });
        txn.Success.Add(new RequestOp { RequestRange = new RangeRequest { Key = Text("k1") } });
        _ = (await client.TxnAsync(txn)).Answer;
    }

    private static async Task LeaseAsync(EtcdClient client)
    {
        _ = (await client.LeaseGrantAsync(new LeaseGrantRequest { ID = 1, TTL = 1 })).Answer;
        _ = (await client.LeaseGrantAsync(new LeaseGrantRequest { ID = 2, TTL = 100 })).Answer;
        using (var alive = client.KeepAlive())
        {
            alive.Send(new LeaseKeepAliveRequest { ID = 2 });
            await alive.NextAsync();
        }

        _ = (await client.LeaseRevokeAsync(new LeaseRevokeRequest { ID = 2 })).Answer;
        await Deadline.UntilAsync(async () => (await client.LeasesAsync()).Answer.Leases.Count == 0, _limit);
    }

    private static async Task MaintainAsync(EtcdClient client)
    {
        var revision = (await client.StatusAsync()).Answer.Header.Revision;
        _ = (await client.HashKvAsync(0)).Answer;
        _ = (await client.Grpc.CallAsync<HashResponse>("/etcdserverpb.Maintenance/Hash", new HashRequest())).Answer;
        _ = (await client.CompactAsync(new CompactionRequest { Revision = revision, Physical = true })).Answer;
        _ = (await client.Grpc.CallAsync<DefragmentResponse>("/etcdserverpb.Maintenance/Defragment", new DefragmentRequest())).Answer;
        using var snapshot = client.Grpc.Open<SnapshotRequest, SnapshotResponse>("/etcdserverpb.Maintenance/Snapshot");
        snapshot.Send(new SnapshotRequest());
        snapshot.CompleteRequests();
        while (await snapshot.ReadAsync() is not null)
        {
        }
    }

    /// <summary>Adds a learner that needs the leader's snapshot because the log is trimmed, then promotes it.</summary>
    private async Task JoinAsync()
    {
        using var leader = new EtcdClient((await LeaderAsync()).ClientUrl);
        var add = new MemberAddRequest { IsLearner = true };
        add.PeerURLs.Add(joining.PeerUrl);
        // MemberAdd is rejected until all members have been connected for a few seconds.
        GrpcReply<MemberAddResponse>? added = null;
        await Deadline.UntilAsync(
            async () => (added = await leader.Grpc.CallAsync<MemberAddResponse>("/etcdserverpb.Cluster/MemberAdd", add)).Status == GrpcStatus.OK, _limit);
        await joining.StartAsync();
        await Deadline.UntilAsync(
            async () => (await leader.Grpc.CallAsync<MemberPromoteResponse>("/etcdserverpb.Cluster/MemberPromote", new MemberPromoteRequest { ID = added!.Answer.Member.ID })).Status == GrpcStatus.OK,
            _limit);
    }

    private async Task RestartAsync()
    {
        var leader = await LeaderAsync();
        // Spare the first member, so that its counters are not reset.
        var follower = members.Last(member => member != leader);
        await follower.KillAsync();
        await follower.StartAsync();
        await WriteOnceAsync();
    }

    private async Task MoveLeaderAsync()
    {
        var leader = await LeaderAsync();
        using var other = new EtcdClient(members.First(member => member != leader).ClientUrl);
        using var client = new EtcdClient(leader.ClientUrl);
        var target = (await other.StatusAsync()).Answer.Header.MemberId;
        _ = (await client.Grpc.CallAsync<MoveLeaderResponse>("/etcdserverpb.Maintenance/MoveLeader", new MoveLeaderRequest { TargetID = target })).Answer;
        await WriteOnceAsync();
    }

    /// <summary>
    /// Makes the leader lose quorum during a read and step down. The next leader's first heartbeat ends the read.
    /// </summary>
    private async Task LoseQuorumAsync()
    {
        var leader = await LeaderAsync();
        using var client = new EtcdClient(leader.ClientUrl);
        var others = All.Where(member => member != leader).ToList();
        await Task.WhenAll(others.Select(static member => member.FreezeAsync()));
        var read = client.RangeAsync("k1");
        await Deadline.UntilAsync(async () => (await Scrape.OfAsync(leader.ClientUrl)).Sum("etcd_server_has_leader") == 0, _limit);
        await AskHealthAsync(leader);
        others.ForEach(static member => member.Thaw());
        await Deadline.UntilAsync(async () => (await Scrape.OfAsync(leader.ClientUrl)).Sum("etcd_server_read_indexes_failed_total") > 0, _limit);
        await read;
        await WriteOnceAsync();
    }

    private static async Task<bool> AskHealthAsync(ServerProcess member)
    {
        using var http = new HttpClient();
        using var answer = await http.GetAsync(new Uri(member.ClientUrl, "/health"));
        return answer.IsSuccessStatusCode;
    }

    private async Task WriteOnceAsync()
    {
        foreach (var member in All)
        {
            using var client = new EtcdClient(member.ClientUrl);
            await Deadline.UntilAsync(async () => (await client.PutAsync("k1", "again")).Status == GrpcStatus.OK, _limit);
        }
    }

    private async Task<ServerProcess> LeaderAsync()
    {
        ServerProcess? leader = null;
        await Deadline.UntilAsync(
            async () =>
            {
                foreach (var member in All.Where(static member => member.IsRunning))
                {
                    using var client = new EtcdClient(member.ClientUrl);
                    var status = (await client.StatusAsync()).Answer;
                    if (status.Leader == status.Header.MemberId)
                        leader = member;
                }

                return leader is not null;
            },
            _limit);
        return leader!;
    }

    private static ByteString Text(string text) => ByteString.CopyFromUtf8(text);
}
