using System.Net;
using System.Net.Sockets;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Health;
using static EtcdNet.Benchmarks.Wide.Servers.KeySet;
using static EtcdNet.Protocol.Etcdserverpb.AlarmRequest.Types;

namespace EtcdNet.Benchmarks.Wide.Servers;

/// <summary>The rows for the Cluster, Maintenance and Health services.</summary>
internal static class AdminRows
{
    /// <summary>Asks for the member's status.</summary>
    public static Rpc Status { get; } = new("Maintenance/Status", new StatusRequest());

    /// <summary>Hashes the keys.</summary>
    public static Rpc HashKv { get; } = new Rpc("Maintenance/HashKV", new HashKVRequest()).Large(Rpc.One);

    public static IEnumerable<WideRow> All
    {
        get
        {
            Stage small = new Stage("Maintenance", "admin").With(Services);
            Stage large = small.With(Pods);
            return
            [
                small.Row("status", Status),
                small.Row("status-one-client", Status with { Clients = Rpc.One }),
                small.Row("member-list", MemberList(false)),
                small.Row("member-list-linearizable", MemberList(true)),
                small.Row("health", new Rpc("grpc.health.v1.Health/Check", new HealthCheckRequest())),
                .. WholeStore(small, Services),
                .. WholeStore(large, Pods),
                // Each key has a compacted version. Only the first call has work to do.
                large.With(Pods).After(CompactAsync).Row("defragment-20k", Rpc.One, DefragmentAsync, count: 2),
                small.Row("alarm-list", new Rpc("Maintenance/Alarm", new AlarmRequest())),
                small.Row("alarm-raise-clear", Rpc.One, AlarmAsync),
                small.Row("downgrade-validate", new Rpc("Maintenance/Downgrade", static (b, _) =>
                    new DowngradeRequest { Version = $"3.{b.Side.Target.Version.Minor - 1}.0" })),
                small.Row("member-add-update-remove", ChangeMembersAsync),
            ];
        }
    }

    /// <summary>Lists the members.</summary>
    public static Rpc MemberList(bool linearizable) =>
        new("Cluster/MemberList", new MemberListRequest { Linearizable = linearizable });

    private static IEnumerable<WideRow> WholeStore(Stage stage, KeySet keys) =>
    [
        stage.Row($"hash-{keys.Size}", new Rpc("Maintenance/Hash", new HashRequest()).Large(Rpc.One)),
        stage.Row($"hash-kv-{keys.Size}", HashKv),
        stage.Row($"snapshot-{keys.Size}", new Rpc("Maintenance/Snapshot", new SnapshotRequest()).Large(Rpc.One)),
        stage.Row($"defragment-clean-{keys.Size}", Rpc.One, DefragmentAsync),
    ];

    private static Task DefragmentAsync(Turn turn) =>
        turn.Caller.CallAsync("Maintenance/Defragment", new DefragmentRequest());

    private static Task CompactAsync(Bench bench) =>
        bench.SendAsync("KV/Compact", 1, _ => new CompactionRequest { Revision = bench.Mark, Physical = true });

    private static async Task AlarmAsync(Turn turn)
    {
        foreach (AlarmAction action in (AlarmAction[])[AlarmAction.Activate, AlarmAction.Deactivate])
        {
            await turn.Caller.CallAsync(
                "Maintenance/Alarm", new AlarmRequest { Action = action, Alarm = AlarmType.Nospace });
        }
    }

    /// <summary>Adds, updates and removes learners, whose peer ports this process holds without listening.</summary>
    private static async Task<Cost> ChangeMembersAsync(Bench bench)
    {
        var ports = new List<Socket>();
        try
        {
            return await Script.MeasureAsync(bench, Rpc.One, ChangeAsync, count: 100);
        }
        finally
        {
            ports.ForEach(static port => port.Dispose());
        }

        async Task ChangeAsync(Turn turn)
        {
            ulong id = (await turn.Caller.CallAsync<MemberAddResponse>(
                "Cluster/MemberAdd", new MemberAddRequest { PeerURLs = { NewUrl() }, IsLearner = true })).Member.ID;
            await turn.Caller.CallAsync(
                "Cluster/MemberUpdate", new MemberUpdateRequest { ID = id, PeerURLs = { NewUrl() } });
            await turn.Caller.CallAsync("Cluster/MemberRemove", new MemberRemoveRequest { ID = id });
        }

        string NewUrl()
        {
            ports.Add(new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp));
            ports[^1].Bind(new IPEndPoint(IPAddress.Loopback, 0));
            return $"http://{ports[^1].LocalEndPoint}";
        }
    }
}
