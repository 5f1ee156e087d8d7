using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;
using static EtcdNet.Benchmarks.Wide.Servers.KeySet;

namespace EtcdNet.Benchmarks.Wide.Servers;

/// <summary>The rows for the console's RPCs, each beside the calls with which a tool would ask etcd.</summary>
internal static class ConsoleRows
{
    private static readonly Stage _stage = new Stage("Console", "console").With(Services, Pods);

    public static IEnumerable<WideRow> All =>
    [
        _stage.Row("session", Call("Session", new SessionRequest()), "Status", AdminRows.Status),
        _stage.Row("activity", Call("Activity", new ActivityRequest()), "Status", AdminRows.Status),
        _stage.Row("clients", Call("Clients", new ClientsRequest()), "Status", AdminRows.Status),
        _stage.Row("backups", Call("Backups", new BackupsRequest()), "Status", AdminRows.Status),
        _stage.Row("settings", Call("Settings", new SettingsRequest()).Large(Rpc.One), "Status", AdminRows.Status),
        _stage.Row("overview", Call("Overview", new OverviewRequest()).Large(Rpc.One), "Status", AdminRows.Status),
        _stage.Row(
            "overview-hashes-20k", Call("Overview", new OverviewRequest { CompareHashes = true }).Large(Rpc.One),
            "HashKV", AdminRows.HashKv),
        .. Both.SelectMany(Scans),
        History(5), History(100),
        Describe("1kb", 4), Describe("60kb", 240),
    ];

    private static Rpc Call(string method, IMessage request) => Call(method, _ => request);

    private static Rpc Call(string method, Func<Bench, IMessage> request) =>
        new($"etcdnetpb.Inspection/{method}", (b, _) => request(b));

    private static IEnumerable<WideRow> Scans(KeySet keys) =>
    [
        _stage.Row(
            $"browse-{keys.Size}",
            Call("Browse", new BrowseRequest { Prefix = keys.Prefix }).Over(keys)
                .Expect<BrowseResponse>(static response => response.Entries.Count > 0),
            "a keys-only Range", Kv.ListKeys(keys)),
        _stage.Row(
            $"search-{keys.Size}",
            Call("Search", b => new SearchRequest
            {
                Prefix = keys.Prefix, Text = ByteString.CopyFrom(b.Key(keys.Resource, 0).Span[^14..^6]),
            }).Large(Rpc.One).Expect<SearchResponse>(static response => response.Total > 0),
            "a keys-only Range", Kv.ListKeys(keys)),
        _stage.Row(
            $"usage-{keys.Size}", Call("Usage", new UsageRequest { Prefix = keys.Prefix }).Large(Rpc.One),
            "a Range", Kv.List(keys)),
    ];

    private static WideRow History(int versions)
    {
        var key = new KeySet("", $"history-{versions}", 1);
        return _stage.After(b => b.SendAsync("KV/Put", versions, n => Kv.Put(key).Request(b, n))).Row(
            $"history-{versions}",
            Call("KeyHistory", b => new KeyHistoryRequest { Key = b.AnyKey(key, 0), Limit = versions }).Large()
                .Expect<KeyHistoryResponse>(response => response.Versions.Count == versions),
            "a Txn that reads each revision",
            Kv.Txn((b, _) => new()
            {
                Success =
                {
                    Enumerable.Range(1, versions).Select(version => new RequestOp
                    {
                        RequestRange = new RangeRequest { Key = b.AnyKey(key, 0), Revision = b.Mark + version },
                    }),
                },
            }));
    }

    /// <summary>The value is a ConfigMap in Kubernetes' protobuf envelope.</summary>
    private static WideRow Describe(string size, int entries)
    {
        var key = new KeySet("", $"configmaps-{size}", 1);
        return _stage.After(b => b.FillAsync(1, _ => new() { Key = b.AnyKey(key, 0), Value = Encode(b) })).Row(
            $"describe-{size}",
            Call("Describe", b => new DescribeRequest { Key = b.AnyKey(key, 0) }).Large()
                .Expect<DescribeResponse>(static response => response.Text.Length > 0),
            "a Range, without decoding", Kv.Get(key));

        ByteString Encode(Bench bench)
        {
            byte[] data = [.. Enumerable.Range(0, entries).SelectMany(
                n => Pair(ByteString.Empty, Pair(ByteString.CopyFromUtf8($"file-{n}"), bench.Value(n, 240))))];
            ByteString type = Pair(ByteString.CopyFromUtf8("v1"), ByteString.CopyFromUtf8("ConfigMap"));
            return ByteString.CopyFrom([.. "k8s\0"u8, .. Pair(type, ByteString.CopyFrom(data))]);
        }

        // Any message whose fields 1 and 2 are bytes has this encoding.
        static ByteString Pair(ByteString first, ByteString second) =>
            new PutRequest { Key = first, Value = second }.ToByteString();
    }
}
