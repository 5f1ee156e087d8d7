using System.Collections.Concurrent;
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
    private const int Roles = 100;
    private const int KeysPerTxn = 125;
    private const int Callers = 6;

    private static readonly Dictionary<string, string> s_smallestBudget = new()
    {
        ["DOTNET_GCgen0size"] = "10000",
        ["DOTNET_GCgen0MaxBudget"] = "10000",
    };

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

        Task background = Task.WhenAll(Enumerable.Range(0, Callers).Select(number =>
            CallAsync(number, ManyChecks(), stop.Token)));
        try
        {
            for (int round = Soak.Size("ETCDNET_COLLECTION_ROUNDS", 2, soak: 60); round > 0; round--)
            {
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
            new HashSet<string> { "small", "watch", "lease", "lock", "gateway", "websocket", "console", "checks" },
            succeeded.Keys.ToHashSet());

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
                    Assert.Fail($"{member} has ended: {string.Join('\n', member.Log.Split('\n').TakeLast(20))}");
            }
        }
    }

    /// <summary>Returns an endless sequence of calls that each check thousands of permissions.</summary>
    private static IEnumerable<LoadRequest> ManyChecks()
    {
        var read = new RequestOp { RequestRange = new() { Key = Text("load/none"), Serializable = true } };
        LoadRequest[] requests =
        [
            Call("KV/Txn", new TxnRequest { Success = { Enumerable.Repeat(read, KeysPerTxn) } }),
            Call("Lease/LeaseTimeToLive", new LeaseTimeToLiveRequest { ID = RivalLease, Keys = true }),
            Call("Lease/LeaseKeepAlive", new LeaseKeepAliveRequest { ID = RivalLease }) with { StreamBytes = 1 },
        ];
        return Enumerable.InfiniteSequence(0, 1).Select(turn => requests[turn % requests.Length]);

        static LoadRequest Call(string method, IMessage message) =>
            new("checks", HttpMethod.Post, RpcSamples.PathOf(method), () => GrpcFrames.Encode(message))
            {
                Wire = Wire.Grpc,
            };
    }

    /// <summary>Creates a user who may use all keys of the load, and a lease with many keys. Returns a token.</summary>
    private static async Task<string> CreateUserAsync(ClusterMember member)
    {
        for (int batch = 0; batch < 40; batch++)
        {
            TxnRequest puts = Puts($"load/leased/{batch}/", KeysPerTxn, bytes: 1);
            foreach (RequestOp put in puts.Success)
                put.RequestPut.Lease = RivalLease;
            await member.CallAsync<TxnResponse>("KV/Txn", puts);
        }

        await member.CallAsync<AuthUserAddResponse>(
            "Auth/UserAdd", new AuthUserAddRequest { Name = User, Password = User });
        // Only the last role has a permission, so each check searches all of them.
        string[] roles = [.. Enumerable.Range(0, Roles).Select(static number => $"{number:d3}")];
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
            "Auth/RoleGrantPermission", new AuthRoleGrantPermissionRequest { Name = roles[^1], Perm = permission });
        var login = new AuthenticateRequest { Name = User, Password = User };
        return (await member.CallAsync<AuthenticateResponse>("Auth/Authenticate", login)).Token;
    }
}
