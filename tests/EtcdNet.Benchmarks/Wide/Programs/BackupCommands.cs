using System.Text.Json.Nodes;
using EtcdNet.Testing.Processes;
using static EtcdNet.Benchmarks.Wide.Programs.CommandRow;
using static EtcdNet.Benchmarks.Wide.Programs.Store;

namespace EtcdNet.Benchmarks.Wide.Programs;

/// <summary>The commands that write and read snapshots, backups and data directories.</summary>
internal static partial class BackupCommands
{
    // The member that the rows restore, and a peer that it has lost and that never runs.
    private static readonly Lazy<ServerPlace> s_place = new(static () => ServerPlace.OnLoopback("restored"));
    private static readonly Lazy<ServerPlace> s_lost = new(static () => ServerPlace.OnLoopback("lost"));

    /// <summary>The commands that etcd's tools also have.</summary>
    public static IEnumerable<CommandRow> Basic =>
    [
        Row("save", s => SaveAsync(s, Work(s, "saved.db")), (s, _) => IsCompleteAsync(s, Work(s, "saved.db"))),
        Row("status", s => StatusAsync(s, Snapshot(s)), CountsAllKeys),
        Row("restore", RestoreAsync, IsRestoredAsync),
    ];

    public static IEnumerable<CommandRow> All =>
    [
        .. Basic,
        Row("compress", s => s.CallAsync("snapshot", "save", Work(s, "saved.db.gz"), "--compress"), async (s, _) =>
        {
            await RunAsync("gzip", ["-d", Work(s, "saved.db.gz")]);
            return await IsCompleteAsync(s, Work(s, "saved.db"));
        }) with
        {
            Beside = new("etcdctl snapshot save and gzip",
                async s => await SaveAsync(s, Work(s, "saved.db")) + await RunAsync("gzip", [Work(s, "saved.db")])),
        },
        Row("verify", s => s.OfflineAsync("snapshot", "verify", Snapshot(s)), Prints(_ => "is valid")) with
        {
            Beside = new("sha256sum and etcdutl snapshot status", async s =>
            {
                await RunAsync("sha256sum", [Snapshot(s)]);
                return await StatusAsync(s, Snapshot(s));
            }, CountsAllKeys),
        },
        Row("dump", s => s.OfflineAsync("dump", Prefix(Pods), "--source", Snapshot(s)),
            Prints(_ => "\"key\":", s => s.Keys)) with
        {
            Beside = new("etcdutl snapshot restore, etcd and etcdctl get", async s => await RestoreAsync(s)
                + await ServeAsync(s, member => member.CallAsync("get", Prefix(Pods), "--prefix", "-w=json"))),
        },
        Row("export", s => s.OfflineAsync("export", Work(s, "data"), "--data-dir", Work(s, "old")),
            (s, _) => ServeAsync(s, HasPodsAsync, ServerTarget.Oracle),
            s => s.Side.Target.IsEtcdNet ? RestoreAsync(s, Snapshot(s), "old") : Task.CompletedTask) with
        {
            Beside = new("etcdutl snapshot restore", RestoreAsync),
        },
        Row("recover", async s => await s.OfflineAsync("recover", "--data-dir", Work(s, "data"), "--yes")
                + await ServeAsync(s, GetOneAsync), IsRestoredAsync,
            s => RestoreAsync(s, Snapshot(s), peers: $",{s_lost.Value.InitialCluster}")) with
        {
            Beside = new("etcd --force-new-cluster", s => ServeAsync(s, GetOneAsync, null, "--force-new-cluster")),
        },
        Row("scheduled",
            s => ServeAsync(s, _ => AwaitBackupAsync(Work(s, "new")), null, "--backup-dir", Work(s, "new")),
            IsCompleteAsync, RestoreAsync) with
        {
            Beside = new("etcd, etcdctl snapshot save and etcdutl snapshot status", ServeAndSaveAsync),
        },
        Row("list", s => s.OfflineAsync("snapshot", "list", Archive(s), "-w=json"), Prints(_ => ".db"), ArchiveAsync)
            with { Beside = new("etcdutl snapshot status", s => StatusAsync(s, Snapshot(s)), CountsAllKeys) },
        Row("replay", s => RestoreAsync(s, Archive(s)), IsRestoredAsync, ArchiveAsync)
            with { Beside = new("etcdutl snapshot restore of the same keys", RestoreAsync) },
        .. S3,
        // These are last, because they add history.
        Revert("revert-file", Snapshot, static _ => Task.CompletedTask),
        Revert("revert-directory", Backups, BackUpAsync),
    ];

    /// <summary>Returns a row that takes back the change of a tenth of the keys.</summary>
    private static CommandRow Revert(string name, Func<Store, string> source, Func<Store, Task> createSource) => Row(
        name, s => s.CallAsync("revert", Prefix(Pods), "--source", source(s), "--yes"), (s, _) => HasPodsAsync(s),
        async s =>
        {
            await createSource(s);
            await s.PutAsync(Pods, KeyCommands.Changed(s), shift: 1);
        }) with
    {
        Beside = new("etcdutl snapshot restore, etcd, etcdctl get from both members, and txn", async s =>
        {
            await RestoreAsync(s);
            await ServeAsync(s, member => KeyCommands.GetJsonAsync(member, Prefix(Pods)));
            await KeyCommands.GetJsonAsync(s, Prefix(Pods));
            return await KeyCommands.TxnsAsync(s, KeyCommands.Changed(s), Pods);
        }),
    };

