using System.Collections.Concurrent;
using EtcdNet.Cluster.Tests.Histories;
using EtcdNet.Protocol.Authpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Google.Protobuf;
using static EtcdNet.Cluster.Tests.Overload.LoadData;

namespace EtcdNet.Cluster.Tests.Overload;

/// <summary>
/// Sends all kinds of calls as an ordinary user to native members that collect garbage as often as the runtime allows.
/// Each collection suspends the other threads wherever they are, which finds code that the runtime cannot suspend
/// safely. That needs both cores, so that one thread runs while another starts a collection.
/// </summary>
[RunsAlone]
public sealed class CollectionStressTests(ITestOutputHelper output)
{
    private const string User = "app";
    private const int Roles = 255;
    private const int KeysPerTxn = 125;
    private const int Callers = 6;

    private static readonly Dictionary<string, string> s_smallestBudget = new()
    {
        ["DOTNET_GCgen0size"] = "10000",
        ["DOTNET_GCgen0MaxBudget"] = "10000",
    };

    /// <summary>Calls that check many permissions, and a read whose long key causes collections.</summary>
    private static readonly LoadRequest[] s_busy =
    [
        Busy("KV/Txn", new TxnRequest
        {
            Success = { Enumerable.Repeat(new RequestOp { RequestRange = Read("load/none") }, KeysPerTxn) },
        }),
        Busy("Lease/LeaseKeepAlive", new LeaseKeepAliveRequest { ID = RivalLease }) with { StreamBytes = 1 },
        Busy("KV/Range", Read(new string('k', 80_000))),
    ];

    [Fact]
    public async Task Members_survive_every_call_of_an_ordinary_user_under_frequent_collections()
    {
        ServerTarget.RequireNative();
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new()
        {
            HasTls = true, HasAuthentication = true, HeapMebibytes = 384,
            Flags = ["--enable-v2", ProcessCluster.LongElectionTimeout],
            Configure = static member => member.Place = member.Place with
            {
                Environment = member.Place.Environment.Concat(s_smallestBudget).ToDictionary(),
            },
        });
        var data = new LoadData();
        await data.CreateAsync(cluster.RootEndpoints);
        string token = await CreateUserAsync(cluster.Members[0]);
        // Large messages would leave little time for the other calls.
        LoadRequest[] all = [.. LoadCatalog.All(data).Where(static request => !request.Kind.StartsWith("large"))];
        var random = new Random(seed);
        random.Shuffle(all);
        using var stop = new CancellationTokenSource();
        var succeeded = new ConcurrentDictionary<string, int>();

        // One member gets these calls, so that several of its threads are busy at each collection.
        int busy = (await cluster.LeaderAsync()).Number;
        Task background = Task.WhenAll(Enumerable.Range(0, 2 * Callers).Select(number =>
            CallAsync(busy, Enumerable.Repeat(s_busy[number % s_busy.Length], int.MaxValue), stop.Token)));
        try
        {
            // With fast tail calls, a member crashed about once in 600 collections.
            int collections = Soak.Size("ETCDNET_COLLECTIONS", 3000, soak: 30_000);
            for (int round = 0; await CountCollectionsAsync(cluster[busy]) < collections; round++)
            {
                Assert.True(round <= collections / 50, "the member collects garbage too rarely");
                await Task.WhenAll(all.Chunk((all.Length / Callers) + 1)
                    .Select((part, number) => CallAsync(number + round, part, stop.Token)));
            }
        }
        finally
        {
            await stop.CancelAsync();
            await background;
        }

        output.WriteLine(string.Join(", ", succeeded));
        Assert.Superset(
            new HashSet<string> { "small", "watch", "lease", "lock", "gateway", "websocket", "console", "busy" },
            succeeded.Keys.ToHashSet());

        async Task<int> CountCollectionsAsync(ServerProcess member) => int.Parse(
            (await member.MetricsAsync(cluster.Security.Root))
            .Split("etcdnet_gc_collections{generation=\"0\"} ")[1].Split('\n')[0]);

        async Task CallAsync(int number, IEnumerable<LoadRequest> requests, CancellationToken cancellation)
        {
            using var connection =
                new LoadConnection(cluster[number % cluster.Count].ClientUrl, cluster.Security.Nameless);
            foreach (LoadRequest request in requests.TakeWhile(_ => !cancellation.IsCancellationRequested))
            {
                // The user may be denied, and a stream may have nothing to report.
                var call = new LoadCall(request, connection, Pace.Probe, token);
                if (await call.RunAsync(TimeSpan.FromSeconds(2), cancellation) == Outcome.Succeeded)
                    succeeded.AddOrUpdate(request.Kind, 1, static (_, count) => count + 1);
                foreach (ClusterMember member in cluster.Members.Where(static member => !member.IsRunning))
                    Assert.Fail($"{member} has ended:\n{CrashReportOf(member)}");
            }
        }
    }

    /// <summary>Returns the output of the runtime, which unlike the member's log is not JSON.</summary>
    private static string CrashReportOf(ClusterMember member) =>
        string.Join('\n', member.Log.Split('\n').Where(static line => !line.StartsWith('{')).Take(10));

    private static RangeRequest Read(string key) => new() { Key = Text(key), Serializable = true };

    private static LoadRequest Busy(string method, IMessage message)
    {
        byte[] body = GrpcFrames.Encode(message);
        return new("busy", HttpMethod.Post, RpcSamples.PathOf(method), () => body) { Wire = Wire.Grpc };
    }

    /// <summary>Creates a user who may use all keys of the load, and a lease with many keys. Returns a token.</summary>
    private static async Task<string> CreateUserAsync(ClusterMember member)
    {
        for (int batch = 0; batch < 160; batch++)
        {
            TxnRequest puts = Puts($"load/leased/{batch}/", KeysPerTxn, bytes: 1);
            foreach (RequestOp put in puts.Success)
                put.RequestPut.Lease = RivalLease;
            await member.CallAsync<TxnResponse>("KV/Txn", puts);
        }

        await member.CallAsync<AuthUserAddResponse>(
            "Auth/UserAdd", new AuthUserAddRequest { Name = User, Password = User });
        // Each check searches the names of the roles.
        string[] roles = [.. Enumerable.Range(0, Roles).Select(static number => $"{number:x2}")];
        foreach (string role in roles)
        {
            await member.CallAsync<AuthRoleAddResponse>("Auth/RoleAdd", new AuthRoleAddRequest { Name = role });
            await member.CallAsync<AuthUserGrantRoleResponse>(
                "Auth/UserGrantRole", new AuthUserGrantRoleRequest { User = User, Role = role });
        }

        var permission = new Permission
        {
            PermType = Permission.Types.Type.Readwrite, Key = Text("a"), RangeEnd = Text("z"),
        };
        await member.CallAsync<AuthRoleGrantPermissionResponse>(
            "Auth/RoleGrantPermission", new AuthRoleGrantPermissionRequest { Name = roles[0], Perm = permission });
        var login = new AuthenticateRequest { Name = User, Password = User };
        return (await member.CallAsync<AuthenticateResponse>("Auth/Authenticate", login)).Token;
    }
}
