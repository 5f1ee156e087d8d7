namespace EtcdNet.Benchmarks.Rows;

/// <summary>All rows, in table order. The request counts are chosen so that a run takes about a second.</summary>
internal static class RowList
{
    private const int LargestStore = 10_000_000;

    // Matches etcd's published benchmark for 1,000 clients. In a shorter run, connection setup would distort the
    // result.
    private const int ThousandClientsRequests = 100_000;

    private static readonly Clients _one = new(1, 1);
    private static readonly Clients _ten = new(10, 1);
    private static readonly Clients _hundred = new(100, 1);
    private static readonly Clients _tenTimesTen = new(10, 10);

    public static IReadOnlyList<Row> All { get; } = [.. Requests(), .. Ranges(), .. Clusters(), .. Streams(), .. Others(), .. LoadToolRows(), .. Stores()];

    /// <summary>
    /// Returns the selected rows that can run on this machine, and prints why the others are skipped.
    /// </summary>
    public static Row[] Possible(Func<Row, bool> isChosen, TextWriter error)
    {
        Row[] chosen = [.. All.Where(isChosen)];
        foreach (Row row in chosen.Where(static row => row.Obstacle is not null))
            error.WriteLine($"{row.Word} is left out: {row.Obstacle}");
        return [.. chosen.Where(static row => row.Obstacle is null)];
    }

    private static IEnumerable<Row> Requests() =>
    [
        new UnaryRow("put-10x10", "Put of 256 B", 30_000, _tenTimesTen, Calls.Put)
            { Bounds = Cpu(0.55) },
        new UnaryRow("put-100x1", "Put of 256 B", 20_000, _hundred, Calls.Put)
            { Bounds = Cpu(0.55), Scale = Connections(100) },
        new UnaryRow("put-100x10", "Put of 256 B", 30_000, new Clients(100, 10), Calls.Put) { Bounds = Cpu() },
        new UnaryRow("put-one", "Put of 256 B", 3_000, _one, Calls.Put)
            { Bounds = [.. Cpu(), new Bound(Figure.P50)], Scale = Connections(1) },
        new UnaryRow("put-busy", "Put of 256 B beside four busy loops", 500, _one, Calls.Put) { BusyLoops = 4, Bounds = [new Bound(Figure.P50)] },
        new UnaryRow("put-10x1", "Put of 256 B", 10_000, _ten, Calls.Put) { Bounds = Cpu(), Scale = Connections(10) },
        new UnaryRow("put-1000x1", "Put of 256 B", ThousandClientsRequests, new Clients(1000, 1), Calls.Put)
        {
            Bounds = [.. Cpu(), new Bound(Figure.P99), new Bound(Figure.Rate)], Scale = Connections(1000),
        },
        new UnaryRow("txn-10x10", "Txn with a compare and a put", 20_000, _tenTimesTen, Calls.Txn) { Bounds = Cpu() },
    ];

    private static IEnumerable<Row> Ranges() =>
    [
        new UnaryRow("range-10x10", "Range of one key", 50_000, _tenTimesTen, Calls.Get)
            { Prepare = Calls.Keys(1), Bounds = Cpu(0.55) },
        new UnaryRow("range-100x1", "Range of one key", 30_000, _hundred, Calls.Get)
            { Prepare = Calls.Keys(1), Bounds = Cpu(0.55) },
        new UnaryRow("range-one", "Range of one key", 6_000, _one, Calls.Get)
            { Prepare = Calls.Keys(1), Bounds = Cpu() },
        new UnaryRow("range-100-pairs", "Range of 100 pairs", 8_000, _ten, Calls.List(100))
            { Prepare = Calls.Keys(100), Bounds = Cpu() },
        new UnaryRow("range-1000-pairs", "Range of 1,000 pairs", 1_500, _ten, Calls.List(1000))
            { Prepare = Calls.Keys(1000), Bounds = Cpu() },
        new UnaryRow("range-10000-pairs", "Range of 10,000 pairs", 150, _ten, Calls.List(10_000))
            { Prepare = Calls.Keys(10_000), Bounds = Cpu() },
        new UnaryRow("range-tls", "Range of one key over TLS", 40_000, _tenTimesTen, Calls.Get)
            { IsSecured = true, Prepare = Calls.Keys(1), Bounds = Cpu() },
    ];

