using System.Net;
using System.Net.Sockets;
using EtcdNet.Benchmarks.Wide.Programs;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Health;
using EtcdNet.Testing.Processes;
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
            // With the check, a voter can be removed only after five seconds.
            Stage growing = small with
            {
                Prefix = "admin-member",
                Flags = static _ => ["--strict-reconfig-check=false"],
            };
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
                growing.Row("promote", PromoteAsync),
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

    /// <summary>Measures only the promotion of running learners, on both members. Each is removed afterwards.</summary>
    private static async Task<Cost> PromoteAsync(Bench bench)
    {
        using var leader = new Caller(bench);
        ServerProcess? learner = null;
        Bench both = bench with { CpuSeconds = () => bench.CpuSeconds() + ProcessMeter.CpuSeconds(learner!.Id) };
        var meter = new CostMeter(both.CpuSeconds);
        for (int left = bench.Side.Scaled(10); left > 0; left--)
        {
            var place = ServerPlace.OnLoopback($"learner{left}");
            var added = await leader.CallAsync<MemberAddResponse>(
                "Cluster/MemberAdd", new MemberAddRequest { PeerURLs = { place.PeerUrl }, IsLearner = true });
            (ulong id, Member voter) = (added.Member.ID, added.Members.Single(static member => !member.IsLearner));
            await using ServerProcess joining = learner = ServerProcess.Create(
                bench.Side.Target,
                place with { InitialCluster = $"{voter.Name}={voter.PeerURLs[0]},{place.InitialCluster}" },
                null, "--initial-cluster-state=existing");
            // A member is ready when it has applied an entry of its own, so it has caught up.
            await joining.StartAsync();
            await both.UntilQuietAsync();
            MemberListResponse list = await meter.AddAsync(async () =>
            {
                await leader.CallAsync("Cluster/MemberPromote", new MemberPromoteRequest { ID = id });
                // This read needs the new voter.
                return await leader.CallAsync<MemberListResponse>(
                    "Cluster/MemberList", new MemberListRequest { Linearizable = true });
            });
            if (list.Members is not [{ IsLearner: false }, { IsLearner: false }])
                throw new InvalidOperationException($"the members after a promotion are {list.Members}");
            await leader.CallAsync("Cluster/MemberRemove", new MemberRemoveRequest { ID = id });
        }

        return meter.Cost;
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
