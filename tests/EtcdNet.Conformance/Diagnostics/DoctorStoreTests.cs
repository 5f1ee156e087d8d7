using EtcdNet.Cluster.Tests.Faults;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Diagnostics;

/// <summary>The doctor with a full prefix, a long history, slow watchers and failing backups.</summary>
public sealed class DoctorStoreTests
{
    private static readonly string s_largeValue = new('x', 32 << 10);

    [Theory]
    [MemberData(nameof(DoctorClient.Products), MemberType = typeof(DoctorClient))]
    public async Task Missing_compaction_and_a_watcher_that_does_not_read_are_reported_until_fixed(string product)
    {
        await using ServerProcess server =
            await ServerProcess.StartAsync(DoctorClient.Target(product), null, "--unsafe-no-fsync");
        using var client = new EtcdClient(server.ClientUrl);
        var doctor = DoctorClient.Of(server);

        await doctor.UntilAsync("compaction", "ok", "never been compacted");
        for (int batch = 0; batch < 100; batch++)
            await PutBatchAsync("value");
        await doctor.CureAsync("uncompacted");
        await doctor.UntilAsync("compaction", "ok", "1,000 revisions since");

        using (var watcher = new EtcdClient(server.ClientUrl))
        {
            using GrpcStream<WatchRequest, WatchResponse> watch = watcher.Watch();
            watch.Send(new WatchRequest { CreateRequest = new() { Key = ByteString.CopyFromUtf8("key") } });
            Assert.True((await watch.NextAsync()).Created);
            await doctor.UntilAsync("slow-watchers", "ok");
            await Deadline.UntilAsync(
                async () =>
                {
                    await PutBatchAsync(s_largeValue);
                    return (await doctor.ExamineAsync()).Of("slow-watchers").Severity == "warning";
                },
                DoctorClient.Limit);
            await doctor.CureAsync("slow-watcher", async fix =>
            {
                await fix.RunAsync();
                watch.Dispose();
                watcher.Dispose();
            });
        }

        Task PutBatchAsync(string value) =>
            Task.WhenAll(Enumerable.Range(0, 100).Select(async _ => (await client.PutAsync("key", value)).Answer));
    }

