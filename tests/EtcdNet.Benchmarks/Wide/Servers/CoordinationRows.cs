using EtcdNet.Protocol.V3electionpb;
using EtcdNet.Protocol.V3lockpb;
using EtcdNet.Testing.Clients;
using Google.Protobuf;

namespace EtcdNet.Benchmarks.Wide.Servers;

/// <summary>The rows for locks and elections. Each loop of a row has its own lease.</summary>
internal static class CoordinationRows
{
    private const string Kind = "Locks and elections";
    private const string Election = "v3electionpb.Election";

    public static IEnumerable<WideRow> All
    {
        get
        {
            Stage locks = new Stage(Kind, "lock").After(static b => LeaseRows.GrantAsync(b, 1, 50));
            Stage elections = locks with { Prefix = "election" };
            Stage led = elections.After(static async b =>
            {
                using var caller = new Caller(b);
                await CampaignAsync(new Turn(b, caller, 0, 0), b.Key("leaders", 0));
            });
            return
            [
                locks.Row("free", Rpc.Many, static turn => LockAsync(turn, turn.Loop)),
                locks.Row("one-client", Rpc.One, static turn => LockAsync(turn, 0)),
                locks.Row("50-waiters", Rpc.Many, static turn => LockAsync(turn, 0)),
                elections.Row("campaign-resign", Rpc.Many, static turn => LeadAsync(turn, turn.Loop)),
                elections.Row("50-candidates", Rpc.Many, static turn => LeadAsync(turn, 0)),
                led.Row("leader", new Rpc(
                    $"{Election}/Leader", static (b, _) => new LeaderRequest { Name = b.Key("leaders", 0) })),
                elections.Row("proclaim", static b => ProclaimAsync(b, 0)),
                elections.Row("observe-20", static b => ProclaimAsync(b, 20)),
            ];
        }
    }

    private static async Task LockAsync(Turn turn, int name)
    {
        var held = await turn.Caller.CallAsync<LockResponse>(
            "v3lockpb.Lock/Lock", new LockRequest { Name = turn.Bench.Key("locks", name), Lease = 1 + turn.Loop });
        await turn.Caller.CallAsync("v3lockpb.Lock/Unlock", new UnlockRequest { Key = held.Key });
    }

    private static async Task<LeaderKey> CampaignAsync(Turn turn, ByteString name) =>
        (await turn.Caller.CallAsync<CampaignResponse>(
            $"{Election}/Campaign",
            new CampaignRequest { Name = name, Lease = 1 + turn.Loop, Value = turn.Bench.Value(turn.Number) })).Leader;

    private static async Task LeadAsync(Turn turn, int name) => await turn.Caller.CallAsync(
        $"{Election}/Resign",
        new ResignRequest { Leader = await CampaignAsync(turn, turn.Bench.Key("elections", name)) });

    /// <summary>An operation is a proclamation that every observer receives.</summary>
    private static async Task<Cost> ProclaimAsync(Bench bench, int observers)
    {
        using var caller = new Caller(bench);
        ByteString name = bench.Key("proclamations", observers);
        LeaderKey leader = await CampaignAsync(new Turn(bench, caller, 0, 0), name);
        var proclaim = new Rpc(
            $"{Election}/Proclaim", (b, n) => new ProclaimRequest { Leader = leader, Value = b.Value(n) });
        if (observers == 0)
            return await proclaim.MeasureAsync(bench);
        GrpcByteStream[] streams = [.. Enumerable.Range(0, observers)
            .Select(_ => caller.Open($"{Election}/Observe", new LeaderRequest { Name = name }))];
        try
        {
            await ObserveAsync();
            return await Script.MeasureAsync(bench, Rpc.One, async turn =>
            {
                await turn.Caller.CallAsync(proclaim.Method, proclaim.Request(bench, turn.Number));
                await ObserveAsync();
            });
        }
        finally
        {
            foreach (GrpcByteStream stream in streams)
                stream.Dispose();
        }

        async Task ObserveAsync()
        {
            foreach (GrpcByteStream stream in streams)
                _ = await stream.ReadAsync() ?? throw new InvalidOperationException($"Observe ended: {stream.End}");
        }
    }
}
