using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;
using static EtcdNet.Benchmarks.Wide.Servers.KeySet;
using static EtcdNet.Protocol.Etcdserverpb.Compare.Types;

namespace EtcdNet.Benchmarks.Wide.Servers;

/// <summary>The rows for Put, DeleteRange, Txn and Compact.</summary>
internal static class WriteRows
{
    public static IEnumerable<WideRow> All => [.. Puts(), .. Deletes(), .. Txns(), .. Compactions()];

    private static IEnumerable<WideRow> Puts()
    {
        Stage stage = new Stage("Put", "put").With(Pods, Secrets).After(static b => LeaseRows.GrantAsync(b, 1, 1));
        return
        [
            stage.Row("overwrite", Kv.Put(Pods)),
            stage.Row("one-client", Kv.Put(Pods) with { Clients = Rpc.One }),
            stage.Row("1000-connections", Kv.Put(Pods) with { Clients = Rpc.Thousand, Length = 2 }),
            stage.Row("prev-kv", Kv.Put(Pods, static (_, put) => put.PrevKv = true)),
            stage.Row("ignore-value", Kv.Put(Pods, Kv.IgnoreValue)),
            stage.Row("lease", Kv.Put(Pods, static (_, put) => put.Lease = 1)),
            stage.Row("ignore-lease", Kv.Put(Pods, static (_, put) => put.IgnoreLease = true)),
            stage.Row("create", new Rpc("KV/Put", static (b, n) => Kv.PutOp(b, b.Key("events", n), n).RequestPut)),
            stage.Row("4kb", Kv.Put(Pods with { ValueBytes = 4000 }).Large(Rpc.Many)),
            stage.Row("60kb", Kv.Put(Secrets).Large()),
            stage.Row("prev-kv-60kb", Kv.Put(Secrets, static (_, put) => put.PrevKv = true).Large()),
            stage.Row("ignore-value-60kb", Kv.Put(Secrets, Kv.IgnoreValue).Large()),
            stage.Row("1mb", Kv.Put(Secrets with { ValueBytes = 1_000_000 }).Large()),
        ];
    }

    private static IEnumerable<WideRow> Deletes()
    {
        var stage = new Stage("Delete and compact", "delete");
        return
        [
            stage.With(Pods).Row(
                "missing", new Rpc("KV/DeleteRange", static (b, n) => new DeleteRangeRequest { Key = b.Key("x", n) })),
            Row("key", 1, 20_000, false),
            Row("key-prev-kv", 1, 20_000, true),
            Row("range-100", 100, 400, false),
            Row("range-prev-kv-100", 100, 400, true),
            Row("range-10k", 10_000, 5, false),
            Row("range-prev-kv-10k", 10_000, 5, true),
        ];

        // Each call deletes one prepared key, or one prepared resource with several keys.
        WideRow Row(string name, int keys, int calls, bool prevKv)
        {
            var rpc = new Rpc("KV/DeleteRange", (b, n) => new DeleteRangeRequest
            {
                Key = keys == 1 ? b.Key(name, n) : Dataset.Prefix($"{name}/{n}"),
                RangeEnd = keys == 1 ? ByteString.Empty : Dataset.PrefixEnd($"{name}/{n}"),
                PrevKv = prevKv,
            })
            { Count = calls }.Expect<DeleteRangeResponse>(response => response.Deleted == keys);
            return stage
                .After(b => b.FillAsync(
                    keys * calls, n => Kv.PutOp(b, b.Key(keys == 1 ? name : $"{name}/{n / keys}", n), n).RequestPut))
                .Row(name, keys == 1 ? rpc : rpc.Large());
        }
    }

    private static IEnumerable<WideRow> Txns()
    {
        Stage stage = new Stage("Txn", "txn").With(Services, Pods);
        return
        [
            stage.Row("gets-4", Kv.Gets(4)),
            stage.Row("gets-128", Kv.Gets(Kv.TxnOpsMax).Large()),
            stage.Row("compares-4", Compares(4)),
            stage.Row("compares-128", Compares(Kv.TxnOpsMax).Large()),
            .. Both.Select(keys => stage.Row($"compare-mod-{keys.Size}", Over(keys, Kv.Exists(keys.Prefix, keys.End)))),
            .. Both.Select(keys => stage.Row($"compare-value-{keys.Size}", Over(keys, new Compare
            {
                Key = keys.Prefix, RangeEnd = keys.End,
                Target = CompareTarget.Value, Result = CompareResult.NotEqual, Value = keys.Prefix,
            }))),
            stage.Row("update", Kv.Update(Pods)),
            stage.Row("update-one-client", Kv.Update(Pods) with { Clients = Rpc.One }),
            stage.Row("conflict", new Rpc("KV/Txn", static (b, n) => Conflict(b, n))
                .Expect<TxnResponse>(static response => !response.Succeeded)),
            stage.Row("nested-2", Nested(2)),
            stage.Row("nested-32", Nested(32).Large()),
            stage.Row("puts-4", Kv.Puts(4)),
            stage.Row("puts-128", Kv.Puts(Kv.TxnOpsMax).Large()),
            stage.Row("update-60kb", Kv.Update(Secrets).Large()),
        ];

        static Rpc Over(KeySet keys, Compare compare) => Kv.Txn((_, _) => new() { Compare = { compare } }).Over(keys);

        static Rpc Compares(int count) =>
            Kv.Txn((b, n) => new() { Compare = { Kv.Keys(b, n, count).Select(static key => Kv.Exists(key)) } });

        static Rpc Nested(int count) => Kv.Batch(
            count, static (b, key, n) => new RequestOp { RequestTxn = Rows.Calls.Update(key, b.Value(n)) });

        static TxnRequest Conflict(Bench bench, int number)
        {
            TxnRequest update = Rows.Calls.Update(bench.AnyKey(Pods, number), bench.Value(number));
            update.Compare[0].ModRevision = 1;
            return update;
        }
    }

    private static IEnumerable<WideRow> Compactions()
    {
        var stage = new Stage("Delete and compact", "compact");
        return [Row(Services, 200), Row(Pods, 4)];

        // Each call removes one version of every key.
        WideRow Row(KeySet keys, int versions) => stage
            .After(b => b.FillAsync(
                keys.Count * versions, n => Kv.PutOp(b, b.Key(keys.Resource, n % keys.Count), n).RequestPut))
            .Row(keys.Size, new Rpc("KV/Compact", (b, n) => new CompactionRequest
            {
                Revision = b.Mark + ((n + 1) * keys.Count / Filler.PutsPerTxn), Physical = true,
            })
            { Count = versions }.Large(Rpc.One));
    }
}
