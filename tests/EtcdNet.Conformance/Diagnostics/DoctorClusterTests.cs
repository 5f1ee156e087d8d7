using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Diagnostics;

/// <summary>Status and doctor in clusters that are healthy, grow, or lose members.</summary>
public sealed class DoctorClusterTests
{
    private static readonly string[] s_checks =
    [
        "alarms", "audit", "backup-age", "backup-log", "certificate-expiry", "clock-offset", "compaction", "coverage",
        "cpu", "divergence", "empty-start", "fault-tolerance", "fsync-latency", "hash", "history", "join",
        "leader-changes", "learners", "limits", "open-access", "peer-latency", "peer-links", "progress", "quorum",
        "quota", "restart", "roles", "shared-files", "slow-watchers", "store-integrity", "version-skew",
    ];

    [Theory]
    [InlineData("etcdnet")]
    [InlineData("etcd")]
    public async Task A_healthy_cluster_has_no_errors_and_repeated_leader_changes_are_reported(string product)
    {
        ServerTarget target = DoctorClient.Target(product);
        // On a busy disk, fsyncs would cause elections.
        await using var group = await ProcessCluster.CreateAsync(new() { Target = DoctorClient.Target(product) });
        await group.StartAllAsync("--unsafe-no-fsync");
        var doctor = DoctorClient.Of(group[0]);
        OverviewResponse healthy = await doctor.UntilHealthyAsync();
        // A check can warn about several members.
        Assert.Equal(
            s_checks,
            healthy.Findings.Select(static finding => finding.Check).Distinct().Order(StringComparer.Ordinal));
        string[] passing =
        [
            "leader-changes", "quorum", "fault-tolerance", "alarms", "clock-offset", "quota", "compaction",
            "slow-watchers", "version-skew", "hash", "history", "divergence", "progress", "coverage",
        ];
        await doctor.UntilAsync(overview => Array.TrueForAll(passing, check => overview.Of(check).Severity == "ok"));
        CommandResult text = await doctor.UntilLineAsync("doctor", "^0 errors, ");
        Assert.Equal("", text.Error);
        Assert.StartsWith("0 errors, ", text.Lines[^1], StringComparison.Ordinal);
        Assert.Contains("--verbose", text.Lines[^1], StringComparison.Ordinal);
        Assert.DoesNotMatch("(?m)^OK ", text.Output);
        CommandResult verbose = await doctor.RunAsync("doctor", "--verbose");
        Assert.All(s_checks, check => Assert.Matches($@"(?m)^[A-Z]+ +{check}\s", verbose.Output));
        string version = target.IsEtcdNet ? @"EtcdNet \S+" : $"etcd {target.Version}";
        foreach (MemberSummary member in healthy.Members)
        {
            await doctor.UntilLineAsync("status",
                $@"^{member.Name} +{member.Id:x} +(leader|follower) +{version} +\d+ +.*B / .*B \(0%\) +- +-$");
        }

        for (int move = 0; move < 3; move++)
        {
            await Deadline.UntilAsync(
                async () => await TryMoveLeaderAsync(group, await doctor.UntilHealthyAsync()), DoctorClient.Limit);
        }
        await doctor.CureAsync("leader-changes", async fix =>
        {
            await fix.RunAsync();
            await group.StartAllAsync("--unsafe-no-fsync", "--election-timeout=1500");
        });
    }

    [Theory]
    [MemberData(nameof(DoctorClient.Products), MemberType = typeof(DoctorClient))]
    public async Task Failed_members_and_a_lost_quorum_are_reported_until_the_members_return(string product)
    {
        await using ProcessCluster group =
            await ProcessCluster.StartAsync(new() { Target = DoctorClient.Target(product) });
        var doctor = DoctorClient.Of(group[0]);
        var impatient = DoctorClient.Of(group[0], "--command-timeout=2s");
        await doctor.UntilHealthyAsync();

        // A suspended process accepts connections but never responds. If m0 is late too, the list is missing.
        await group[2].FreezeAsync();
        await impatient.UntilAsync(static overview =>
            overview.Members is [_, _, { Role: "unreachable", Error: "no response within 2s" }]);
        await impatient.CureAsync("member-silent", async fix =>
        {
            Assert.Contains("restart it", fix.Finding.Fix, StringComparison.Ordinal);
            await fix.RunAsync();
            await group[2].KillAsync();
            await group[2].StartAsync();
        });

        await group[2].KillAsync();
        await doctor.UntilAsync("fault-tolerance", "error", "m2 is unreachable: Connection refused");
        await doctor.UntilAsync("quorum", "ok", "2 of 3 voting members responded");
        await doctor.UntilLineAsync("status", @"^m2 +\w+ +unreachable( +-){5}$");
        await group[1].KillAsync();
        await impatient.CureAsync("majority-down member-down", async fix =>
        {
            Assert.StartsWith("Start the stopped members", fix.Finding.Fix, StringComparison.Ordinal);
            await doctor.UntilLineAsync("status", @"^m1 +\w+ +unreachable ");
            await fix.RunAsync();
            await Task.WhenAll(group[1].StartAsync(), group[2].StartAsync());
        });
        await doctor.UntilAsync("fault-tolerance", "ok");

        await Task.WhenAll(group.Select(static member => member.KillAsync()));
        await doctor.CureAsync("no-response", async fix =>
        {
            CommandResult status = await doctor.RunAsync("status");
            Assert.Equal(1, status.ExitCode);
            Assert.Contains("Connection refused", status.Output, StringComparison.Ordinal);
            await fix.RunAsync();
            await Task.WhenAll(group.Select(static member => member.StartAsync()));
        });
    }