    [Fact]
    public async Task A_full_prefix_a_rejection_and_an_invalid_policy_file_are_reported_until_fixed()
    {
        using WallClocks clocks = await WallClocks.CreateAsync(1);
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.EtcdNet, Size = 1 });
        cluster.Members[0].Place = cluster.Places[0] with { Environment = clocks.EnvironmentOf(0) };
        string path = cluster.At("policy.yml");
        await File.WriteAllTextAsync(path, "quotas: [{prefix: q/, keys: 2}]\n");
        await cluster.Members[0].StartAsync("--etcdnet-policy-file", path);
        using var client = new EtcdClient(cluster[0].ClientUrl);
        DoctorClient doctor = cluster.Doctor;

        _ = (await client.PutAsync("q/1", "value")).Answer;
        _ = (await client.PutAsync("q/2", "value")).Answer;
        await client.PutAsync("q/3", "value");
        await doctor.CureAsync("prefix-full requests-rejected", async fix =>
        {
            Assert.Equal("The prefix \"q/\" uses 2 of 2 keys.", fix.Finding.Measured);
            await fix.RunAsync();
            await File.WriteAllTextAsync(path, "quotas: [{prefix: q/, keys: 20}]\n");
            await cluster.EtcdctlAsync("put q/3 value");
            // A rejection is reported for ten minutes.
            clocks.Set(0, TimeSpan.FromMinutes(11));
        });

        await File.WriteAllTextAsync(path, "anonymous: {watchs: 1}\n");
        await doctor.CureAsync("policy-invalid", async fix =>
        {
            await File.WriteAllTextAsync(path, "anonymous: {watches: 1}\n");
            await fix.RunAsync(("FILE", path));
        });
    }

    [Fact]
    public async Task An_empty_start_is_reported_only_if_earlier_backups_of_the_member_have_keys()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.EtcdNet, Size = 1 });
        (ClusterMember member, DoctorClient doctor) = (cluster.Members[0], cluster.Doctor);
        (string backups, string file) = (cluster.At("backups"), cluster.At("member.yml"));
        string[] flags = ["--backup-interval=1h", "--backup-log", "--backup-dir", backups, "--initial-cluster-token=a"];
        await File.WriteAllTextAsync(file, $"name: {member}\ndata-dir: {member.DataDirectory}\n"
            + $"initial-advertise-peer-urls: {member.Place.PeerUrl}\ninitial-cluster-token: a");
        await member.StartAsync(flags);
        await doctor.UntilAsync("empty-start", "ok");
        await StartEmptyAsync("ok");
        // The only backup of this history is empty, so the key is only in its archived log. Another token changes the
        // cluster ID, as a moved member does.
        await cluster.EtcdctlAsync("put key value");
        await StartEmptyAsync("error", "--initial-cluster-token=another");
        await StartEmptyAsync("error");

        await doctor.CureAsync("started-empty", async fix =>
        {
            await member.WipeAsync();
            await fix.RunAsync(("LOCATION", backups), ("FILE", file));
            await member.StartAsync(flags);
        });
        await doctor.UntilAsync("empty-start", "ok");
        Assert.Equal("key\nvalue\n", (await doctor.RunAsync("get", "key")).Output);

        await StartEmptyAsync("error");
        await cluster.EtcdctlAsync("put intended yes");
        await member.StartAsync(flags);
        await doctor.UntilAsync("empty-start", "error", "Clients have written keys since");
        string own = Path.GetFileName(Directory.GetFiles(backups, "*.db").MaxBy(File.GetLastWriteTimeUtc)!);
        foreach (string old in Directory.GetFiles(backups).Where(path => !path.Contains(own.Split('_')[0])))
            File.Delete(old);
        await doctor.UntilAsync("empty-start", "ok");

        // A return to the right volume is not reported, although the abandoned history has keys too.
        await member.Server.TerminateAsync();
        Directory.Move(member.DataDirectory, cluster.At("unmounted"));
        await StartWithoutDataAsync();
        await cluster.EtcdctlAsync("put heartbeat 1");
        await doctor.UntilAsync("empty-start", "error");
        await member.Server.TerminateAsync();
        member.DataDirectory = cluster.At("unmounted");
        await member.StartAsync(flags);
        await doctor.UntilAsync("empty-start", "ok");

        // With its destination, a member without data would wait.
        async Task StartWithoutDataAsync(params string[] more)
        {
            await member.StartAsync([flags[^1], .. more]);
            await member.StartAsync([.. flags, .. more]);
        }

        async Task StartEmptyAsync(string severity, params string[] more)
        {
            await member.Server.TerminateAsync();
            await member.WipeAsync();
            // The names of backups have whole seconds, so they cannot order histories that begin in the same one.
            long stopped = DateTimeOffset.UtcNow.ToUnixTimeSeconds();
            await Deadline.UntilAsync(
                () => Task.FromResult(DateTimeOffset.UtcNow.ToUnixTimeSeconds() > stopped), DoctorClient.Limit,
                "the next second");
            await StartWithoutDataAsync(more);
            await doctor.UntilAsync("empty-start", severity);
        }
    }

    [Fact]
    public async Task Missing_backups_a_gap_and_an_unusable_destination_are_reported_until_fixed()
    {
        using WallClocks clocks = await WallClocks.CreateAsync(1);
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.EtcdNet, Size = 1 });
        cluster.Members[0].Place = cluster.Places[0] with { Environment = clocks.EnvironmentOf(0) };
        // Backups go through a link, so that the test can replace their directory atomically.
        (string link, string storage) = (cluster.At("backups"), cluster.At("storage"));
        Directory.CreateDirectory(storage);
        await LinkAsync(storage);
        string[] flags = ["--backup-interval=1h", "--backup-log", "--backup-dir", link];
        await cluster.Members[0].StartAsync();
        DoctorClient doctor = cluster.Doctor;
        await doctor.CureAsync("no-backups", async fix =>
        {
            await fix.RunAsync();
            await cluster.Members[0].StartAsync(flags);
        });
        await doctor.UntilAsync("backup-age", "ok", "The newest backup");
        await doctor.UntilLineAsync("status", @"^m0 .* \d+ s ago$");
        await doctor.UntilAsync("backup-log", "ok", "The archived log is current");

        await cluster.Members[0].StopAsync();
        foreach (string file in Directory.GetFiles(storage, "*.log"))
            File.Delete(file);
        await cluster.Members[0].StartAsync(flags);
        await doctor.CureAsync("archive-gap", async fix =>
        {
            await fix.RunAsync(("LOCATION", link));
            // A gap is reported for an hour.
            clocks.Set(0, TimeSpan.FromMinutes(61));
        });

        await cluster.Members[0].StartAsync([.. flags, "--backup-interval=1s"]);
        await File.WriteAllTextAsync(cluster.At("file"), "");
        await LinkAsync(cluster.At("file"));
        await cluster.EtcdctlAsync("put key value");
        clocks.Set(0, TimeSpan.FromMinutes(70));
        await doctor.UntilAsync("backup-age", "error", "failed since startup");
        await doctor.CureAsync("backup-overdue archive-behind", async fix =>
        {
            await fix.RunAsync();
            await LinkAsync(storage);
        });

        async Task LinkAsync(string target) =>
            Assert.Equal(0, (await Command.RunAsync("ln", ["-sfn", target, link])).ExitCode);
    }
}