    private static IEnumerable<Row> Clusters() =>
    [
        new UnaryRow("cluster-put-leader", "three members, Put to the leader", 15_000, _tenTimesTen, Calls.Put) { Members = 3, Bounds = Cpu() },
        new UnaryRow("cluster-put-all", "three members, Put to each", 15_000, _tenTimesTen, Calls.Put) { Members = 3, AsksAll = true, Bounds = Cpu() },
        new UnaryRow("cluster-range-all", "three members, Range at each", 30_000, _tenTimesTen, Calls.Get)
        {
            Members = 3, AsksAll = true, Prepare = Calls.Keys(1), Bounds = Cpu(),
        },
        new StreamRow("cluster-idle", "three members, idle: each of them", 4, StreamRow.IdleAsync) { Members = 3, Bounds = [new Bound(Figure.IdleCpu)] },
    ];

    private static IEnumerable<Row> Streams() =>
    [
        new StreamRow("lease-one-stream", "lease keep-alive, 10 clients with a stream each", 60_000, StreamRow.RenewAsync)
        {
            Prepare = Calls.Leases(StreamRow.Leases), Bounds = Cpu(),
        },
        new UnaryRow("lease-new-streams", "lease keep-alive, each on a new stream", 15_000, _tenTimesTen,
            Calls.KeepAlive) { Prepare = Calls.Leases(1), Bounds = Cpu() },
        new StreamRow("watch-create", "creating a watch, 10 on each new stream", 10_000, StreamRow.CreateWatchersAsync)
            { Bounds = Cpu() },
        new StreamRow("events-one-key", "watch event, 100 watchers of one key", 200_000, StreamRow.Events(100, 1))
            { Bounds = Cpu() },
        new StreamRow("events-many-keys", "watch event, 10,000 watchers of as many keys", 20_000,
            StreamRow.Events(10_000, 10_000)) { Bounds = Cpu() },
    ];

    private static IEnumerable<Row> Others() =>
    [
        new UnaryRow("json-put", "Put through the JSON gateway", 5_000, _ten, Calls.PutJson) { Bounds = Cpu() },
        new UnaryRow("json-range", "Range through the JSON gateway", 5_000, _ten, Calls.GetJson)
            { Prepare = Calls.Keys(1), Bounds = Cpu() },
        new UnaryRow("v2-set", "v2 set", 10_000, _ten, Calls.SetV2) { Flags = ["--enable-v2"], Bounds = Cpu() },
        new UnaryRow("v2-get", "v2 get", 20_000, _ten, Calls.GetV2)
            { Flags = ["--enable-v2"], Prepare = Calls.SetV2Async, Bounds = Cpu() },
        new UnaryRow("large-put", "Put of 1.5 MB", 80, new Clients(4, 1), Calls.PutLarge) { Bounds = Cpu() },
        new UnaryRow("large-get", "Range of one value of 1.5 MB", 400, new Clients(4, 1), Calls.Get)
            { Prepare = Calls.PutLargeAsync, Bounds = Cpu() },
        new StreamRow("kubernetes", "Kubernetes' mix", 5_000, KubernetesLoad.RunAsync)
            { Prepare = KubernetesLoad.PrepareAsync, Bounds = Cpu() },
    ];

    private static IEnumerable<Row> LoadToolRows() =>
    [
        new LoadToolRow("tool-put", "Put of 256 B", ThousandClientsRequests, new Clients(100, 10), "put", "--val-size", "256", "--key-space-size", "10000")
        {
            Bounds = [.. Cpu(), new Bound(Figure.P99), new Bound(Figure.Rate)],
        },
        // The server has almost no work here, so the rate shows the tool's own limit.
        new LoadToolRow("tool-limit", "Range of a missing key", ThousandClientsRequests, new Clients(100, 10), "range", "missing")
        {
            Bounds = [.. Cpu(), new Bound(Figure.Rate)],
        },
        new LoadToolRow("tool-range", "Range of one key", 30_000, _tenTimesTen, "range", Filler.Key(0).ToStringUtf8())
            { Prepare = Calls.Keys(1), Bounds = Cpu() },
    ];

    private static IEnumerable<Row> Stores() => new[] { 10_000, 100_000, 1_000_000, LargestStore }.Select(static keys =>
        new StreamRow($"store-{keys}", $"Put and Range among {keys:N0} keys", 40_000, StreamRow.Mixed(keys))
        {
            Scale = new Scale("keys", keys), GibibytesMin = keys == LargestStore ? 20 : 0,
            Prepare = Calls.Keys(keys), Bounds = Cpu(),
        });

    private static Scale Connections(int count) => new("connections", count);

    private static Bound[] Cpu(double? ratioMax = null) => [new Bound(Figure.Cpu, ratioMax)];
}
