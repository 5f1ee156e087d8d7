using EtcdNet.Protocol.Etcdserverpb;
using static EtcdNet.Benchmarks.Wide.Servers.KeySet;
using static EtcdNet.Protocol.Etcdserverpb.RangeRequest.Types;

namespace EtcdNet.Benchmarks.Wide.Servers;

/// <summary>The rows for Range and its options.</summary>
internal static class RangeRows
{
    // A tenth of the keys change after the mark.
    private static readonly Stage _stage = new Stage("Range", "range").With(Services, Pods, Secrets).After(
        static b => Task.WhenAll(Both.Select(keys => b.FillAsync(keys with { Count = keys.Count / 10 }))));

    public static IEnumerable<WideRow> All => [.. Gets(), .. Both.SelectMany(Lists)];

    private static IEnumerable<WideRow> Gets() =>
    [
        _stage.Row("get", Kv.Get(Pods)),
        _stage.Row("get-one-client", Kv.Get(Pods) with { Clients = Rpc.One }),
        _stage.Row("get-1000-connections", Kv.Get(Pods) with { Clients = Rpc.Thousand, Length = 2 }),
        _stage.Row("get-serializable", Kv.Get(Pods, static (_, r) => r.Serializable = true)),
        _stage.Row("get-old-revision", Kv.Get(Pods with { Count = 2000 }, static (b, r) => r.Revision = b.Mark)),
        _stage.Row("get-missing", Kv.Get(Pods with { Resource = "nodes" }).Expect<RangeResponse>(r => r.Count == 0)),
        _stage.Row("get-60kb", Kv.Get(Secrets).Large()),
        _stage.Row("list-100-of-60kb", Kv.List(Secrets)),
        _stage.Row("page-500-of-20k", Kv.List(Pods, static (_, r) => r.Limit = 500, 500)),
    ];

    private static IEnumerable<WideRow> Lists(KeySet keys)
    {
        return
        [
            Row("list", null),
            Row("serializable", static (_, r) => r.Serializable = true),
            Row("old-revision", static (b, r) => r.Revision = b.Mark),
            Row("limit", static (_, r) => r.Limit = 10, 10),
            Row("keys-only", static (_, r) => r.KeysOnly = true),
            Row("count-only", static (_, r) => r.CountOnly = true, 0),
            Row("min-mod", static (b, r) => r.MinModRevision = b.Mark + 1, keys.Count / 10),
            Row("max-create-limit", static (b, r) => (r.MaxCreateRevision, r.Limit) = (b.Mark, 10), 10),
            Sorted("key", SortTarget.Key, 10),
            Sorted("version", SortTarget.Version, 10),
            Sorted("create", SortTarget.Create, 10),
            Sorted("mod", SortTarget.Mod, 10),
            Sorted("value", SortTarget.Value, 10),
            Sorted("mod-all", SortTarget.Mod, keys.Count),
            Sorted("value-all", SortTarget.Value, keys.Count),
            _stage.Row(
                $"stream-{keys.Size}",
                new Rpc("KV/RangeStream", new RangeRequest { Key = keys.Prefix, RangeEnd = keys.End }).Over(keys),
                "Range", Kv.List(keys)),
        ];

        WideRow Row(string name, Action<Bench, RangeRequest>? option, int? pairs = null) =>
            _stage.Row($"{name}-{keys.Size}", Kv.List(keys, option, pairs));

        WideRow Sorted(string name, SortTarget target, int limit) => Row(
            $"sort-{name}", (_, r) => (r.SortTarget, r.SortOrder, r.Limit) = (target, SortOrder.Descend, limit), limit);
    }
}
