using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using static EtcdNet.Benchmarks.Wide.Programs.CommandRow;
using static EtcdNet.Benchmarks.Wide.Programs.Store;

namespace EtcdNet.Benchmarks.Wide.Programs;

/// <summary>The commands that read and write keys. The readers come first, because the writers add history.</summary>
internal static class KeyCommands
{
    private const string Copies = "copies", Settings = "settings", JsonKey = "\"key\":";

    private static readonly string s_pods = Prefix(Pods), s_copies = Prefix(Copies), s_single = Prefix(Settings) + "a";

    public static IEnumerable<CommandRow> All =>
    [
        new("get-prefix", GetAllAsync, PrintsPods),
        new("get-json", s => GetJsonAsync(s, s_pods), Prints(_ => JsonKey, s => s.Keys)),
        new("get-keys", GetKeysAsync, PrintsPods),
        new("watch", s => s.WatchAsync(s.Keys, s_pods, "--prefix"), PrintsPods),
        new("ls", s => s.CallAsync("ls", s_pods), Prints(s => s.Key(Pods, 0).Split('/')[3] + "/"))
        {
            Beside = new("etcdctl get --keys-only", GetKeysAsync, PrintsPods),
        },
        new("usage", s => s.CallAsync("usage", s_pods, "-w=json"), Prints(s => $"\"keys\":\"{s.Keys}\""))
        {
            Beside = new("etcdctl get --prefix", GetAllAsync, PrintsPods),
        },
        new("dump", s => s.CallAsync("dump", s_pods), Prints(_ => JsonKey, s => s.Keys))
        {
            Beside = new("etcdctl get -w json", s => GetJsonAsync(s, s_pods)),
        },
        new("history", s => s.CallAsync("history", s.Key(Settings, 0), "-w=json"), Prints(_ => JsonKey, Changes))
        {
            PrepareAsync = s => s.Side.SharedAsync("versions", async () =>
            {
                for (int version = 0; version < Changes(s); version++)
                    await s.PutAsync(Settings, [0]);
                return true;
            }),
            Beside = new("etcdctl watch --rev 1", s => s.WatchAsync(Changes(s), s.Key(Settings, 0)),
                Prints(s => s.Value(0), Changes)),
        },
        new("put", PutSingleAsync, async (s, _) =>
            (await s.Client.RangeAsync(s_single)).Answer.Kvs is [var put] && put.Value.ToStringUtf8() == Single(s)),
        new("get", s => s.CallAsync("get", s_single), Prints(Single)) { PrepareAsync = PutSingleAsync },
        new("txn", s => TxnsAsync(s, Batch(s)), (s, _) => s.HasAsync(s.Server, Copies, Batch(s).Count()))
        {
            PrepareAsync = s => s.DeleteAsync(Copies),
        },
        new("load", s => s.CallAsync("load", s.Files.At("dump.json")), HasCopiesAsync)
        {
            PrepareAsync = DumpCopiesAsync,
            Beside = new("etcdctl txn for each 128 keys", s => TxnsAsync(s, s.Numbers)),
        },
        new("diff", s => s.CallAsync("diff", s_copies, $"--from={s.Noted}", "-w=json"), Prints(_ => JsonKey, Changes))
        {
            PrepareAsync = ChangeCopiesAsync,
            Beside = new("etcdctl get -w json at both revisions", GetBothAsync),
        },
        new("revert", s => s.CallAsync("revert", s_copies, $"--to-revision={s.Noted}", "--yes"), HasCopiesAsync)
        {
            PrepareAsync = ChangeCopiesAsync,
            Beside = new("etcdctl get at both revisions, and txn",
                async s => await GetBothAsync(s) + await TxnsAsync(s, Changed(s))),
        },
        new("del", s => s.CallAsync("del", s_copies, "--prefix"),
            async (s, output) => output == $"{s.Keys}\n" && await s.DeleteAsync(Copies) == 0)
        {
            PrepareAsync = s => s.PutAsync(Copies, s.Numbers),
        },
        new("lease-keys", s => s.CallAsync("lease", "timetolive", $"{s.Noted:x}", "--keys"),
            Prints(_ => s_copies, s => s.Keys))
        {
            PrepareAsync = LeaseCopiesAsync,
        },
        new("lease-revoke", s => s.CallAsync("lease", "revoke", $"{s.Noted:x}"),
            async (s, _) => await s.DeleteAsync(Copies) == 0)
        {
            PrepareAsync = LeaseCopiesAsync,
        },
        new("compaction", s => s.CallAsync("compaction", $"{s.Noted}", "--physical"), async (s, _) =>
            (await s.Client.RangeAsync(new RangeRequest { Key = Dataset.Prefix(Copies), Revision = s.Noted - 1 }))
            .Status == GrpcStatus.OutOfRange)
        {
            PrepareAsync = ChangeCopiesAsync,
        },
        new("hashkv", s => s.CallAsync("endpoint", "hashkv", "-w=json"), Prints(_ => "\"hash\":")),
        new("defrag", s => s.CallAsync("defrag"), HasCopiesAsync)
        {
            PrepareAsync = async s =>
            {
                await s.PutAsync(Copies, s.Numbers);
                long revision = await RevisionAsync(s);
                _ = (await s.Client.CompactAsync(new() { Revision = revision, Physical = true })).Answer;
            },
        },
    ];

