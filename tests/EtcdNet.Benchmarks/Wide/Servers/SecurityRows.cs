using EtcdNet.Protocol.Authpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Certificates;
using Google.Protobuf;
using static EtcdNet.Benchmarks.Wide.Servers.KeySet;

namespace EtcdNet.Benchmarks.Wide.Servers;

/// <summary>The rows for TLS, for calls as a user, and for the Auth service.</summary>
internal static class SecurityRows
{
    private const string Kind = "TLS and authentication";
    private const int Permissions = 1000;

    private static readonly Rpc _login = new Rpc(
        "Auth/Authenticate", new AuthenticateRequest { Name = "app", Password = ClusterSecurity.Password })
    {
        Length = 2,
    }.Large();

    public static IEnumerable<WideRow> All => [.. Tls(), .. Users(), .. Administration()];

    private static IEnumerable<WideRow> Tls()
    {
        Stage stage = new Stage(Kind, "tls") { UsesTls = true }.With(Services, Pods, Secrets);
        return
        [
            stage.Row("get", Kv.Get(Pods)),
            stage.Row("get-one-client", Kv.Get(Pods) with { Clients = Rpc.One }),
            stage.Row("get-60kb", Kv.Get(Secrets).Large()),
            stage.Row("list-20k", Kv.List(Pods)),
            stage.Row("connect", Rpc.Few, static async turn =>
            {
                using var caller = new Caller(turn.Bench);
                await caller.CallAsync("KV/Range", new RangeRequest { Key = turn.Bench.AnyKey(Services, turn.Number) });
            }),
            stage.Row("put", Kv.Put(Pods)),
            stage.Row("put-60kb", Kv.Put(Secrets).Large()),
        ];
    }

    private static IEnumerable<WideRow> Users()
    {
        Stage certificate = WithUsers(new Stage(Kind, "cert") { UsesTls = true });
        Stage token = WithUsers(new Stage(Kind, "token"));
        Stage wide = token.After(AddWideUserAsync).As("wide");
        Stage jwt = WithUsers(new Stage(Kind, "jwt")
        {
            Flags = static keys => ["--auth-token", $"jwt,priv-key={keys.Issue("jwt").Key},sign-method=ES256"],
        });
        return
        [
            .. AsApp(certificate),
            certificate.Row("auth-disable-enable", Rpc.One, static turn => InTurnAsync(
                turn, ("AuthDisable", new AuthDisableRequest()), ("AuthEnable", new AuthEnableRequest()))),
            .. AsApp(token),
            wide.Row("get-1000-permissions", Kv.Get(Services)),
            wide.Row("put-1000-permissions", Kv.Put(Services)),
            .. AsApp(jwt),
        ];

        static IEnumerable<WideRow> AsApp(Stage stage) =>
        [
            stage.As("app").Row("get", Kv.Get(Services)),
            stage.As("app").Row("put", Kv.Put(Services)),
            stage.As("app").Row("txn-gets-128", Kv.Gets(Kv.TxnOpsMax).Large()),
        ];
    }

    private static IEnumerable<WideRow> Administration()
    {
        Stage small = WithUsers(new Stage("Users and roles", "auth"));
        Stage large = small.After(static b => Task.WhenAll(
            b.SendAsync("Auth/UserAdd", 200, static n => NewUser($"user-{n}")),
            b.SendAsync("Auth/RoleAdd", 200, static n => new AuthRoleAddRequest { Name = $"role-{n}" })))
            .After(AddWideUserAsync);
        return
        [
            small.Row("login", bench => _login.MeasureAsync(bench with { Token = null })) with { IsBcrypt = true },
            small.Row("change-password", _login with
            {
                Method = "Auth/UserChangePassword",
                Request = static (_, n) => new AuthUserChangePasswordRequest { Name = "spare", Password = $"word-{n}" },
            }) with { IsBcrypt = true },
            small.Row("status", new Rpc("Auth/AuthStatus", new AuthStatusRequest())),
            small.Row("user-get", new Rpc("Auth/UserGet", new AuthUserGetRequest { Name = "app" })),
            .. Changes(small, "app", "small"),
            .. Changes(large, "wide", "large"),
        ];
    }

