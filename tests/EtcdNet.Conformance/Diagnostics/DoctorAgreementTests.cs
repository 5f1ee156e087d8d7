using EtcdNet.Conformance.Commands;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Diagnostics;

/// <summary>The doctor with members that differ in their versions or their data.</summary>
[Trait("needs", "tools")]
[Trait("load", "idle")]
public sealed class DoctorAgreementTests
{
    private const string NoStateCheck = "--etcdnet-state-check-interval=0";

    [Fact]
    public async Task A_mixed_cluster_has_equal_hashes_and_version_skew_until_it_is_migrated()
    {
        await using var cluster = new DoctorCluster("etcdnet", 3);
        cluster.Targets[2] = DoctorClient.Target("etcd");
        await cluster.StartAllAsync();
        await cluster.EtcdctlAsync("put key value");

        await cluster.Doctor.UntilAsync("hash", "ok", "3 members agree");
        await cluster.Doctor.CureAsync("mixed-products", async fix =>
        {
            Assert.Contains($"etcd {cluster.Targets[2].Version} on m2", fix.Finding.Measured, StringComparison.Ordinal);
            await fix.RunAsync();
            await cluster[2].TerminateAsync();
            cluster.Targets[2] = cluster.Targets[0];
            await cluster.StartAsync(2);
        });
        await cluster.Doctor.UntilAsync("version-skew", "ok");
    }

    [SkippableFact]
    public async Task An_unfinished_upgrade_is_reported()
    {
        await using var cluster = new DoctorCluster("etcd", 2);
        cluster.Targets[1] = ServerTarget.Installed;
        Skip.If(cluster.Targets[1].Version >= cluster.Targets[0].Version, "needs an older etcd in /usr/bin");
        await cluster.StartAllAsync();

        await cluster.Doctor.CureAsync("mixed-versions", async fix =>
        {
            await fix.RunAsync();
            cluster.Targets[1] = cluster.Targets[0];
            await cluster.StartAsync(1);
        });
        await cluster.Doctor.UntilAsync("version-skew", "ok");
    }

    [Theory]
    [MemberData(nameof(DoctorClient.Products), MemberType = typeof(DoctorClient))]
    public async Task A_member_that_was_restored_from_another_snapshot_raises_an_alarm_and_is_removed(string product)
    {
        await using var cluster = new DoctorCluster(product, 3);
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

    [Fact]
    public async Task A_member_that_has_stopped_serving_is_replaced()
    {
        await using var cluster = new DoctorCluster("etcdnet", 3);
        await FormDivergedAsync(cluster);
        await cluster.StartAllAsync("--etcdnet-state-check-interval=1s");
        var doctor = new DoctorClient("--endpoints", cluster[0].Endpoint, "--command-timeout=2s");

        await doctor.CureAsync("diverged", async fix =>
        {
            await fix.RunAsync();
            await cluster.EtcdctlAsync(fix.Finding.Fix.Split('\'').Single(
                static part => part.StartsWith("etcdnet member remove", StringComparison.Ordinal))["etcdnet ".Length..],
                done: "not found");
            await cluster.StopAsync(2, wipe: true);
            await cluster.EtcdctlAsync($"member add m2 --peer-urls {cluster.Places[2].PeerUrl}", done: "already exist");
            await cluster.StartAsync(2, "--initial-cluster-state=existing");
        });
        await doctor.UntilAsync("hash", "ok", "3 members agree");
    }

    [Fact]
    public async Task Without_an_agreeing_majority_the_cluster_is_restored_from_one_member()
    {
        await using var cluster = new DoctorCluster("etcdnet", 3);
        await FormDivergedAsync(cluster);
        cluster.Targets[2] = DoctorClient.Target("etcd");
        await Task.WhenAll(cluster.StartAsync(0, NoStateCheck), cluster.StartAsync(2));

        // The command of this finding runs the doctor, which now finds the difference within one version.
        await cluster.Doctor.CureAsync("hash-across-versions", async fix =>
        {
            await cluster[2].TerminateAsync();
            cluster.Targets[2] = cluster.Targets[0];
            await cluster.StartAsync(2, NoStateCheck);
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
                await cluster.StopAsync(index, wipe: true);
                await EtcdNetCommand.SucceedAsync(["snapshot", "restore", fix.At($"{overview.Members[0].Id:x}.db"),
                    "--data-dir", cluster.At(place.Name), .. EtcdNetCommand.FlagsOf(place)]);
            }));
            await cluster.StartAllAsync();
        }
    }

    /// <summary>Prepares members of which m2 has the same revision as the others, but a different value.</summary>
    private static async Task FormDivergedAsync(DoctorCluster cluster)
    {
        ServerTarget etcd = DoctorClient.Target("etcd"), target = cluster.Targets[0];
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
            Array.Fill(cluster.Targets, etcd);
            await cluster.StartAllAsync();
            await Task.WhenAll(Enumerable.Range(0, 3).Select(index => cluster.StopAsync(index)));
            Array.Fill(cluster.Targets, target);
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