    [Fact]
    public async Task A_cluster_that_has_not_begun_is_reported_until_its_other_members_start()
    {
        ServerTarget.RequireEtcdNet();
        await using ProcessCluster group = await ProcessCluster.CreateAsync(new());
        await group.Members[0].LaunchAsync();

        await DoctorClient.Of(group[0], "--command-timeout=2s").CureAsync("cluster-not-begun", async fix =>
        {
            Assert.DoesNotContain("recover", fix.Finding.Fix, StringComparison.Ordinal);
            await fix.RunAsync();
            await Task.WhenAll(group.Members[1].StartAsync(), group.Members[2].StartAsync());
        });
    }

    [Theory]
    [InlineData("")]
    [InlineData("--resolver-prefix=proxies --resolver-ttl=60")]
    public async Task A_grpc_proxy_is_named_and_not_taken_for_a_member(string flags)
    {
        await using ProcessCluster cluster =
            await ProcessCluster.StartAsync(new() { Target = ServerTarget.EtcdNet, Size = 1 });
        string address = $"127.0.0.1:{FreePorts.Take(1)[0]}";
        await using Command proxy = Command.Start(ServerTarget.Oracle.Binary,
        [
            "grpc-proxy", "start", $"--endpoints={cluster[0].Endpoint}", $"--listen-addr={address}",
            $"--advertise-client-url=http://{address}", $"--data-dir={cluster.At("proxy")}",
            .. flags.Split(' ', StringSplitOptions.RemoveEmptyEntries),
        ]);
        var proxied = new DoctorClient("--endpoints", address);
        await Deadline.UntilAsync(async () => (await proxied.RunAsync("get", "k")).ExitCode == 0, DoctorClient.Limit);
        foreach (string command in (string[])
            ["status", "doctor", "migrate plan", "scale-down 1", "defrag --cluster", "member promote m0"])
        {
            CommandResult result = await proxied.RunAsync(command.Split(' '));
            Assert.True(result.ExitCode != 0 && result.Error.Contains("is a gRPC proxy"), $"{command}: {result}");
        }

        var both = new DoctorClient("--endpoints", $"{address},{cluster[0].Endpoint}");
        Assert.Equal("m0", Assert.Single((await both.UntilHealthyAsync()).Members).Name);
        Assert.Contains("a gRPC proxy", (await both.RunAsync("status")).Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Gaps_in_the_audit_are_reported_until_every_member_writes_it()
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new()
        {
            Target = ServerTarget.EtcdNet,
            Size = 2,
            Flags = ["--unsafe-no-fsync"],
        });
        await cluster.Members[0].StartAsync("--etcdnet-audit-log=/dev/full");
        await cluster.EtcdctlAsync("put k v");
        await cluster.Doctor.CureAsync("audit-missing audit-dropped", async fix =>
        {
            foreach (ClusterMember member in cluster.Members)
                await member.StartAsync($"--etcdnet-audit-log={cluster.At($"audit-{member.Number}.log")}");
            await fix.RunAsync();
        });
    }

    [Fact]
    public async Task The_suggested_commands_grow_one_member_to_three()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.EtcdNet });
        string[] peers = cluster.Places[0].InitialCluster.Split(',');
        for (int index = 0; index < 3; index++)
        {
            string initial = string.Join(',', peers[..(index + 1)]);
            cluster.Members[index].Place = cluster.Places[index] with { InitialCluster = initial };
        }
        await cluster.Members[0].StartAsync();
        DoctorClient doctor = cluster.Doctor;
        // The long wait leaves the promotion to the suggested command.
        string[] flags =
            ["--initial-cluster-state=existing", "--etcdnet-auto-promote", "--etcdnet-auto-promote-after=1h"];

        await doctor.CureAsync(
            "voter-to-add", fix => fix.RunAsync(("NAME", "m1"), ("PEER_URL", cluster.Places[1].PeerUrl)));
        await cluster.Members[1].StartAsync(flags);
        await doctor.CureAsync("learner-ready");
        await cluster.Members[0].StartAsync(flags);
        await doctor.CureAsync(
            "voter-to-add", fix => fix.RunAsync(("NAME", "m2"), ("PEER_URL", cluster.Places[2].PeerUrl)));
        await doctor.CureAsync("promotion-blocked member-down", async fix =>
        {
            await fix.RunAsync();
            await cluster.Members[2].StartAsync(flags);
        });
        await doctor.CureAsync("voter-to-promote");
        await doctor.UntilAsync("fault-tolerance", "ok", "tolerates 1 failure");
    }

    private static async Task<bool> TryMoveLeaderAsync(ProcessCluster group, OverviewResponse overview)
    {
        string leader = overview.Members.First(static member => member.Role == "leader").Name;
        using var client = new EtcdClient(group[leader[1] - '0'].ClientUrl);
        var request = new MoveLeaderRequest { TargetID = overview.Members.First(member => member.Name != leader).Id };
        var reply = await client.Grpc.CallAsync<MoveLeaderResponse>("/etcdserverpb.Maintenance/MoveLeader", request);
        return reply.Status == GrpcStatus.OK;
    }
}
