using System.Net;
using System.Text;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Health;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Cluster.Tests.Histories;

/// <summary>A cluster has grown from a member whose <c>--initial-cluster</c> still names only itself.</summary>
public sealed class WipedFounderTests
{
    private const string Stopped = "it started empty although a larger cluster lists it";

    [Fact]
    public async Task It_stays_out_of_service_until_it_is_replaced()
    {
        await using var cluster = await ProcessCluster.StartAsync(
            new() { Target = ServerTarget.EtcdNet, Size = 1, HasTls = true, HasAuthentication = true });
        ClusterMember first = cluster.Members[0];
        await PutAsync(first, "old");
        ClusterMember[] others = [await GrowAsync(cluster), await GrowAsync(cluster)];
        ulong id = (await first.StatusAsync())!.Header.MemberId;

        await first.WipeAsync();
        await first.LaunchAsync();
        await first.Server.LogsAsync(Stopped);
        Assert.False(await first.ServesAsync());

        await others[0].CallAsync<MemberRemoveResponse>("Cluster/MemberRemove", new MemberRemoveRequest { ID = id });
        await first.StartAsync();
        Assert.False(await first.ServesAsync());
        await first.WipeAsync();
        await cluster.AddLearnerAsync(first);
        await first.StartAsync();
        Assert.Equal("old", await GetAsync(first));
    }

    [Fact]
    public async Task It_stops_after_it_was_added_again_with_another_ID()
    {
        await using var cluster = await ProcessCluster.StartAsync(new() { Target = ServerTarget.EtcdNet, Size = 1 });
        ClusterMember first = cluster.Members[0];
        ClusterMember[] others = [await GrowAsync(cluster), await GrowAsync(cluster)];
        ulong id = (await first.StatusAsync())!.Header.MemberId;
        await cluster.LeadAsync(others[0]);
        await first.WipeAsync();
        await others[0].CallAsync<MemberRemoveResponse>("Cluster/MemberRemove", new MemberRemoveRequest { ID = id });
        await others[0].CallAsync<MemberAddResponse>(
            "Cluster/MemberAdd", new MemberAddRequest { IsLearner = true, PeerURLs = { first.Server.PeerUrl } });

        // The operator forgets the flags that the addition prints.
        await first.LaunchAsync();
        await first.Server.LogsAsync(Stopped);
        Assert.False(await first.ServesAsync());
    }

    [Theory]
    [InlineData("this", false)]
    [InlineData("released", true)]
    [InlineData("etcd", false)]
    public async Task It_keeps_its_writes_and_serves_again_after_a_recovery(string callers, bool usesFlag)
    {
        ServerTarget old = callers switch
        {
            "this" => ServerTarget.EtcdNet,
            "released" => ServerTarget.PreviousRelease,
            _ => ServerTarget.Oracle,
        };
        await using var cluster = await ProcessCluster.StartAsync(new() { Target = old, Size = 1 });
        (ClusterMember first, ClusterMember second) = (cluster.Members[0], await GrowAsync(cluster));
        await second.StopAsync();
        await first.WipeAsync();
        first.Target = ServerTarget.EtcdNet;
        await first.StartAsync("--enable-v2");
        await PutAsync(first, "acknowledged");
        using var client = new EtcdClient(first.Server.ClientUrl);
        using var watch = client.Watch();
        watch.Send(new WatchRequest { CreateRequest = new() { Key = ByteString.CopyFromUtf8("k") } });
        Assert.True((await watch.NextAsync()).Created);

        await second.LaunchAsync();
        await first.Server.LogsAsync(Stopped);
        Assert.Null(await watch.ReadAsync());
        await AssertOutOfServiceAsync(first);
        await second.StopAsync();
        await first.StartAsync("--enable-v2");
        await AssertOutOfServiceAsync(first);
        using (var saving = new GrpcTestClient(first.Server.ClientUrl))
        {
            using var snapshot = saving.Open<SnapshotRequest, SnapshotResponse>("/etcdserverpb.Maintenance/Snapshot");
            snapshot.Send(new SnapshotRequest());
            snapshot.CompleteRequests();
            Assert.NotEmpty((await snapshot.NextAsync()).Blob);
        }

        await first.Server.TerminateAsync();
        if (!usesFlag)
        {
            CommandResult recovery =
                await Command.RunAsync(first.Target.Binary, ["recover", "--data-dir", first.DataDirectory, "--yes"]);
            Assert.True(recovery.ExitCode == 0, $"{recovery}");
        }
        await second.LaunchAsync();
        await first.StartAsync(usesFlag ? ["--force-new-cluster"] : []);
        await first.Server.LogsAsync("from a peer");
        Assert.Equal("acknowledged", await GetAsync(first));
        Assert.DoesNotContain(Stopped, first.Server.Log);
    }

