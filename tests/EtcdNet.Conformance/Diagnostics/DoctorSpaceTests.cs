using EtcdNet.Conformance.Faults;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Diagnostics;

/// <summary>The doctor names the cause of each NOSPACE alarm, and its fix makes writes work again.</summary>
public sealed class DoctorSpaceTests
{
    private const long Quota = 8 << 20;

    private static readonly string s_largeValue = new('x', 32 << 10);

    [Theory]
    [MemberData(nameof(DoctorClient.Products), MemberType = typeof(DoctorClient))]
    public async Task History_fragmentation_and_live_data_have_different_fixes(string product)
    {
        await using var cluster =
            await ProcessCluster.CreateAsync(new() { Target = DoctorClient.Target(product), Size = 1 });
        // Without batching, the size that etcd reports includes the last write.
        string[] flags = ["--backend-batch-limit=1", "--unsafe-no-fsync"];
        await cluster.Members[0].StartAsync([.. flags, $"--quota-backend-bytes={Quota}"]);
        using var client = new EtcdClient(cluster[0].ClientUrl);
        DoctorClient doctor = cluster.Doctor;
        await doctor.UntilAsync("quota", "ok", "of its 8 MiB storage quota");

        // etcd's quota also counts the free pages of its file.
        long CountedBytes(StatusResponse status) => product == "etcd" ? status.DbSize : status.DbSizeInUse;
        while (CountedBytes((await client.StatusAsync()).Answer) < Quota * 0.82)
            _ = (await client.PutAsync("key", s_largeValue)).Answer;
        // The history of etcd is measured only during an alarm.
        await doctor.UntilAsync("quota", "warning", product == "etcd" ? "was not measured" : "The cause is history");
        Assert.Equal("ok", (await doctor.UntilHealthyAsync()).Of("alarms").Severity);
        await FillAsync(cluster, static _ => "key", s_largeValue);
        await doctor.UntilAsync("quota", "error");
        await doctor.UntilLineAsync("status", @"^m0 .* / 8 MiB \((9\d|1\d\d)%\) +NOSPACE");
        await doctor.CureAsync("space-history");

        if (product == "etcd")
        {
            await FillAsync(cluster, static _ => "key", s_largeValue);
            await cluster.EtcdctlAsync($"compaction {(await client.StatusAsync()).Answer.Header.Revision} --physical");
            // etcd counts the compacted pages as free only after further commits. The alarm allows adding roles.
            int commits = 0;
            await Deadline.UntilAsync(
                async () =>
                {
                    await cluster.EtcdctlAsync($"role add commit{++commits}", done: "already exists");
                    return (await client.StatusAsync()).Answer.DbSizeInUse < Quota / 4;
                },
                DoctorClient.Limit);
            await doctor.CureAsync("space-fragmented");
        }

        await FillAsync(cluster, static number => $"key{number}", s_largeValue);
        await doctor.CureAsync("space-live-data", async fix =>
        {
            await cluster.Members[0].StartAsync([.. flags, $"--quota-backend-bytes={2 * Quota}"]);
            await doctor.CureAsync("space-available");
            await fix.RunAsync();
        });
        await AssertWritableAsync(cluster);
    }

    [Fact]
    public async Task A_full_memory_quota_is_named()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.EtcdNet, Size = 1 });
        await cluster.Members[0].StartAsync("--unsafe-no-fsync", "--etcdnet-memory-quota-bytes=1000000");
        await FillAsync(cluster, static number => $"{number}{s_largeValue[..8000]}", "");
        await cluster.Doctor.CureAsync("space-memory", async fix =>
        {
            await cluster.Members[0].StartAsync("--etcdnet-memory-quota-bytes=4000000");
            await fix.RunAsync();
        });
        await AssertWritableAsync(cluster);
    }

    [Fact]
    public async Task A_disk_that_another_program_filled_is_named()
    {
        await using SmallDisk disk = await SmallDisk.MountAsync("size=128m");
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.EtcdNet, Size = 1 });
        await cluster.Members[0].StartAsync("--data-dir", disk.DataDirectory);
        for (int write = 0; write < 5; write++)
            await cluster.EtcdctlAsync("put key value");
        disk.FillWithBytes(left: 10 << 20);
        await FillAsync(cluster, static _ => "key", "value");
        await cluster.Doctor.CureAsync("space-disk", fix =>
        {
            Assert.DoesNotContain("compaction", fix.Finding.Command, StringComparison.Ordinal);
            disk.Free();
            return fix.RunAsync();
        });
        await AssertWritableAsync(cluster);
    }

    private static async Task FillAsync(ProcessCluster cluster, Func<int, string> key, string value)
    {
        using var client = new EtcdClient(cluster[0].ClientUrl);
        int number = 0;
        await Deadline.UntilAsync(
            async () =>
            {
                // Several writes per attempt, because the attempts are 20 ms apart.
                for (int write = 0; write < 20; write++)
                {
                    if ((await client.PutAsync(key(number++), value)).Status == GrpcStatus.ResourceExhausted)
                        return true;
                }
                return false;
            },
            DoctorClient.Limit);
        await cluster.Doctor.UntilAsync("alarms", "error", "The NOSPACE alarm is active for m0");
    }

    private static async Task AssertWritableAsync(ProcessCluster cluster)
    {
        await cluster.EtcdctlAsync("put key value");
        await cluster.Doctor.UntilHealthyAsync();
    }
}