    private static IEnumerable<WideRow> Changes(Stage stage, string role, string size) =>
    [
        stage.Row($"user-list-{size}", new Rpc("Auth/UserList", new AuthUserListRequest())),
        stage.Row($"role-list-{size}", new Rpc("Auth/RoleList", new AuthRoleListRequest())),
        stage.Row($"role-get-{size}", new Rpc("Auth/RoleGet", new AuthRoleGetRequest { Role = role })),
        stage.Row($"user-add-delete-{size}", Rpc.One, static turn => InTurnAsync(
            turn, ("UserAdd", NewUser("new")), ("UserDelete", new AuthUserDeleteRequest { Name = "new" }))),
        stage.Row($"role-add-delete-{size}", Rpc.One, static turn => InTurnAsync(
            turn,
            ("RoleAdd", new AuthRoleAddRequest { Name = "new" }),
            ("RoleDelete", new AuthRoleDeleteRequest { Role = "new" }))),
        stage.Row($"role-grant-revoke-{size}", Rpc.One, turn => InTurnAsync(
            turn,
            ("UserGrantRole", new AuthUserGrantRoleRequest { User = "spare", Role = role }),
            ("UserRevokeRole", new AuthUserRevokeRoleRequest { Name = "spare", Role = role }))),
        stage.Row($"permission-grant-revoke-{size}", Rpc.One, turn => InTurnAsync(
            turn,
            ("RoleGrantPermission", Grant(role, Secrets.Prefix, Secrets.End)),
            ("RoleRevokePermission",
                new AuthRoleRevokePermissionRequest { Role = role, Key = Secrets.Prefix, RangeEnd = Secrets.End }))),
    ];

    /// <summary>Adds keys and the users app and spare, enables authentication and calls as root.</summary>
    private static Stage WithUsers(Stage stage) => stage.With(Services, Pods).After(static async b =>
    {
        await AddUserAsync(b, "app", [.. Both.Select(static keys => Grant("app", keys.Prefix, keys.End))]);
        await AddUserAsync(b, "spare", []);
        await ClusterSecurity.EnableAuthenticationAsync(b.Url, b.Tls);
    }).As("root");

    private static Task AddWideUserAsync(Bench bench) => AddUserAsync(bench, "wide",
    [
        Grant("wide", Services.Prefix, Services.End),
        .. Enumerable.Range(1, Permissions - 1).Select(n => Grant("wide", bench.Key("pods", n), ByteString.Empty)),
    ]);

    /// <summary>Adds a user with a role of the same name.</summary>
    private static async Task AddUserAsync(Bench bench, string name, AuthRoleGrantPermissionRequest[] grants)
    {
        using var caller = new Caller(bench);
        await caller.CallAsync("Auth/RoleAdd", new AuthRoleAddRequest { Name = name });
        await bench.SendAsync("Auth/RoleGrantPermission", grants.Length, n => grants[n]);
        await InTurnAsync(
            new Turn(bench, caller, 0, 0),
            ("UserAdd", new AuthUserAddRequest { Name = name, Password = ClusterSecurity.Password }),
            ("UserGrantRole", new AuthUserGrantRoleRequest { User = name, Role = name }));
    }

    private static AuthUserAddRequest NewUser(string name) =>
        new() { Name = name, Options = new() { NoPassword = true } };

    private static AuthRoleGrantPermissionRequest Grant(string role, ByteString key, ByteString end) => new()
    {
        Name = role, Perm = new Permission { PermType = Permission.Types.Type.Readwrite, Key = key, RangeEnd = end },
    };

    private static async Task InTurnAsync(Turn turn, params (string Method, IMessage Request)[] calls)
    {
        foreach ((string method, IMessage request) in calls)
            await turn.Caller.CallAsync($"Auth/{method}", request);
    }
}
