using EtcdNet.Protocol.Etcdserverpb;
using static EtcdNet.Benchmarks.Wide.Servers.KeySet;

namespace EtcdNet.Benchmarks.Wide.Servers;

/// <summary>The rows for three members, whose CPU times are added up.</summary>
internal static class ClusterRows
{
    public static IEnumerable<WideRow> All
    {
        get
        {
            Stage leader = new Stage("Three members", "cluster") { Members = 3 }.With(Services, Pods)
                .After(static b => LeaseRows.GrantAsync(b, 1, 10));
            Stage follower = leader.AtFollower();
            Stage secured = new Stage(leader.Kind, "cluster-tls") { Members = 3, UsesTls = true }.With(Services);
            return
            [
                leader.Row("get", Kv.Get(Pods)),
                leader.Row("get-one-client", Kv.Get(Pods) with { Clients = Rpc.One }),
                follower.Row("follower-get", Kv.Get(Pods)),
                follower.Row("follower-list-20k", Kv.List(Pods)),
                follower.Row("follower-member-list", AdminRows.MemberList(true)),
                follower.Row("follower-lease-ttl", LeaseRows.TimeToLive(1, 0)),
                follower.Row("follower-keep-alive", static b => LeaseRows.KeepAliveAsync(b, 10)),
                leader.Row("put", Kv.Put(Pods)),
                leader.Row("put-one-client", Kv.Put(Pods) with { Clients = Rpc.One }),
                follower.Row("follower-update", Kv.Update(Pods)),
                follower.Row("follower-events-10-watchers", WatchRows.Events(Pods, 10)),
                leader.Row("lease-grant", LeaseRows.Grant),
                leader.Row("txn-puts-128", Kv.Puts(Kv.TxnOpsMax).Large()),
                leader.Row("put-60kb", Kv.Put(Secrets).Large()),
                // The last row of its stage, because it changes the leader.
                leader.Row("move-leader", MoveLeaderAsync),
                secured.AtFollower().Row("follower-get", Kv.Get(Services)),
                secured.Row("update", Kv.Update(Services)),
                secured.Row("put-60kb", Kv.Put(Secrets).Large()),
            ];
        }
    }

    /// <summary>Two members pass the leadership back and forth.</summary>
    private static async Task<Cost> MoveLeaderAsync(Bench bench)
    {
        using var first = new Caller(bench);
        using var second = new Caller(bench with { Url = bench.Urls[1] });
        Caller[] callers = [second, first];
        StatusResponse[] members = await Task.WhenAll(callers.Select(
            static caller => caller.CallAsync<StatusResponse>("Maintenance/Status", new StatusRequest())));
        return await bench.MeasureAsync(budget => budget.RepeatAsync(1, async (_, n) =>
        {
            await callers[n % 2].CallAsync(
                "Maintenance/MoveLeader", new MoveLeaderRequest { TargetID = members[(n + 1) % 2].Header.MemberId });
            // The read returns once the new leader serves.
            await callers[(n + 1) % 2].CallAsync("KV/Range", new RangeRequest { Key = Services.Prefix });
        }));
    }
}
