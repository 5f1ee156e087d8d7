using System.Diagnostics;
using EtcdNet.Benchmarks.Http2;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Load;

namespace EtcdNet.Benchmarks.Wide.Servers;

/// <summary>The rows for leases.</summary>
internal static class LeaseRows
{
    private const int Seconds = 3600;
    private const int Many = 10_000;

    /// <summary>Grants leases with IDs that the server chooses.</summary>
    public static Rpc Grant { get; } = new("Lease/LeaseGrant", new LeaseGrantRequest { TTL = Seconds });

    public static IEnumerable<WideRow> All
    {
        get
        {
            Stage few = new Stage("Leases", "lease").After(static b => GrantAsync(b, 1, 10))
                .After(static b => b.FillAsync(new KeySet("", "leases", 10), lease: 1))
                .After(static b => b.FillAsync(new KeySet("", "events", 1000), lease: 2));
            Stage many = few.After(static b => GrantAsync(b, 11, Many - 10));
            return
            [
                few.Row("ttl", TimeToLive(2, 0)),
                few.Row("ttl-10-keys", TimeToLive(1, 10)),
                few.Row("ttl-1000-keys", TimeToLive(2, 1000).Large()),
                few.Row("list-10", List(10)),
                few.Row("keep-alive-10", static b => KeepAliveAsync(b, 10)),
                few.Row("keep-alive-once", new Rpc("Lease/LeaseKeepAlive", new LeaseKeepAliveRequest { ID = 1 })
                    .Expect<LeaseKeepAliveResponse>(static response => response.TTL > 0)),
                many.Row("list-10k", List(Many).Large()),
                many.Row("keep-alive-10k", static b => KeepAliveAsync(b, Many)),
                Revoke(few, "revoke", 100_000, Many, 0),
                Revoke(few, "revoke-1-key", 200_000, Many, 1),
                Revoke(few, "revoke-1000-keys", 300_000, 30, 1000),
                few.Row("expire-1-key", static b => ExpireAsync(b, 400_000, b.Side.Scaled(1000), 1)),
                few.Row("expire-1000-keys", static b => ExpireAsync(b, 500_000, b.Side.Scaled(5), 1000)),
                few.Row("grant", Grant),
            ];
        }
    }

    /// <summary>Grants leases with consecutive IDs.</summary>
    public static Task GrantAsync(Bench bench, long first, int count, int seconds = Seconds) =>
        bench.SendAsync("Lease/LeaseGrant", count, n => new LeaseGrantRequest { ID = first + n, TTL = seconds });

    /// <summary>Asks for a lease's TTL, and for its keys unless none are expected.</summary>
    public static Rpc TimeToLive(long id, int keys) =>
        new Rpc("Lease/LeaseTimeToLive", new LeaseTimeToLiveRequest { ID = id, Keys = keys > 0 })
            .Expect<LeaseTimeToLiveResponse>(response => response.TTL > 0 && response.Keys.Count == keys);

    /// <summary>Renews the leases with IDs from 1 on ten streams.</summary>
    public static async Task<Cost> KeepAliveAsync(Bench bench, int leases)
    {
        const int Batch = 1000;
        await using DuplexLoad load = await DuplexLoad.OpenAsync(
            bench.Url, Rows.Calls.KeepAlivePath, 10, 1, LeaseAnswers.Read);
        Cost cost = await bench.MeasureAsync(budget => budget.RepeatAsync(1, (_, batch) => load.AskAsync(
            Batch, n => new LeaseKeepAliveRequest { ID = 1 + (((batch * Batch) + n) % leases) }, 5)));
        return cost with { Operations = cost.Operations * Batch };
    }

    private static Rpc List(int leases) => new Rpc("Lease/LeaseLeases", new LeaseLeasesRequest())
        .Expect<LeaseLeasesResponse>(response => response.Leases.Count == leases);

    /// <summary>
    /// An operation is the expiry of a lease, whose deletions one watcher receives. The CPU time counts from just
    /// before the first is due. The duration includes the TTL, so that the phase of the server's timer matters less.
    /// </summary>
    private static async Task<Cost> ExpireAsync(Bench bench, long first, int leases, int keys)
    {
        const int Ttl = 5;
        var set = new KeySet("", $"expiring-{first}", leases * keys);
        await using DuplexLoad watch = await DuplexLoad.OpenAsync(
            bench.Url, WatchAnswers.Path, 1, 1, WatchAnswers.Read);
        var deletions = new WatchCreateRequest
        {
            Key = set.Prefix, RangeEnd = set.End, Filters = { WatchCreateRequest.Types.FilterType.Noput },
        };
        await watch.AskAsync(1, _ => new WatchRequest { CreateRequest = deletions }, 1);
        long started = Stopwatch.GetTimestamp();
        Task due = SimulatedDelay.PassAsync(TimeSpan.FromSeconds(Ttl - 0.1));
        await GrantAsync(bench, first, leases, Ttl);
        await bench.FillAsync(set.Count, n =>
            new PutRequest { Key = bench.Key(set.Resource, n), Value = bench.Value(n), Lease = first + (n / keys) });
        await due;
        double before = bench.CpuSeconds();
        if (watch.Events > 0)
            throw new InvalidOperationException("a lease expired before the measurement began");
        await watch.UntilEventsAsync(set.Count);
        double seconds = Stopwatch.GetElapsedTime(started).TotalSeconds;
        await bench.UntilQuietAsync();
        return new Cost(bench.CpuSeconds() - before, seconds, leases);
    }

    private static WideRow Revoke(Stage stage, string name, long first, int leases, int keys)
    {
        var rpc = new Rpc("Lease/LeaseRevoke", (_, n) => new LeaseRevokeRequest { ID = first + n }) { Count = leases };
        return stage
            .After(b => GrantAsync(b, first, leases))
            .After(b => keys == 0 ? Task.CompletedTask : b.FillAsync(leases * keys, n =>
                new PutRequest { Key = b.Key(name, n), Value = b.Value(n), Lease = first + (n / keys) }))
            .Row(name, keys > 1 ? rpc.Large() : rpc);
    }
}
