using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Leasepb;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Google.Protobuf;
using static EtcdNet.Cluster.Tests.Installers.InstallerSetups;

namespace EtcdNet.Cluster.Tests.Installers;

/// <summary>The peer port serves every member and no client, although both have certificates from one CA.</summary>
public sealed class PeerPortTests
{
    public const string Rejection = "the certificate is not that of a member";

    private const long LeaseId = 7;
    private const string LeasedKey = "/sessions/secret";

    private static readonly string[] s_routes =
    [
        "/leases/internal", "/leases", "/etcdnet/leases", "/etcdnet/leases/ttl", "/raft",
        "/raft/snapshot", "/members/hashkv",
        "/etcdnet/summaries",
    ];

    public PeerPortTests() => ServerTarget.RequireEtcdNet();

    [Theory]
    [InlineData(nameof(Kubeadm))]
    [InlineData(nameof(Pigsty))]
    [InlineData(nameof(Shared))]
    [InlineData(nameof(Separate))]
    public async Task Clients_are_rejected_also_while_a_member_is_down(string installer)
    {
        await using ProcessCluster cluster = await ProcessCluster.CreateAsync(new() { HasTls = true });
        await StartAsync(cluster, installer);
        await UseLeaseAsync(cluster);
        Assert.All(cluster.Members, static member => Assert.DoesNotContain(Rejection, member.Log));
        ClusterMember leader = await cluster.LeaderAsync(), other = await cluster.FollowerAsync(new Random(1));
        ResponseHeader sender = (await other.StatusAsync())!.Header;
        await leader.CallAsync<AuthUserAddResponse>(
            "Auth/UserAdd", new AuthUserAddRequest { Name = "guest", Options = new() { NoPassword = true } });
        using HttpClient apiServer = ClientOf(cluster, "kube-apiserver", [CertificateWishes.Client], []);
        using HttpClient patroni = ClientOf(cluster, "pg-meta-1", [], ["127.0.0.1", "localhost"]);
        using HttpClient guest = ClientOf(cluster, "guest", [], ["127.0.0.1"]);

        foreach (bool isDown in new[] { false, true })
        {
            if (isDown)
                await other.StopAsync();
            foreach (HttpClient client in new[] { apiServer, patroni, guest })
            {
                foreach (string route in (string[])[.. s_routes, $"/raft/stream/message/{sender.MemberId:x}"])
                {
                    (HttpStatusCode status, string text) = await AskAsync(client, leader, route, sender);
                    Assert.Equal((route, HttpStatusCode.Unauthorized), (route, status));
                    Assert.Contains("--peer-cert-allowed-cn", text);
                }
            }
        }

        Assert.Equal(HttpStatusCode.Unauthorized, (await AskAsync(guest, leader, "/members")).Status);
        Assert.Contains("\"common-name\":\"kube-apiserver\"", leader.Log);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Members_with_different_kinds_of_certificates_accept_each_other(bool hasEtcd)
    {
        ServerTarget other = hasEtcd ? ServerTarget.Oracle : ServerTarget.EtcdNet;
        await using ProcessCluster cluster =
            await ProcessCluster.CreateAsync(new() { HasTls = true, Targets = [ServerTarget.EtcdNet, other, other] });
        await StartAsync(cluster, nameof(Kubeadm));

        (int, string)[] restarts = [(1, nameof(Unrelated)), (2, nameof(Separate)), (0, nameof(Kubeadm))];
        foreach ((int number, string installer) in restarts)
        {
            await ConfigureAsync(cluster, cluster.Members[number], installer);
            await cluster.Members[number].StartAsync();
            await cluster.LeadAsync(cluster.Members[0]);
            await UseLeaseAsync(cluster);
        }

        Assert.All(cluster.Members, static member => Assert.DoesNotContain(Rejection, member.Log));
        using HttpClient client = ClientOf(cluster, "kube-apiserver", [CertificateWishes.Client], []);
        Assert.Equal(HttpStatusCode.Unauthorized, (await AskAsync(client, cluster.Members[0], s_routes[0])).Status);
    }

    [Theory]
    [InlineData(nameof(Kubeadm))]
    [InlineData(nameof(Unrelated))]
    public async Task A_member_returns_after_all_members_that_it_knows_were_replaced(string installer)
    {
        await using ProcessCluster cluster = await ProcessCluster.CreateAsync(new() { HasTls = true });
        await StartAsync(cluster, installer);
        await UseLeaseAsync(cluster);
        ClusterMember[] old = [.. cluster.Members];
        await old[2].Server.TerminateAsync();
        foreach (ClusterMember member in old[..2])
            await member.StartAsync("--strict-reconfig-check=false");

        foreach (string name in new[] { "new1", "new2" })
            await AddAsync(cluster, name, installer);
        await cluster.LeadAsync(cluster.Members[^1]);
        foreach (ClusterMember member in old[..2])
        {
            var removal = new MemberRemoveRequest { ID = (await member.StatusAsync())!.Header.MemberId };
            await cluster.Members[^1].CallAsync<MemberRemoveResponse>("Cluster/MemberRemove", removal);
            await cluster.DropAsync(member);
        }

        await old[2].StartAsync();
        await UseLeaseAsync(cluster);

        // The others no longer accept its certificate, and still tell it that it was removed.
        var last = new MemberRemoveRequest { ID = (await old[2].StatusAsync())!.Header.MemberId };
        await old[2].Server.TerminateAsync();
        await cluster.Members[^1].CallAsync<MemberRemoveResponse>("Cluster/MemberRemove", last);
        await old[2].LaunchAsync();
        await Deadline.UntilAsync(() => Task.FromResult(!old[2].IsRunning), ProcessCluster.Limit, "its exit");
        Assert.Contains("permanently removed", old[2].Server.Log);
    }

    /// <summary>A peer that does not know the member's certificate yet calls back before it responds.</summary>
    [Fact]
    public async Task A_restarted_member_listens_before_it_dials()
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new() { Size = 2 });
        foreach (ClusterMember member in cluster.Members)
            await member.StopAsync();
        using var peer = new TcpListener(IPAddress.Loopback, new Uri(cluster.Members[1].Place.PeerUrl).Port);
        peer.Start();
        using var limit = new CancellationTokenSource(ProcessCluster.Limit);
        Task<Socket> dialled = peer.AcceptSocketAsync(limit.Token).AsTask();

