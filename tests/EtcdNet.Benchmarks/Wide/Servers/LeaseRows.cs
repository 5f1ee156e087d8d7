using EtcdNet.Benchmarks.Http2;
using EtcdNet.Protocol.Etcdserverpb;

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
                few.Row("grant", Grant),
            ];
        }
    }

    /// <summary>Grants leases with consecutive IDs.</summary>
    public static Task GrantAsync(Bench bench, long first, int count) =>
        bench.SendAsync("Lease/LeaseGrant", count, n => new LeaseGrantRequest { ID = first + n, TTL = Seconds });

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