    /// <summary>The commands that write one key, whatever the input.</summary>
    public static IEnumerable<CommandRow> Coordination =>
    [
        new("lock", s => s.CallAsync("lock", "job", "printenv", "ETCD_LOCK_KEY"), Prints(_ => "job/")),
        // The key of a killed leader stays, so each repetition has its own election.
        new("elect", s => s.ReadLinesAsync(2, "elect", $"election-{++s.Noted}", "proposal"), Prints(_ => "proposal")),
    ];

    private static Func<Store, string, Task<bool>> PrintsPods => Prints(_ => s_pods, s => s.Keys);

    // The number of versions of one key, or of keys that differ between two revisions.
    private static int Changes(Store store) => store.Keys / 10;

    public static IEnumerable<int> Changed(Store store) => Enumerable.Range(0, Changes(store));

    private static IEnumerable<int> Batch(Store store) => Changed(store).Take(TxnKeys);

    // The value for the commands that handle one key. Like the other inputs, it grows with the number of keys.
    private static string Single(Store store) => store.Side.Data.Value(0, 50 * store.Keys).ToStringUtf8();

    private static Task<string> PutSingleAsync(Store store) => store.FeedAsync(Single(store), "put", s_single);

    private static Task<string> GetAllAsync(Store store) => store.CallAsync("get", s_pods, "--prefix");

    private static Task<string> GetKeysAsync(Store store) => store.CallAsync("get", s_pods, "--prefix", "--keys-only");

    public static Task<string> GetJsonAsync(Store store, string prefix, long revision = 0) =>
        store.CallAsync("get", prefix, "--prefix", "-w=json", $"--rev={revision}");

    private static async Task<string> GetBothAsync(Store store) =>
        await GetJsonAsync(store, s_copies, store.Noted) + await GetJsonAsync(store, s_copies);

    private static Task<bool> HasCopiesAsync(Store store, string output) =>
        store.HasAsync(store.Server, Copies, store.Keys);

    public static async Task<string> TxnsAsync(Store store, IEnumerable<int> numbers, string resource = Copies)
    {
        string comparison = $"version(\"{store.Key(Pods, 0)}\") > \"0\"", output = "";
        foreach (int[] chunk in numbers.Chunk(store.KeysPerTxn))
        {
            IEnumerable<string> puts = chunk.Select(number =>
                $"put {store.Key(resource, number)} \"{store.Value(number).Replace("\"", "\\\"")}\"\n");
            output = await store.FeedAsync($"{comparison}\n\n{string.Concat(puts)}\n\n", "txn");
        }

        return output;
    }

    private static async Task DumpCopiesAsync(Store store)
    {
        await store.PutAsync(Copies, store.Numbers);
        if (store.Side.Target.IsEtcdNet)
            await File.WriteAllTextAsync(store.Files.At("dump.json"), await store.CallAsync("dump", s_copies));
        await store.DeleteAsync(Copies);
    }

    private static async Task ChangeCopiesAsync(Store store)
    {
        await store.PutAsync(Copies, store.Numbers);
        store.Noted = await RevisionAsync(store);
        await store.PutAsync(Copies, Changed(store), shift: 1);
    }

    private static async Task LeaseCopiesAsync(Store store)
    {
        store.Noted = (await store.Client.LeaseGrantAsync(new() { TTL = 3600 })).Answer.ID;
        await store.PutAsync(Copies, store.Numbers, lease: store.Noted);
    }

    private static async Task<long> RevisionAsync(Store store) =>
        (await store.Client.RangeAsync(s_single)).Answer.Header.Revision;
}