    [Fact]
    public async Task It_stops_although_its_clock_is_behind_the_beginning_of_the_old_cluster()
    {
        await using var cluster = await ProcessCluster.StartAsync(new() { Target = ServerTarget.EtcdNet, Size = 1 });
        ClusterMember first = cluster.Members[0];
        ResponseHeader ids = (await first.StatusAsync())!.Header;
        string url = $"http://127.0.0.1:{FreePorts.Take(1)[0]}";
        using var caller = new HttpListener { Prefixes = { url + "/" } };
        caller.Start();
        using var http = new HttpClient { BaseAddress = new Uri(first.Server.PeerUrl) };
        http.DefaultRequestHeaders.Add("X-Etcd-Cluster-ID", $"{ids.ClusterId:x}");
        http.DefaultRequestHeaders.Add("X-Raft-To", $"{ids.MemberId:x}");
        http.DefaultRequestHeaders.Add("X-Server-From", "2");
        http.DefaultRequestHeaders.Add("X-PeerURLs", url);

        (await http.GetAsync(new Uri("/raft/stream/message/2", UriKind.Relative))).Dispose();
        HttpListenerResponse response = (await caller.GetContextAsync().WaitAsync(ProcessCluster.Limit)).Response;
        response.Headers["X-Etcd-Cluster-ID"] = $"{ids.ClusterId:x}";
        response.Headers["X-Etcdnet-Began-Empty-At"] = $"{DateTimeOffset.UtcNow.AddYears(1).ToUnixTimeSeconds()}";
        string members = $$"""
            [{"id":{{ids.MemberId}},"peerURLs":["{{first.Server.PeerUrl}}"]},{"id":2,"peerURLs":["{{url}}"]}]
            """;
        response.Close(Encoding.UTF8.GetBytes(members), willBlock: true);

        await first.Server.LogsAsync(Stopped);
        Assert.False(await first.ServesAsync());
    }

    private static async Task AssertOutOfServiceAsync(ClusterMember member)
    {
        using var client = new EtcdClient(member.Server.ClientUrl);
        Assert.Equal(GrpcStatus.Unavailable, (await client.PutAsync("k", "lost")).Status);
        var local = new RangeRequest { Key = ByteString.CopyFromUtf8("k"), Serializable = true };
        Assert.Equal(GrpcStatus.Unavailable, (await client.RangeAsync(local)).Status);
        var health =
            await client.Grpc.CallAsync<HealthCheckResponse>("/grpc.health.v1.Health/Check", new HealthCheckRequest());
        Assert.Equal(HealthCheckResponse.Types.ServingStatus.NotServing, health.Answer.Status);
        using var http = new HttpClient { BaseAddress = member.Server.ClientUrl };
        foreach (string path in (string[])["/readyz", "/health", "/v2/keys/", "/livez"])
        {
            using HttpResponseMessage response = await http.GetAsync(new Uri(path, UriKind.Relative));
            HttpStatusCode expected = path == "/livez" ? HttpStatusCode.OK : HttpStatusCode.ServiceUnavailable;
            Assert.Equal((path, expected), (path, response.StatusCode));
        }
    }

    private static async Task<ClusterMember> GrowAsync(ProcessCluster cluster)
    {
        ClusterMember first = cluster.Members[0];
        ServerPlace place = ServerPlace.OnLoopback($"m{cluster.Count}");
        if (cluster.Options.HasTls)
            place = place.WithPeerTls() with { ClientScheme = "https" };
        var added = await first.CallAsync<MemberAddResponse>(
            "Cluster/MemberAdd", new MemberAddRequest { IsLearner = true, PeerURLs = { place.PeerUrl } });
        string all = string.Join(',', cluster.Places.Append(place).Select(static one => $"{one.Name}={one.PeerUrl}"));
        ClusterMember member = cluster.Join(place, all);
        await member.StartAsync("--initial-cluster-state=existing");
        await first.CallAsync<MemberPromoteResponse>(
            "Cluster/MemberPromote", new MemberPromoteRequest { ID = added.Member.ID });
        await member.CallAsync<PutResponse>("KV/Put", new PutRequest { Key = ByteString.CopyFromUtf8("joined") });
        return member;
    }

    private static Task<PutResponse> PutAsync(ClusterMember member, string value) => member.CallAsync<PutResponse>(
        "KV/Put", new PutRequest { Key = ByteString.CopyFromUtf8("k"), Value = ByteString.CopyFromUtf8(value) });

    private static async Task<string> GetAsync(ClusterMember member) => Assert.Single(
        (await member.CallAsync<RangeResponse>(
            "KV/Range", new RangeRequest { Key = ByteString.CopyFromUtf8("k"), Serializable = true })).Kvs)
        .Value.ToStringUtf8();
}
