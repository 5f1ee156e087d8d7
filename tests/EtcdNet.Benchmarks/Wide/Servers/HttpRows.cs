using System.Text;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;
using static EtcdNet.Benchmarks.Wide.Servers.KeySet;

namespace EtcdNet.Benchmarks.Wide.Servers;

/// <summary>The rows for HTTP/1.1: the JSON gateway, the v2 API and the monitoring endpoints.</summary>
internal static class HttpRows
{
    private const int Loops = 10;
    private static readonly KeySet _directory = Pods with { Size = "2000", Count = 2000 };

    public static IEnumerable<WideRow> All => [.. Gateway(), .. V2(), .. Monitoring()];

    private static IEnumerable<WideRow> Gateway()
    {
        Stage stage = new Stage("JSON gateway", "json").With(Services, Pods, Secrets);
        return
        [
            Row("get", "kv/range", Kv.Get(Pods), "kvs"),
            Row("get-60kb", "kv/range", Kv.Get(Secrets).Large(), "kvs"),
            Row("list-100", "kv/range", Kv.List(Services), "kvs"),
            Row("list-5000", "kv/range", Kv.List(Pods, static (_, range) => range.Limit = 5000), "kvs"),
            Row("status", "maintenance/status", AdminRows.Status, "dbSize"),
            Row("put", "kv/put", Kv.Put(Pods), "revision"),
            Row("update", "kv/txn", Kv.Update(Pods), "succeeded"),
            Row("txn-puts-128", "kv/txn", Kv.Puts(Kv.TxnOpsMax).Large(), "succeeded"),
            Row("lease-grant", "lease/grant", LeaseRows.Grant, "TTL"),
            stage.Row("watch", WatchAsync),
            Row("put-60kb", "kv/put", Kv.Put(Secrets).Large(), "revision"),
        ];

        WideRow Row(string name, string path, Rpc rpc, string field) => stage.Row(name, b => MeasureAsync(
            b, Math.Min(Loops, rpc.Clients.Connections), $"\"{field}\"", n => Json(path, rpc.Request(b, n))));
    }

    private static IEnumerable<WideRow> V2()
    {
        Stage stage = new Stage("v2", "v2") { Flags = static _ => ["--enable-v2"] }
            .After(static b => Task.WhenAll(new[] { Services, _directory, Secrets }.Select(k => SetAllAsync(b, k))));
        KeySet doomed = _directory with { Resource = "jobs", Count = 8000 };
        return
        [
            Row("get", static (b, n) => Get(V2Path(b.AnyKey(Services, n)))),
            Row("get-quorum", static (b, n) => Get(V2Path(b.AnyKey(Services, n), "quorum=true"))),
            Row("get-60kb", static (b, n) => Get(V2Path(b.AnyKey(Secrets, n)))),
            Row("list-100", static (_, _) => Get(V2Path(Services.Prefix, "recursive=true&sorted=true"))),
            Row("list-2000", static (_, _) => Get(V2Path(_directory.Prefix, "recursive=true&sorted=true"))),
            Row("set", static (b, n) => Set(b, Services, n)),
            Row("set-ttl", static (b, n) => Set(b, Services, n, "ttl=3600")),
            Row("compare-and-swap", static (b, n) => Set(b, Services, n, "prevExist=true")),
            Row("append", static (b, n) => Form(HttpMethod.Post, V2Path(Dataset.Prefix("queue")), b.Value(n))),
            stage.After(b => SetAllAsync(b, doomed)).Row("delete", b => MeasureAsync(
                b, Loops, "\"node\"", n => new(HttpMethod.Delete, V2Path(b.Key(doomed.Resource, n))), doomed.Count)),
            stage.Row("watch", V2WatchAsync),
            Row("set-60kb", static (b, n) => Set(b, Secrets, n)),
        ];

        WideRow Row(string name, Func<Bench, int, HttpRequestMessage> request) =>
            stage.Row(name, b => MeasureAsync(b, Loops, "\"value\"", n => request(b, n)));

        static HttpRequestMessage Set(Bench bench, KeySet keys, int number, string query = "") =>
            Form(HttpMethod.Put, V2Path(bench.AnyKey(keys, number), query), bench.Value(number, keys.ValueBytes));
    }

    private static IEnumerable<WideRow> Monitoring()
    {
        Stage stage = new Stage("Monitoring", "http").With(Services);
        return
        [
            Row("metrics", 1, "etcd_server_has_leader 1"), Row("health", Loops, "true"),
            Row("readyz", Loops, "ok"), Row("livez", Loops, "ok"), Row("version", Loops, "etcdserver"),
        ];

        WideRow Row(string path, int loops, string text) =>
            stage.Row(path, b => MeasureAsync(b, loops, text, _ => Get(path)));
    }