    /// <summary>Returns a row that finds the store's snapshot and an empty working directory.</summary>
    private static CommandRow Row(
        string name, Func<Store, Task<string>> run, Func<Store, string, Task<bool>> check,
        Func<Store, Task>? prepare = null) => new(name, run, check)
        {
            PrepareAsync = async store =>
            {
                if (Directory.Exists(Work(store, "")))
                    Directory.Delete(Work(store, ""), recursive: true);
                Directory.CreateDirectory(Work(store, ""));
                await store.Side.SharedAsync("snapshot", () => SaveAsync(store, Snapshot(store)));
                await (prepare?.Invoke(store) ?? Task.CompletedTask);
            },
        };

    private static string Snapshot(Store store) => store.Files.At("snapshot.db");

    private static string Archive(Store store) => store.Files.At("archive");

    private static string Backups(Store store) => store.Files.At("backups");

    private static string Work(Store store, string name) => Path.Combine(store.Files.At("work"), name);

    private static Task<string> SaveAsync(Store store, string file) => store.CallAsync("snapshot", "save", file);

    private static Task<string> StatusAsync(Store store, string file) =>
        store.OfflineAsync("snapshot", "status", file, "-w=json");

    private static Task<string> GetOneAsync(Store store) => store.CallAsync("get", store.Key(Pods, 0));

    private static Task<string> RestoreAsync(Store store) => RestoreAsync(store, Snapshot(store));

    private static Task<string> RestoreAsync(Store store, string source, string folder = "data", string peers = "") =>
        store.OfflineAsync(RestoreArguments(store, source, folder, peers));

    private static string[] RestoreArguments(Store store, string source, string folder = "data", string peers = "") =>
    [
        "snapshot", "restore", source, "--data-dir", Work(store, folder), "--name", s_place.Value.Name,
        "--initial-cluster", s_place.Value.InitialCluster + peers,
        "--initial-advertise-peer-urls", s_place.Value.PeerUrl,
    ];

    // The total includes a few records that are not keys.
    private static Task<bool> CountsAllKeys(Store store, string status) =>
        Task.FromResult(JsonNode.Parse(status)?["totalKey"]?.GetValue<int>() >= store.Keys);

    private static async Task<bool> IsCompleteAsync(Store store, string file) =>
        await CountsAllKeys(store, await StatusAsync(store, file));

    private static Task<bool> HasPodsAsync(Store store) => store.HasAsync(store.Server, Pods, store.Keys);

    private static Task<bool> IsRestoredAsync(Store store, string output) => ServeAsync(store, HasPodsAsync);

    /// <summary>Runs a member on the restored directory while a function uses it.</summary>
    private static async Task<T> ServeAsync<T>(
        Store store, Func<Store, Task<T>> use, ServerTarget? target = null, params string[] flags)
    {
        await using var member = new Store(store.Side, store.Input,
            ServerProcess.Create(target ?? store.Side.Target, s_place.Value, Work(store, "data"), flags));
        await member.Server.StartAsync();
        return await use(member);
    }

    private static Task<string> ServeAndSaveAsync(Store store) => ServeAsync(store, async member =>
    {
        await SaveAsync(member, Work(store, "saved.db"));
        await StatusAsync(store, Work(store, "saved.db"));
        return Work(store, "saved.db");
    });

    /// <summary>Returns the file of the backup that a member saves and verifies when it starts.</summary>
    private static async Task<string> AwaitBackupAsync(string directory)
    {
        var folder = new DirectoryInfo(directory);
        folder.Create();
        await Deadline.UntilAsync(() => Task.FromResult(folder.GetFiles("*.db") is not []), TimeSpan.FromMinutes(1));
        return folder.GetFiles("*.db")[0].FullName;
    }

    /// <summary>Lets the store's own member save one scheduled backup, because a revert checks its origin.</summary>
    private static async Task BackUpAsync(Store store)
    {
        if (!store.Side.Target.IsEtcdNet || Directory.Exists(Backups(store)))
            return;
        ServerProcess own = store.Server;
        await own.TerminateAsync();
        await using (var saving = ServerProcess.Create(
            own.Target, new(own.Name, own.Endpoint, own.PeerUrl), own.DataDirectory, "--backup-dir", Backups(store)))
        {
            await saving.StartAsync();
            await AwaitBackupAsync(Backups(store));
            await saving.TerminateAsync();
        }

        await own.StartAsync();
    }

    /// <summary>Creates scheduled backups that have the keys in their archived log.</summary>
    private static async Task ArchiveAsync(Store store)
    {
        if (!store.Side.Target.IsEtcdNet || Directory.Exists(Archive(store)))
            return;
        await using Store member =
            await StartAsync(store.Side, store.Input, "--backup-dir", Archive(store), "--backup-log");
        await member.Server.TerminateAsync();
    }
}
