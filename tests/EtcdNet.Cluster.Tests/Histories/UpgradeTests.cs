using EtcdNet.Cluster.Tests.Installers;
using EtcdNet.Cluster.Tests.Overload;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;
using Google.Protobuf;
using static EtcdNet.Cluster.Tests.Histories.HistorySteps;

namespace EtcdNet.Cluster.Tests.Histories;

/// <summary>Rolling upgrades from etcd and from the previous release, and rollbacks.</summary>
public sealed class UpgradeTests
{
    /// <summary>More than the entries that members keep, so that a member that was down needs a snapshot.</summary>
    private const int WritesPerDowntime = 40;

    private const string TooOld = "too old to share a cluster";
    private const long LeaseId = 0x1ea5e;
    private int _written;

    public static TheoryData<string> Installers =>
    [
        .. Soak.Rows(
            [nameof(InstallerSetups.Kubeadm), nameof(InstallerSetups.InitAsync)],
            nameof(InstallerSetups.Pigsty), nameof(InstallerSetups.Separate)),
    ];

    [Fact]
    public async Task A_cluster_that_ran_etcd_gets_an_ID_and_a_member_that_lost_the_file_adopts_it()
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new() { Target = ServerTarget.Oracle });
        await GrantLeaseAsync(cluster);
        await SwitchToAsync(cluster, ServerTarget.EtcdNet);
        string id = await CommonIdAsync(cluster);
        Assert.All(cluster.Members, static member => Assert.DoesNotContain(TooOld, member.Log));

        ServerProcess server = cluster[0];
        await server.TerminateAsync();
        await File.WriteAllTextAsync(Path.Combine(server.DataDirectory, "member", "store", "history"), "damaged");
        await server.StartAsync();
        Assert.Contains("cannot read the history file", server.LogSinceStart);
        Assert.Equal(id, await CommonIdAsync(cluster));
    }

    [Fact]
    public async Task A_rolling_upgrade_from_the_previous_release_and_back_loses_nothing()
    {
        ServerTarget released = ServerTarget.PreviousRelease;
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new()
        {
            Target = released, HasTls = true, HasAuthentication = true, MemoryMebibytes = 512,
            Flags = ["--snapshot-count=20", "--snapshot-catchup-entries=5"],
        });
        await GrantLeaseAsync(cluster);

        await SwitchToAsync(cluster, ServerTarget.EtcdNet);
        string id = await CommonIdAsync(cluster);
        await SwitchToAsync(cluster, released);
        string metrics = await cluster[0].MetricsAsync(cluster.Security.Root);
        Assert.Contains("etcdnet_server_history_info", metrics);
        Assert.Contains(id, metrics);
        await SwitchToAsync(cluster, ServerTarget.EtcdNet);
        Assert.Equal(id, await CommonIdAsync(cluster));
        Assert.Contains(cluster.Members, static member => member.Log.Contains("replaced by the leader's snapshot"));
        Assert.All(cluster.Members, static member => Assert.DoesNotContain(TooOld, member.Log));
    }

    [Fact]
    public async Task Clients_keep_their_writes_leases_and_watches_during_an_upgrade_and_a_rollback()
    {
        ServerTarget released = ServerTarget.PreviousRelease;
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new()
        {
            Target = released, HasTls = true, HasAuthentication = true, MemoryMebibytes = 512, Flags = ["--enable-v2"],
        });
        await GrantLeaseAsync(cluster);
        var data = new LoadData();
        await data.CreateAsync(cluster.RootEndpoints);
        await using var clients = new SteadyClients(cluster.RootEndpoints, new CallLog());
        await clients.StartAsync(data);

        foreach (ServerTarget target in new[] { ServerTarget.EtcdNet, released })
        {
            await SwitchToAsync(cluster, target, isPlanned: true);
            await clients.CheckAsync();
        }

        await clients.VerifyAsync(CancellationToken.None);
    }

    [Theory]
    [MemberData(nameof(Installers))]
    public async Task An_installers_cluster_is_upgraded_under_load_without_a_changed_setting(string installer)
    {
        ServerTarget released = ServerTarget.PreviousRelease;
        await using ProcessCluster cluster =
            await ProcessCluster.CreateAsync(new() { Target = released, HasTls = true, MemoryMebibytes = 512 });
        await InstallerSetups.StartAsync(cluster, installer);
        await GrantLeaseAsync(cluster);
        var data = new LoadData();
        await data.CreateAsync(cluster.RootEndpoints);
        await using var clients = new SteadyClients(cluster.RootEndpoints, new CallLog());
        await clients.StartAsync(data);

        foreach (ClusterMember member in cluster.Members)
        {
            await WriteAsync(member);
            CommandResult check =
                await Command.RunAsync(ServerTarget.EtcdNet.Binary, ["config", "check", .. member.Server.Arguments]);
            Assert.Contains("The server would start", check.Output);
            await member.Server.TerminateAsync();
            member.Target = ServerTarget.EtcdNet;
            await member.StartAsync();
            await cluster.LeadAsync(member);
            foreach (ClusterMember reader in cluster.Members)
                await VerifyAsync(cluster, reader);
            await clients.CheckAsync();
        }

        await clients.VerifyAsync(CancellationToken.None);
        Assert.All(cluster.Members, static member => Assert.DoesNotContain(PeerPortTests.Rejection, member.Log));
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    private static Task GrantLeaseAsync(ProcessCluster cluster) => Deadline.UntilAsync(
        async () =>
        {
            var reply = await cluster.Members[0].TryCallAsync<LeaseGrantResponse>(
                "Lease/LeaseGrant", new LeaseGrantRequest { ID = LeaseId, TTL = 3600 });
            return reply.Status == GrpcStatus.OK || reply.Message.EndsWith("already exists");
        },
        ProcessCluster.Limit,
        "a lease");

    /// <summary>
    /// Replaces the program of each member in turn, and writes before and during its downtime. Unless the stops are
    /// planned, the second member is killed, so that the other program also has to open a directory after a crash.
    /// </summary>
    private async Task SwitchToAsync(ProcessCluster cluster, ServerTarget target, bool isPlanned = false)
    {
        foreach (ClusterMember member in cluster.Members)
        {
            await WriteAsync(member);
            await (member.Number == 1 && !isPlanned ? member.Server.KillAsync() : member.Server.TerminateAsync());
            for (int i = 0; i < WritesPerDowntime; i++)
                await WriteAsync(cluster.Members[(member.Number + 1) % cluster.Count]);
            (member.Target, member.Place) = (target, member.Place with { InitialCluster = "" });
            await member.StartAsync();
            foreach (ClusterMember reader in cluster.Members)
                await VerifyAsync(cluster, reader);
        }
    }

    private async Task WriteAsync(ClusterMember member)
    {
        var put = new PutRequest { Key = Bytes($"key/{_written:D4}"), Value = Bytes($"{_written}"), Lease = LeaseId };
        await member.CallAsync<PutResponse>("KV/Put", put);
        _written++;
    }

    /// <summary>Checks that a member has every acknowledged write, and still requires a user if it did.</summary>
    private async Task VerifyAsync(ProcessCluster cluster, ClusterMember member)
    {
        var range = new RangeRequest { Key = Bytes("key/"), RangeEnd = Bytes("key0") };
        var stored = await member.CallAsync<RangeResponse>("KV/Range", range);
        Assert.Equal(
            Enumerable.Range(0, _written).Select(static number => ($"key/{number:D4}", $"{number}", LeaseId)),
            stored.Kvs.Select(static kv => (kv.Key.ToStringUtf8(), kv.Value.ToStringUtf8(), kv.Lease)));
        if (cluster.RootPassword is not null)
        {
            using var anonymous = new EtcdClient(member.Server.ClientUrl, cluster.Security.Nameless);
            range.Serializable = true;
            // Where clients need a token, the certificate does not count.
            string error = cluster.Security.Root.Login is null ? "permission denied" : "user name is empty";
            Assert.Equal($"etcdserver: {error}", (await anonymous.RangeAsync(range)).Message);
        }
    }
}