    /// <summary>Checks that response 0 contains the text, and that all others have a successful status.</summary>
    private static async Task<Cost> MeasureAsync(
        Bench bench, int loops, string text, Func<int, HttpRequestMessage> request, int count = int.MaxValue)
    {
        using HttpClient http = Connect(bench);
        if (!(await ReadAsync(http, request(0))).Contains(text, StringComparison.Ordinal))
            throw new InvalidOperationException($"the response of {bench.Side.Target.Name} lacks {text}");
        return await bench.MeasureAsync(
            budget => budget.RepeatAsync(loops, (_, n) => SendAsync(http, request(n))), count);
    }

    /// <summary>An operation is a put whose event ten watchers receive.</summary>
    private static async Task<Cost> WatchAsync(Bench bench)
    {
        using HttpClient http = Connect(bench);
        var watch = new WatchRequest { CreateRequest = new() { Key = Services.Prefix, RangeEnd = Services.End } };
        var watchers = new List<StreamReader>();
        try
        {
            while (watchers.Count < Loops)
                watchers.Add(new StreamReader(await (await OpenAsync(http, Json("watch", watch))).ReadAsStreamAsync()));
            await ExpectAsync("created");
            return await bench.MeasureAsync(budget => budget.RepeatAsync(1, async (_, n) =>
            {
                await SendAsync(http, Json("kv/put", Kv.Put(Services).Request(bench, n)));
                await ExpectAsync("events");
            }));
        }
        finally
        {
            watchers.ForEach(static watcher => watcher.Dispose());
        }

        async Task ExpectAsync(string field)
        {
            foreach (StreamReader watcher in watchers)
            {
                if (await watcher.ReadLineAsync() is not { } line || !line.Contains(field, StringComparison.Ordinal))
                    throw new InvalidOperationException($"a watch response lacks {field}");
            }
        }
    }

    /// <summary>An operation is a long poll and the write that ends it.</summary>
    private static async Task<Cost> V2WatchAsync(Bench bench)
    {
        using HttpClient http = Connect(bench);
        return await bench.MeasureAsync(budget => budget.RepeatAsync(Loops, async (loop, n) =>
        {
            ByteString key = bench.Key(Services.Resource, loop);
            using HttpContent change = await OpenAsync(http, Get(V2Path(key, "wait=true")));
            await SendAsync(http, Form(HttpMethod.Put, V2Path(key), bench.Value(n)));
            if ((await change.ReadAsByteArrayAsync()).Length == 0)
                throw new InvalidOperationException("a v2 watch ended without an event");
        }));
    }

    private static async Task SetAllAsync(Bench bench, KeySet keys)
    {
        using HttpClient http = Connect(bench);
        await new Budget(bench.CpuSeconds, TimeSpan.MaxValue, 0, keys.Count).RepeatAsync(Loops, (_, n) => SendAsync(
            http, Form(HttpMethod.Put, V2Path(bench.Key(keys.Resource, n)), bench.Value(n, keys.ValueBytes))));
    }

    private static HttpClient Connect(Bench bench) =>
        new(new SocketsHttpHandler { UseProxy = false }) { BaseAddress = bench.Url };

    /// <summary>Returns the body once the headers have arrived with a successful status.</summary>
    private static async Task<HttpContent> OpenAsync(HttpClient http, HttpRequestMessage request) =>
        (await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead)).EnsureSuccessStatusCode().Content;

    private static async Task SendAsync(HttpClient http, HttpRequestMessage request)
    {
        using HttpContent body = await OpenAsync(http, request);
        await body.CopyToAsync(Stream.Null);
    }

    private static async Task<string> ReadAsync(HttpClient http, HttpRequestMessage request)
    {
        using HttpContent body = await OpenAsync(http, request);
        return await body.ReadAsStringAsync();
    }

    private static string V2Path(ByteString key, string query = "") => $"v2/keys{key.ToStringUtf8()}?{query}";

    private static HttpRequestMessage Get(string path) => new(HttpMethod.Get, path);

    private static HttpRequestMessage Json(string path, IMessage request) => new(HttpMethod.Post, $"v3/{path}")
    {
        Content = new StringContent(JsonFormatter.Default.Format(request), Encoding.UTF8, "application/json"),
    };

    private static HttpRequestMessage Form(HttpMethod method, string path, ByteString value) =>
        new(method, path) { Content = new FormUrlEncodedContent([new("value", value.ToStringUtf8())]) };
}
