using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;
using Google.Protobuf.WellKnownTypes;
using Access = EtcdNet.Protocol.Authpb.Permission.Types.Type;

namespace EtcdNet.Conformance.Faults;

/// <summary>Under a real heap limit, no kind of authentication state ends a member or keeps it from starting.</summary>
public sealed class AuthMemoryTests : IAsyncLifetime
{
    private const int HeapLimitBytes = 96 << 20;
    private const int LongName = 32_000;
    private const int LongKey = 300_000;

    private readonly ServerProcess _server = ServerProcess.Create(
        ServerTarget.EtcdNet,
        ServerPlace.OnLoopback("default") with
        {
            Environment = new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = $"{HeapLimitBytes:X}" },
        },
        null, "--bcrypt-cost=4", "--unsafe-no-fsync");

    private GrpcTestClient Client { get; set; } = null!;

    private string Root { get; set; } = "";

    public async ValueTask InitializeAsync()
    {
        await _server.StartAsync();
        Client = new GrpcTestClient(_server.ClientUrl);
        await DoAsync(new AuthUserAddRequest { Name = "root", Password = "pw" });
        await DoAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        await DoAsync(new AuthRoleAddRequest { Name = "r" });
        await DoAsync(new AuthEnableRequest());
        Root = await LogInAsync("root");
    }

    public async ValueTask DisposeAsync()
    {
        Client?.Dispose();
        await _server.DisposeAsync();
    }

    [Theory]
    [InlineData("all", 16)]
    [InlineData("users", LongName)]
    [InlineData("roles", LongName)]
    [InlineData("permissions", LongKey)]
    [InlineData("grants", LongName)]
    [InlineData("hashes", LongKey)]
    public async Task Growth_is_rejected_before_memory_runs_out(string kind, int bytes)
    {
        // Enough users for the hashes that fit, and for those in flight after them.
        const int Side = 25;
        if (kind is "grants" or "hashes")
        {
            await ForEachAsync(Side, n => DoAsync(new AuthUserAddRequest { Name = $"u{n}", Password = "pw" }));
            await ForEachAsync(kind == "grants" ? Side : 0, n => DoAsync(new AuthRoleAddRequest { Name = Text(n) }));
        }
        foreach (IMessage request in Additions(0))
            await DoAsync(request);
        int next = 0, added = 0;
        GrpcReply<Empty>? rejection = null;
        await ForEachAsync(bytes < 100 ? 64 : 4, async _ =>
        {
            while (rejection is null)
            {
                foreach (IMessage request in Additions(Interlocked.Increment(ref next)))
                {
                    GrpcReply<Empty> reply = await CallAsync<Empty>(request, Root);
                    if (reply.Status == GrpcStatus.OK)
                    {
                        Interlocked.Increment(ref added);
                        continue;
                    }
                    // On a busy machine a request can time out, and the next ones may depend on it.
                    if (reply.Status != GrpcStatus.Unavailable)
                        rejection = reply;
                    break;
                }
            }
        });

        Assert.Matches("no memory for more users|database space exceeded", rejection!.Message);
        Assert.InRange(added, HeapLimitBytes / 4 / (1000 + (12 * bytes)), int.MaxValue);
        await RestartAsync();
        await DoAsync(new AuthUserChangePasswordRequest { Name = "root", Password = "pw" });
        Root = await LogInAsync("root");
        await DoAsync(Requests(kind == "all" ? "users" : kind, 0).Remove);

        string Text(int number) => $"{number}".PadRight(bytes, 'x');

        // Small items share one run, because it takes 50,000 requests.
        IMessage[] Additions(int n) => kind != "all" ? [Requests(kind, n).Add] :
        [
            Requests("users", n).Add, Requests("roles", n).Add, Permit(Text(n), Text(n)),
            new AuthUserGrantRoleRequest { User = Text(n), Role = Text(n) },
        ];

        (IMessage Add, IMessage Remove) Requests(string item, int n) => item switch
        {
            "users" => (
                new AuthUserAddRequest { Name = Text(n), Options = new() { NoPassword = true } },
                new AuthUserDeleteRequest { Name = Text(n) }),
            "roles" => (new AuthRoleAddRequest { Name = Text(n) }, new AuthRoleDeleteRequest { Role = Text(n) }),
            "permissions" => (Permit("r", Text(n)), new AuthRoleDeleteRequest { Role = "r" }),
            "grants" => (
                new AuthUserGrantRoleRequest { User = $"u{n / Side}", Role = Text(n % Side) },
                new AuthUserRevokeRoleRequest { Name = $"u{n / Side}", Role = Text(n % Side) }),
            _ => (
                new AuthUserChangePasswordRequest { Name = $"u{n}", HashedPassword = Text(n) },
                new AuthUserDeleteRequest { Name = $"u{n}" }),
        };
    }

    [Fact]
    public async Task Users_with_different_combinations_of_large_roles_share_their_permissions()
    {
        const int Roles = 8, Users = (1 << Roles) - 1;
        await ForEachAsync(Roles, role => DoAsync(new AuthRoleAddRequest { Name = $"r{role}" }));
        await ForEachAsync(Roles * 800, n => DoAsync(Permit($"r{n % Roles}", $"k{n}")));
        await ForEachAsync(Users, async user =>
        {
            await DoAsync(new AuthUserAddRequest { Name = $"u{user}", Password = "pw" });
            foreach (int role in RolesOf(user))
                await DoAsync(new AuthUserGrantRoleRequest { User = $"u{user}", Role = $"r{role}" });
        });

        await ForEachAsync(Users, async user =>
        {
            var put = new PutRequest { Key = ByteString.CopyFromUtf8($"k{RolesOf(user).Last()}") };
            Assert.Equal(GrpcStatus.OK, (await CallAsync<Empty>(put, await LogInAsync($"u{user}"))).Status);
        });
        await RestartAsync();

        static IEnumerable<int> RolesOf(int user) =>
            Enumerable.Range(0, Roles).Where(role => ((user + 1) & (1 << role)) != 0);
    }

    [Fact]
    public async Task Logins_displace_the_oldest_tokens_of_the_same_user()
    {
        string name = new('<', LongName);
        await DoAsync(new AuthUserAddRequest { Name = name, Password = "pw" });
        string first = await LogInAsync(name);
        for (int i = 0; i < 600; i++)
            await LogInAsync(name);

        var get = new AuthUserGetRequest { Name = name };
        Assert.Equal(GrpcStatus.Unauthenticated, (await CallAsync<Empty>(get, first)).Status);
        Assert.Equal(GrpcStatus.OK, (await CallAsync<Empty>(get, await LogInAsync(name))).Status);
        await DoAsync(get);
        using var http = new HttpClient();
        Assert.Matches(
            """etcdnet_limit_reached_total\{limit="tokens"\} [1-9]""",
            await http.GetStringAsync(new Uri(_server.ClientUrl, "/metrics")));
        await RestartAsync();
    }

    private static AuthRoleGrantPermissionRequest Permit(string role, string key) =>
        new() { Name = role, Perm = new() { PermType = Access.Readwrite, Key = ByteString.CopyFromUtf8(key) } };

    private static Task ForEachAsync(int count, Func<int, Task> run) => Parallel.ForAsync(
        0, count, new ParallelOptions { MaxDegreeOfParallelism = 64 }, async (number, _) => await run(number));

    private async Task RestartAsync()
    {
        Assert.True(_server.IsRunning);
        await _server.KillAsync();
        await _server.StartAsync();
        Client.Dispose();
        Client = new GrpcTestClient(_server.ClientUrl);
        Root = await LogInAsync("root");
    }

    private async Task<string> LogInAsync(string name) =>
        (await CallAsync<AuthenticateResponse>(new AuthenticateRequest { Name = name, Password = "pw" }, ""))
        .Answer.Token;

    private async Task DoAsync(IMessage request) => _ = (await CallAsync<Empty>(request, Root)).Answer;

    private async Task<GrpcReply<T>> CallAsync<T>(IMessage request, string token)
        where T : class, IMessage<T>, new()
    {
        string name = request.Descriptor.Name[..^"Request".Length];
        string method = request switch
        {
            PutRequest => "KV/Put",
            AuthenticateRequest or AuthEnableRequest => $"Auth/{name}",
            _ => $"Auth/{name["Auth".Length..]}",
        };
        GrpcReply<T> reply;
        do
        {
            reply = await Client.CallRawAsync<T>(
                $"/etcdserverpb.{method}", GrpcFrames.Encode(request),
                token.Length == 0 ? null : new Dictionary<string, string> { ["token"] = token });
        }
        while (reply.Message == "etcdserver: too many requests");
        return reply;
    }
}
