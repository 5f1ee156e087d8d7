using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Diagnostics;

/// <summary>The doctor with a full store or prefix, a long history, slow watchers and a lost log archive.</summary>
[Trait("needs", "tools")]
[Trait("load", "idle")]
public sealed class DoctorStoreTests
{
    private static readonly string s_largeValue = new('x', 32 << 10);

    [Theory]
    [MemberData(nameof(DoctorClient.Products), MemberType = typeof(DoctorClient))]
    public async Task A_store_that_fills_up_is_reported_and_the_suggested_command_frees_it(string product)
    {
        const long Quota = 8 << 20;
        // Without batching, the size that etcd reports includes the last write.
        await using ServerProcess server = await ServerProcess.StartAsync(DoctorClient.Target(product), null,
            $"--quota-backend-bytes={Quota}", "--backend-batch-limit=1", "--unsafe-no-fsync");
        using var client = new EtcdClient(server.ClientUrl);
        var doctor = DoctorClient.Of(server);
        await doctor.UntilAsync("quota", "ok", "of its 8 MiB storage quota");

        // etcd's quota also counts the free pages of its file.
        long CountedBytes(StatusResponse status) => product == "etcd" ? status.DbSize : status.DbSizeInUse;
        while (CountedBytes((await client.StatusAsync()).Answer) < Quota * 0.82)
            _ = (await client.PutAsync("key", s_largeValue)).Answer;
        await doctor.UntilAsync("quota", "warning");
        Assert.Equal("ok", (await doctor.UntilHealthyAsync()).Of("alarms").Severity);

        await Deadline.UntilAsync(
            async () => (await client.PutAsync("key", s_largeValue)).Status == GrpcStatus.ResourceExhausted,
            DoctorClient.Limit);
        DoctorFinding alarm = await doctor.UntilAsync("alarms", "error", "The NOSPACE alarm is active for default");
        await doctor.UntilAsync("quota", "error");
        await doctor.UntilLineAsync("status", @"^default .* / 8 MiB \((9\d|1\d\d)%\) +NOSPACE");

        await DoctorClient.FixAsync(alarm);
        await doctor.UntilAsync("quota", "ok");
        await doctor.UntilHealthyAsync();
        _ = (await client.PutAsync("key", s_largeValue)).Answer;
    }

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
        await DoctorClient.FixAsync(await doctor.UntilAsync("compaction", "warning", "10,001 revisions"));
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
        }
        await doctor.UntilAsync("slow-watchers", "ok");

        Task PutBatchAsync(string value) =>
            Task.WhenAll(Enumerable.Range(0, 100).Select(async _ => (await client.PutAsync("key", value)).Answer));
    }

    [Fact]
    public async Task A_full_prefix_quota_and_an_invalid_policy_file_are_reported()
    {
        using var directory = new TempDirectory();
        string path = directory.At("policy.yml");
        await File.WriteAllTextAsync(path, "quotas: [{prefix: q/, keys: 2}]\n");
        await using ServerProcess server =
            await ServerProcess.StartAsync(ServerTarget.EtcdNet, null, "--etcdnet-policy-file", path);
        using var client = new EtcdClient(server.ClientUrl);
        var doctor = DoctorClient.Of(server);

        _ = (await client.PutAsync("q/1", "value")).Answer;
        _ = (await client.PutAsync("q/2", "value")).Answer;
        await doctor.UntilAsync("limits", "error", "The prefix \"q/\" uses 2 of 2 keys");
        _ = (await client.DeleteAsync(new() { Key = ByteString.CopyFromUtf8("q/2") })).Answer;
        await doctor.UntilAsync("limits", "ok", "No limit was reached");

        await File.WriteAllTextAsync(path, "anonymous: {watchs: 1}\n");
        await doctor.UntilAsync("limits", "warning", "cannot reload its policy file");
    }

    [Fact]
    public async Task A_destination_that_lost_its_archived_log_is_reported_as_a_gap()
    {
        using var directory = new TempDirectory();
        string backups = directory.At("backups");
        await using ServerProcess server = await ServerProcess.StartAsync(
            ServerTarget.EtcdNet, null, "--backup-interval", "1h", "--backup-log", "--backup-dir", backups);
        var doctor = DoctorClient.Of(server);
        await doctor.UntilAsync("backup-age", "ok", "The newest backup");
        await doctor.UntilAsync("backup-log", "ok", "The archived log is current");

        await server.KillAsync();
        foreach (string file in Directory.GetFiles(backups, "*.log"))
            File.Delete(file);
        await server.StartAsync();

        await doctor.UntilAsync("backup-log", "warning", "found a gap in its archived log (directory)");
    }
}