        await cluster.Members[0].LaunchAsync();

        using Socket incoming = await dialled;
        using var callback = new TcpClient();
        await callback.ConnectAsync(IPAddress.Loopback, new Uri(cluster.Members[0].Place.PeerUrl).Port, limit.Token);
        Assert.True(callback.Connected);
    }

    [Fact]
    public async Task A_sole_member_serves_no_Raft_or_lease_route_until_another_is_added()
    {
        await using ProcessCluster cluster =
            await ProcessCluster.StartAsync(new() { Size = 1, HasAuthentication = true });
        ClusterMember member = cluster.Members[0];
        await UseLeaseAsync(cluster);
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        foreach (string route in s_routes)
            Assert.Equal(HttpStatusCode.ServiceUnavailable, (await AskAsync(http, member, route)).Status);

        Assert.Equal(HttpStatusCode.NotFound, (await AskAsync(http, member, "/health")).Status);

        await cluster.AddReplicaAsync();

        await UseLeaseAsync(cluster);
        Assert.Contains(LeasedKey, (await AskAsync(http, member, s_routes[0])).Text);
    }

    private static async Task AddAsync(ProcessCluster cluster, string name, string installer)
    {
        ServerPlace place = ServerPlace.OnLoopback(name).WithPeerTls() with { ClientScheme = "https" };
        ClusterMember leader = await cluster.LeaderAsync();
        var added = await leader.CallAsync<MemberAddResponse>(
            "Cluster/MemberAdd", new MemberAddRequest { IsLearner = true, PeerURLs = { place.PeerUrl } });
        ClusterMember member = cluster.Join(
            place, string.Join(',', cluster.Places.Append(place).Select(static one => $"{one.Name}={one.PeerUrl}")));
        await ConfigureAsync(cluster, member, installer);
        member.Flags.AddRange(["--initial-cluster-state=existing", "--strict-reconfig-check=false"]);
        await member.StartAsync();
        await leader.CallAsync<MemberPromoteResponse>(
            "Cluster/MemberPromote", new MemberPromoteRequest { ID = added.Member.ID });
    }

    /// <summary>Writes through every member, and asks it for the lease's keys, which a follower forwards.</summary>
    private static async Task UseLeaseAsync(ProcessCluster cluster)
    {
        var question = new LeaseTimeToLiveRequest { ID = LeaseId, Keys = true };
        var grant = new LeaseGrantRequest { ID = LeaseId, TTL = 3600 };
        ClusterMember first = cluster.Members[0];
        await first.CallAsync<RangeResponse>("KV/Range", new RangeRequest { Key = ByteString.CopyFromUtf8(LeasedKey) });
        if ((await first.CallAsync<LeaseTimeToLiveResponse>("Lease/LeaseTimeToLive", question)).TTL < 0)
            await first.CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", grant);
        foreach (ClusterMember member in cluster.Members)
        {
            await member.CallAsync<PutResponse>(
                "KV/Put", new PutRequest { Key = ByteString.CopyFromUtf8(LeasedKey), Lease = LeaseId });
            var lease = await member.CallAsync<LeaseTimeToLiveResponse>("Lease/LeaseTimeToLive", question);
            Assert.Equal(LeasedKey, Assert.Single(lease.Keys).ToStringUtf8());
        }
    }

    private static HttpClient ClientOf(ProcessCluster cluster, string name, string[] purposes, string[] hosts)
    {
        (string certificate, string key) =
            cluster.Security.Authority.Issue(name, new() { Purposes = purposes, Names = hosts });
        return new HttpClient(new SocketsHttpHandler
        {
            UseProxy = false,
            SslOptions = new SslClientAuthenticationOptions
            {
                ClientCertificates = [X509Certificate2.CreateFromPemFile(certificate, key)],
                CertificateChainPolicy = cluster.Security.Root.CertificateChainPolicy,
            },
        });
    }

    /// <summary>Sends the body that lists the lease's keys, with the headers of a member if one is given.</summary>
    private static async Task<(HttpStatusCode Status, string Text)> AskAsync(
        HttpClient client, ClusterMember member, string route, ResponseHeader? sender = null)
    {
        var question = new LeaseInternalRequest { LeaseTimeToLiveRequest = new() { ID = LeaseId, Keys = true } };
        using var request = new HttpRequestMessage(HttpMethod.Post, member.Place.PeerUrl + route)
        {
            Content = new ByteArrayContent(question.ToByteArray()),
        };
        if (sender is not null)
        {
            request.Headers.Add("X-Server-From", $"{sender.MemberId:x}");
            request.Headers.Add("X-Etcd-Cluster-ID", $"{sender.ClusterId:x}");
        }

        using HttpResponseMessage response = await client.SendAsync(request);
        return (response.StatusCode, await response.Content.ReadAsStringAsync());
    }
}
