using EtcdNet.Host.Tests.Backups;
using EtcdNet.Testing.Processes;
using static EtcdNet.Benchmarks.Wide.Programs.Store;

namespace EtcdNet.Benchmarks.Wide.Programs;

// The bucket is the tests' mock on loopback. It runs in this process, so its CPU time does not count.
internal static partial class BackupCommands
{
    private const string Bucket = "backups/wide";

    private static IEnumerable<CommandRow> S3 =>
    [
        Row("s3-scheduled", UploadAsync, IsUploadedAsync, async s =>
        {
            await RestoreAsync(s);
            (await MockAsync(s)).Objects.Clear();
        }) with
        {
            Beside = new("etcd, etcdctl snapshot save and etcdutl snapshot status, without an upload",
                ServeAndSaveAsync, IsCompleteAsync),
        },
        Row("s3-restore", DownloadAsync, IsRestoredAsync, async s =>
        {
            if (!s.Side.Target.IsEtcdNet || !(await MockAsync(s)).Objects.IsEmpty)
                return;
            await RestoreAsync(s);
            await UploadAsync(s);
            Directory.Delete(Work(s, "data"), recursive: true);
        }) with
        {
            Beside = new("etcdutl snapshot restore, without a download", RestoreAsync),
        },
    ];

    private static Task<S3Store> MockAsync(Store store) => store.Side.SharedAsync("s3", () => S3Store.StartAsync());

    /// <summary>Returns the mock's keys, and hides the user's profiles and proxies and the instance's role.</summary>
    private static Dictionary<string, string> S3Variables(Store store) => new()
    {
        ["AWS_ACCESS_KEY_ID"] = "key",
        ["AWS_SECRET_ACCESS_KEY"] = "secret",
        ["AWS_REGION"] = "us-east-1",
        ["AWS_EC2_METADATA_DISABLED"] = "true",
        ["HOME"] = store.Files.Path,
        ["no_proxy"] = "127.0.0.1",
    };

    /// <summary>Runs a member on the restored directory until it has saved its first backup.</summary>
    private static async Task<string> UploadAsync(Store store)
    {
        await using var member = ServerProcess.Create(
            store.Side.Target, s_place.Value with { Environment = S3Variables(store) }, Work(store, "data"),
            "--backup-s3-bucket", Bucket, "--backup-s3-endpoint", (await MockAsync(store)).Url);
        await member.StartAsync();
        await Deadline.UntilAsync(
            () => Task.FromResult(member.Log.Contains("saved and verified a backup", StringComparison.Ordinal)),
            TimeSpan.FromMinutes(1), () => $"a backup. The log:\n{member.Log}");
        return "";
    }

    private static async Task<bool> IsUploadedAsync(Store store, string output)
    {
        await File.WriteAllBytesAsync(Work(store, "saved.db"), (await MockAsync(store)).Objects.Single().Value);
        return await IsCompleteAsync(store, Work(store, "saved.db"));
    }

    private static async Task<string> DownloadAsync(Store store) => await RunAsync(
        store.Side.Target.Binary,
        [.. RestoreArguments(store, $"s3://{Bucket}"), "--backup-s3-endpoint", (await MockAsync(store)).Url],
        environment: S3Variables(store));
}
