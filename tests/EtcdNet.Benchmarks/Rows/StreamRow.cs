using System.Diagnostics;
using EtcdNet.Benchmarks.Http2;
using EtcdNet.Benchmarks.Limits;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Load;

namespace EtcdNet.Benchmarks.Rows;

/// <summary>
/// A row that needs open streams or many different requests, and therefore uses the client in <see cref="Http2"/>.
/// </summary>
internal sealed class StreamRow(string word, string title, int requests, Func<Fleet, int, Task<Measurement>> run) : Row(word, title, requests)
{
    private const int Connections = 10;

    /// <summary>The number of leases, which are renewed round-robin.</summary>
    public const int Leases = 100;

    /// <inheritdoc/>
    public override Task<Measurement> RunAsync(Fleet fleet, int round, int requests) => run(fleet, requests);

    /// <summary>Renews leases from ten clients, each with ten requests in flight on a single stream.</summary>
    public static async Task<Measurement> RenewAsync(Fleet fleet, int requests)
    {
        await using DuplexLoad load = await DuplexLoad.OpenAsync(fleet.Plain, Calls.KeepAlivePath, Connections, 1, LeaseAnswers.Read);
        return await fleet.MeasureAsync(requests, () => TimeAsync(() => load.AskAsync(requests, Renewal, inFlightPerConnection: 10)));
    }

    /// <summary>Creates ten watchers per stream. The measurement includes opening and closing the streams.</summary>
    public static Task<Measurement> CreateWatchersAsync(Fleet fleet, int requests) => fleet.MeasureAsync(requests, () => TimeAsync(async () =>
    {
        await using DuplexLoad load = await WatchAsync(fleet, requests, streams: requests / Connections / 10, static number => number);
    }));

    /// <summary>Returns a workload that puts to watched keys, with the same number of watchers on each key.</summary>
    public static Func<Fleet, int, Task<Measurement>> Events(int watchers, int keys) => async (fleet, events) =>
    {
        await using DuplexLoad load = await WatchAsync(fleet, watchers, streams: 10, number => number % keys);
        int puts = events * keys / watchers;
        return await fleet.MeasureAsync(events, () => TimeAsync(async () =>
        {
            await new UnaryLoad(fleet.Plain, Calls.PutPath, 1, 10).RunAsync(puts, number => new PutRequest { Key = Filler.Key(number % keys), Value = Calls.Value });
            await load.UntilEventsAsync(events);
        }));
    };

    /// <summary>Returns a workload of concurrent puts and gets on random keys.</summary>
    public static Func<Fleet, int, Task<Measurement>> Mixed(int keys) => async (fleet, requests) =>
    {
        await fleet.WarmPageCacheAsync();
        return await fleet.MeasureAsync(requests, () => TimeAsync(() => Task.WhenAll(
            new UnaryLoad(fleet.Plain, Calls.PutPath, Connections, 5).RunAsync(requests / 2, _ => new PutRequest { Key = Filler.Key(Random.Shared.Next(keys)), Value = Calls.Value }),
            new UnaryLoad(fleet.Plain, Calls.RangePath, Connections, 5).RunAsync(requests / 2, _ => new RangeRequest { Key = Filler.Key(Random.Shared.Next(keys)) }))));
    };

    /// <summary>Measures an idle cluster. Each second of each member counts as one request.</summary>
    public static Task<Measurement> IdleAsync(Fleet fleet, int seconds)
    {
        int length = Math.Max(1, seconds);
        return fleet.MeasureAsync(length * fleet.Urls.Count, () => TimeAsync(async () =>
        {
            await SimulatedDelay.PassAsync(TimeSpan.FromSeconds(length));
        }));
    }

    /// <summary>Returns the keep-alive request for one of the leases.</summary>
    public static LeaseKeepAliveRequest Renewal(int number) => new() { ID = Calls.FirstLease + (number % Leases) };

    /// <summary>Measures only the total duration of the work, without latencies.</summary>
    public static async Task<Played> TimeAsync(Func<Task> work)
    {
        long started = Stopwatch.GetTimestamp();
        await work();
        return new Played(Stopwatch.GetElapsedTime(started).TotalSeconds, []);
    }

    private static async Task<DuplexLoad> WatchAsync(Fleet fleet, int watchers, int streams, Func<int, int> keyOf)
    {
        DuplexLoad load = await DuplexLoad.OpenAsync(fleet.Plain, WatchAnswers.Path, Connections, streams, WatchAnswers.Read);
        await load.AskAsync(
            watchers, number => new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Filler.Key(keyOf(number)) } }, inFlightPerConnection: Math.Min(100, watchers / Connections));
        return load;
    }
}
