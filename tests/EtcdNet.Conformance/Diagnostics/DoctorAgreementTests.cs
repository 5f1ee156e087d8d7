using EtcdNet.Conformance.Commands;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Diagnostics;

/// <summary>The doctor with members that differ in their versions or their data.</summary>
public sealed class DoctorAgreementTests
{
    private const string NoStateCheck = "--etcdnet-state-check-interval=0";

    [Fact]
    public async Task A_mixed_cluster_has_equal_hashes_and_version_skew_until_it_is_migrated()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.EtcdNet });
        cluster.Members[2].Target = DoctorClient.Target("etcd");
        await cluster.StartAllAsync();
        await cluster.EtcdctlAsync("put key value");

        await cluster.Doctor.UntilAsync("hash", "ok", "3 members agree");
        await cluster.Doctor.CureAsync("mixed-products", async fix =>
        {
            Assert.Contains($"etcd {cluster.Members[2].Target.Version} on m2", fix.Finding.Measured);
            await fix.RunAsync();
            await cluster[2].TerminateAsync();
            cluster.Members[2].Target = cluster.Members[0].Target;
            await cluster.Members[2].StartAsync();
        });
        await cluster.Doctor.UntilAsync("version-skew", "ok");
    }

    [Fact]
    public async Task An_unfinished_upgrade_is_reported()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.Oracle, Size = 2 });
        cluster.Members[1].Target = ServerTarget.Installed;
        Assert.SkipWhen(
            cluster.Members[1].Target.Version >= cluster.Members[0].Target.Version, "needs an older etcd in /usr/bin");
        await cluster.StartAllAsync();

        await cluster.Doctor.CureAsync("mixed-versions", async fix =>
        {
            await fix.RunAsync();
            cluster.Members[1].Target = cluster.Members[0].Target;
            await cluster.Members[1].StartAsync();
        });
        await cluster.Doctor.UntilAsync("version-skew", "ok");
    }

    [Theory]
    [MemberData(nameof(DoctorClient.Products), MemberType = typeof(DoctorClient))]
    public async Task A_member_that_was_restored_from_another_snapshot_raises_an_alarm_and_is_removed(string product)
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = DoctorClient.Target(product) });
        await FormDivergedAsync(cluster);
        await cluster.StartAllAsync(
            ["--experimental-corrupt-check-time=2s", .. product == "etcd" ? (string[])[] : [NoStateCheck]]);
        DoctorClient doctor = cluster.Doctor;

        await doctor.CureAsync("corrupt-alarm", async alarm =>
        {
            await doctor.UntilLineAsync("status", "CORRUPT");
            await alarm.RunAsync();
            await doctor.CureAsync("hash-of-one-member", fix =>
            {
                Assert.StartsWith("m2 differs", fix.Finding.Fix, StringComparison.Ordinal);
                return fix.RunAsync();
            });
            await cluster.EtcdctlAsync("alarm disarm");
        });
        await doctor.UntilAsync("hash", "ok", "2 members agree");
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Etcd_members_that_have_applied_a_rejected_entry_are_replaced(int count)
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.EtcdNet });
        ClusterMember[] etcds = [.. cluster.Members.TakeLast(count)];
        foreach (ClusterMember member in etcds)
            member.Target = DoctorClient.Target("etcd");
        await cluster.StartAllAsync();
        await cluster.LeadAsync(etcds[0]);
        await Deadline.UntilAsync(
            () => Task.FromResult(cluster.Members[0].Log.Contains("has the same keys", StringComparison.Ordinal)),
            ProcessCluster.Limit);
        var alarm = new AlarmRequest
        {
            Action = AlarmRequest.Types.AlarmAction.Activate, MemberID = 1, Alarm = AlarmType.Nospace,
        };
        await etcds[0].CallAsync<AlarmResponse>("Maintenance/Alarm", alarm);
        var put = new RequestOp { RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8("key") } };
        await etcds[0].CallAsync<TxnResponse>(
            "KV/Txn", new TxnRequest { Success = { new RequestOp { RequestTxn = new() { Success = { put } } } } });

        await cluster.Doctor.CureAsync("etcd-diverged", ReplaceAsync);
        await cluster.EtcdctlAsync("alarm disarm");
        await cluster.EtcdctlAsync("put key value");
        await cluster.Doctor.UntilAsync("hash", "ok", "3 members agree");

        async Task ReplaceAsync(Fix fix)
        {
            ClusterMember member = etcds.Single(
                one => fix.Finding.Measured.Contains($"{one} runs etcd", StringComparison.Ordinal));
            await fix.RunAsync();
            await member.WipeAsync();
            member.Target = ServerTarget.EtcdNet;
            await cluster.EtcdctlAsync(
                $"member add {member} --peer-urls {member.Place.PeerUrl}", done: "already exist");
            await member.StartAsync("--initial-cluster-state=existing");
            if (etcds.Any(static one => !one.Target.IsEtcdNet))
                await cluster.Doctor.CureAsync("etcd-diverged", ReplaceAsync);
        }
    }

    [Fact]
    public async Task A_member_that_has_stopped_serving_is_replaced()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.EtcdNet });
        await FormDivergedAsync(cluster);
        await cluster.StartAllAsync("--etcdnet-state-check-interval=1s");
        var doctor = new DoctorClient("--endpoints", cluster[0].Endpoint, "--command-timeout=2s");

        await doctor.CureAsync("diverged", async fix =>
        {
            await fix.RunAsync();
            await cluster.EtcdctlAsync(fix.Finding.Fix.Split('\'').Single(
                static part => part.StartsWith("etcdnet member remove", StringComparison.Ordinal))["etcdnet ".Length..],
                done: "not found");
            await cluster.Members[2].WipeAsync();
            await cluster.EtcdctlAsync($"member add m2 --peer-urls {cluster.Places[2].PeerUrl}", done: "already exist");
            await cluster.Members[2].StartAsync("--initial-cluster-state=existing");
        });
        await doctor.UntilAsync("hash", "ok", "3 members agree");
    }

    [Fact]
    public async Task Without_an_agreeing_majority_the_cluster_is_restored_from_one_member()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.EtcdNet });
        await FormDivergedAsync(cluster);
        cluster.Members[2].Target = DoctorClient.Target("etcd");
        await Task.WhenAll(cluster.Members[0].StartAsync(NoStateCheck), cluster.Members[2].StartAsync());

        // The command of this finding runs the doctor, which now finds the difference within one version.
        await cluster.Doctor.CureAsync("hash-across-versions", async fix =>
        {
            await cluster[2].TerminateAsync();
            cluster.Members[2].Target = cluster.Members[0].Target;
            await cluster.Members[2].StartAsync(NoStateCheck);
            await cluster.Doctor.CureAsync("hash-without-majority", RestoreAsync);
            await fix.RunAsync();
        });
        await cluster.Doctor.UntilAsync("hash", "ok", "3 members agree");

        async Task RestoreAsync(Fix fix)
        {
            OverviewResponse overview = await cluster.Doctor.UntilAsync(static seen => seen.Members[0].Name == "m0");
            await fix.RunAsync();
            await Task.WhenAll(cluster.Places.Select(async (place, index) =>
            {
                await cluster.Members[index].WipeAsync();
                await EtcdNetCommand.SucceedAsync(["snapshot", "restore", fix.At($"{overview.Members[0].Id:x}.db"),
                    "--data-dir", cluster.At(place.Name), .. EtcdNetCommand.FlagsOf(place)]);
            }));
            await cluster.StartAllAsync();
        }
    }

    /// <summary>Prepares members of which m2 has the same revision as the others, but a different value.</summary>
    private static async Task FormDivergedAsync(ProcessCluster cluster)
    {
        ServerTarget etcd = DoctorClient.Target("etcd"), target = cluster.Members[0].Target;
        await Task.WhenAll(SaveAsync("right"), SaveAsync("wrong"));
        foreach (ServerPlace place in cluster.Places)
        {
            CommandResult restored = await Command.RunAsync(EtcdNetCommand.EtcdUtl,
            [
                "snapshot", "restore", cluster.At(place.Name == "m2" ? "wrong" : "right"),
                "--data-dir", cluster.At(place.Name), .. EtcdNetCommand.FlagsOf(place),
            ]);
            Assert.True(restored.ExitCode == 0, restored.Error);
        }
        // EtcdNet members would not form a cluster from different snapshots, so they take over one that etcd formed.
        if (target.IsEtcdNet)
        {
            Use(etcd);
            await cluster.StartAllAsync();
            await Task.WhenAll(Enumerable.Range(0, 3).Select(index => cluster.Members[index].StopAsync()));
            Use(target);
        }

        void Use(ServerTarget program)
        {
            foreach (ClusterMember member in cluster.Members)
                member.Target = program;
        }

        async Task SaveAsync(string value)
        {
            // etcd's snapshot omits writes that it has not committed to its backend yet.
            await using ServerProcess source = await ServerProcess.StartAsync(etcd, null, "--backend-batch-limit=1");
            await EtcdNetCommand.SucceedAsync("put", "key", value, "--endpoints", source.Endpoint);
            await EtcdNetCommand.SucceedAsync("snapshot", "save", cluster.At(value), "--endpoints", source.Endpoint);
        }
    }
}
