using EtcdNet.Benchmarks.Http2;
using EtcdNet.Protocol.Etcdserverpb;
using static EtcdNet.Benchmarks.Wide.Servers.KeySet;
using static EtcdNet.Protocol.Etcdserverpb.WatchCreateRequest.Types;

namespace EtcdNet.Benchmarks.Wide.Servers;

/// <summary>The rows for watches.</summary>
internal static class WatchRows
{
    private const int Connections = 10;

    public static IEnumerable<WideRow> All
    {
        get
        {
            var stage = new Stage("Watch", "watch");
            Stage filled = stage.With(Pods, Secrets);
            return
            [
                stage.With(Services).Row("history-100", static b => HistoryAsync(b, Services, 100, null)),
                stage.With(Pods).Row("history-20k", static b => HistoryAsync(b, Pods, 1, null)),
                filled.With(Pods).Row("history-prev-kv-20k", static b => HistoryAsync(b, Pods, 1, PrevKv)),
                stage.With(Secrets).Row(
                    "history-fragments-60kb", static b => HistoryAsync(b, Secrets, 1, static w => w.Fragment = true)),
                stage.Row("create-cancel-key", static b => CreateAsync(b, n => new() { Key = b.Key("pods", n) })),
                stage.Row("create-cancel-prefix", static b => CreateAsync(
                    b, static n => Watch(Pods with { Resource = $"pods/{n}" }, null))),
                stage.Row("new-streams", NewStreamsAsync),
                stage.Row("progress", ProgressAsync),
                filled.Row("events-1-watcher", Events(Pods, 1)),
                filled.Row("events-one-client", static b => EventsAsync(
                    b, Kv.Put(Pods) with { Clients = Rpc.One }, 1, _ => Watch(Pods, null), 1)),
                filled.Row("events-100-watchers", Events(Pods, 100)),
                filled.Row("events-prev-kv-1-watcher", Events(Pods, 1, PrevKv)),
                filled.Row("events-prev-kv-100-watchers", Events(Pods, 100, PrevKv)),
                filled.Row("events-filtered-100-watchers", static b => EventsAsync(
                    b, Kv.Put(Pods), 100, _ => Watch(Pods, static w => w.Filters.Add(FilterType.Noput)), 0)),
                filled.Row("events-20k-key-watchers", static b => EventsAsync(
                    b, Kv.Put(Pods), Pods.Count, n => new() { Key = b.Key(Pods.Resource, n) }, 1)),
                // The server keeps the value, so the requests are small and the events large.
                filled.Row("events-60kb-10-watchers", static b => EventsAsync(
                    b, Kv.Put(Secrets, Kv.IgnoreValue).Large(), 10, _ => Watch(Secrets, null), 10)),
            ];
        }
    }

    /// <summary>Returns a measurement of puts, each of which all watchers of the set's prefix receive.</summary>
    public static Func<Bench, Task<Cost>> Events(
        KeySet keys, int watchers, Action<WatchCreateRequest>? option = null) =>
        bench => EventsAsync(bench, Kv.Put(keys), watchers, _ => Watch(keys, option), watchers);

    private static void PrevKv(WatchCreateRequest watch) => watch.PrevKv = true;

    private static WatchCreateRequest Watch(KeySet keys, Action<WatchCreateRequest>? option)
    {
        var watch = new WatchCreateRequest { Key = keys.Prefix, RangeEnd = keys.End };
        option?.Invoke(watch);
        return watch;
    }

    private static Task<DuplexLoad> OpenAsync(Bench bench, int streams, DuplexLoad.AnswerReader? read = null) =>
        DuplexLoad.OpenAsync(bench.Url, WatchAnswers.Path, Connections, streams, read ?? WatchAnswers.Read);

    private static Task CreateAsync(DuplexLoad load, int watchers, Func<int, WatchCreateRequest> watch) =>
        load.AskAsync(watchers, n => new WatchRequest { CreateRequest = watch(n) }, 10);

    /// <summary>Counts every response as an answer, unless it reports an error.</summary>
    private static (bool IsAnswer, int Events) ReadAny(ReadOnlySpan<byte> message) =>
        WatchResponse.Parser.ParseFrom(message) is { CancelReason.Length: > 0 } refusal
            ? throw new InvalidOperationException(refusal.CancelReason)
            : (true, 0);

    private static async Task<Cost> EventsAsync(
        Bench bench, Rpc puts, int watchers, Func<int, WatchCreateRequest> watch, int eventsPerPut)
    {
        await using DuplexLoad load = await OpenAsync(bench, Math.Clamp(watchers / Connections, 1, 10));
        await CreateAsync(load, watchers, watch);
        long events = 0;
        return await bench.MeasureAsync(async budget =>
        {
            await puts.SendAsync(bench, budget.Next);
            await load.UntilEventsAsync(events += (long)budget.Used * eventsPerPut);
        });
    }

    /// <summary>An operation is a group of watchers that each receive all writes since the mark.</summary>
    private static async Task<Cost> HistoryAsync(
        Bench bench, KeySet keys, int watchers, Action<WatchCreateRequest>? option)
    {
        await using DuplexLoad load = await OpenAsync(bench, 1);
        WatchCreateRequest watch = Watch(keys, option);
        watch.StartRevision = bench.Mark + 1;
        long events = 0;
        return await bench.MeasureAsync(budget => budget.RepeatAsync(1, async (_, _) =>
        {
            await CreateAsync(load, watchers, _ => watch);
            await load.UntilEventsAsync(events += watchers * keys.Count);
        }));
    }

    /// <summary>An operation creates and cancels 1,000 watchers on open streams.</summary>
    private static async Task<Cost> CreateAsync(Bench bench, Func<int, WatchCreateRequest> watch)
    {
        const int Batch = 1000;
        await using DuplexLoad load = await OpenAsync(bench, 1, ReadAny);
        return await bench.MeasureAsync(budget => budget.RepeatAsync(1, async (_, batch) =>
        {
            await CreateAsync(load, Batch, n => new WatchCreateRequest(watch(n)) { WatchId = (batch * Batch) + n });
            await load.AskAsync(
                Batch, n => new WatchRequest { CancelRequest = new() { WatchId = (batch * Batch) + n } }, 10);
        }));
    }

    /// <summary>An operation opens 500 streams with one watcher each, and disconnects.</summary>
    private static Task<Cost> NewStreamsAsync(Bench bench) => bench.MeasureAsync(budget => budget.RepeatAsync(
        1, async (_, _) =>
        {
            await using DuplexLoad load = await OpenAsync(bench, 50);
            await CreateAsync(load, 50 * Connections, n => new() { Key = bench.Key(Pods.Resource, n) });
        }));

    /// <summary>An operation is 100 progress requests on each of ten streams with ten watchers.</summary>
    private static async Task<Cost> ProgressAsync(Bench bench)
    {
        await using DuplexLoad load = await OpenAsync(bench, 1, ReadAny);
        await CreateAsync(load, 10 * Connections, static _ => Watch(Pods, null));
        return await bench.MeasureAsync(budget => budget.RepeatAsync(1, (_, _) =>
            load.AskAsync(100 * Connections, static _ => new WatchRequest { ProgressRequest = new() }, 1)));
    }
}
