using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.V3electionpb;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Load;
using Google.Protobuf;

namespace EtcdNet.Cluster.Tests.Overload;

/// <summary>The state that the load's requests refer to. They read under data/, and write and watch load/.</summary>
internal sealed class LoadData
{
    public const long Lease = 1;
    public const long RivalLease = 2;
    public const int EventBytes = 256 << 10;

    public static AuthenticateRequest Login { get; } = new() { Name = "root", Password = ClusterSecurity.Password };

    /// <summary>A token of root.</summary>
    public string Token { get; private set; } = "";

    /// <summary>The winner of the election named "held".</summary>
    public LeaderKey Leader { get; private set; } = new();

    /// <summary>The oldest revision from which a watch can start.</summary>
    public long OldestRevision { get; private set; } = 1;

    public static ByteString Text(string text) => ByteString.CopyFromUtf8(text);

    public static PutRequest Put(string key, int bytes) => new() { Key = Text(key), Value = Text(new('v', bytes)) };

    public static TxnRequest Puts(string prefix, int count, int bytes) => new()
    {
        Success = { Enumerable.Range(0, count).Select(i => new RequestOp { RequestPut = Put($"{prefix}{i}", bytes) }) },
    };

    public async Task CreateAsync(Endpoints endpoints)
    {
        using EtcdClient client = endpoints.Connect(0);
        _ = (await client.Grpc.CallAsync<AuthRoleAddResponse>(
            "/etcdserverpb.Auth/RoleAdd", new AuthRoleAddRequest { Name = "role" })).Answer;
        Token = (await client.Grpc.CallAsync<AuthenticateResponse>("/etcdserverpb.Auth/Authenticate", Login))
            .Answer.Token;
        foreach (long id in new[] { Lease, RivalLease })
            _ = (await client.LeaseGrantAsync(new LeaseGrantRequest { ID = id, TTL = 1_000_000 })).Answer;
        var campaign = new CampaignRequest { Name = Text("held"), Lease = Lease };
        Leader = (await client.Grpc.CallAsync<CampaignResponse>("/v3electionpb.Election/Campaign", campaign))
            .Answer.Leader;
        for (int i = 0; i < 8; i++)
        {
            _ = (await client.TxnAsync(Puts($"data/small/{i}/", 128, 100))).Answer;
            _ = (await client.TxnAsync(Puts($"data/page/{i}/", 4, 48 << 10))).Answer;
            _ = (await client.PutAsync(Put($"data/huge/{i}", 1 << 20))).Answer;
            _ = (await client.PutAsync(Put("load/event", 1 << 20))).Answer;
        }
    }

    /// <summary>Writes large events, so that watchers have something to receive and replay in every phase.</summary>
    public static async Task WriteEventsAsync(GoClient client, CancellationToken stop)
    {
        PutRequest put = Put("load/event", EventBytes);
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(200));
        while (await timer.WaitForNextTickAsync(stop))
            await client.CallAsync<PutResponse>("KV/Put", put).WaitAsync(stop);
    }

    /// <summary>Keeps compacting up to the revision that <paramref name="seen"/> returned a while earlier.</summary>
    public async Task CompactAsync(GoClient client, Func<long> seen, CancellationToken stop)
    {
        GrpcStatus status = GrpcStatus.OK;
        while (true)
        {
            var request = new CompactionRequest { Revision = Math.Max(1, seen()) };
            await SimulatedDelay.PassAsync(TimeSpan.FromSeconds(status == GrpcStatus.OK ? 5 : 1), stop);
            OldestRevision = request.Revision;
            status = (await client.CallAsync<CompactionResponse>("KV/Compact", request).WaitAsync(stop)).Status;
        }
    }
}
