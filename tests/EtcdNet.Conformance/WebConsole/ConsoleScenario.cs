using System.Text;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Authpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.WebConsole;

/// <summary>
/// Three members with backups, users and sample keys. The user "app" may write /app/ and read /shared/. Keys and values
/// are given as strings with one character per byte.
/// </summary>
internal sealed class ConsoleScenario : IAsyncDisposable
{
    public const string Password = "correct horse";
    public const string Markup = "<img src=x onerror=alert(1)>";
    public const long LeaseId = 0x1ea5e;

    /// <summary>The index of the member whose tokens expire after one second.</summary>
    public const int ShortTokenMember = 2;

    public static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);

    private readonly TempDirectory _directory = new();
    private readonly Dictionary<string, string> _headers = [];
    private ProcessCluster? _servers;

    public ProcessCluster Servers => _servers ?? throw new InvalidOperationException("the cluster has not started");

    /// <summary>The headers that authenticate a call as root, if authentication is enabled.</summary>
    public IReadOnlyDictionary<string, string> Headers => _headers;

    public static ByteString Bytes(string text) => ByteString.CopyFrom(text, Encoding.Latin1);

    public string BackupDirectory(string member) => _directory.At(member);

    public async Task StartAsync(bool hasAuth)
    {
        await File.WriteAllTextAsync(_directory.At("secret"), new string('s', 64));
        _servers = await ProcessCluster.StartAsync(new()
        {
            Target = ServerTarget.EtcdNet,
            Flags =
            [
                "--bcrypt-cost=4", "--backup-interval=1h",
                // An unplanned election would fail a sign-in or a save, or make a retried call apply twice.
                "--election-timeout=5000",
                // Every read and write of a key counts as slow.
                "--warning-apply-duration=1us",
            ],
            Configure = member => member.Flags.AddRange(
            [
                $"--auth-token=jwt,sign-method=HS256,priv-key={_directory.At("secret")},"
                    + $"ttl={(member.Number == ShortTokenMember ? "1s" : "1h")}",
                $"--backup-dir={BackupDirectory(member.Place.Name)}",
            ]),
        });
        await AddKeysAsync();
        await AddUsersAsync();
        if (!hasAuth)
            return;
        await CallAsync<AuthEnableResponse>("Auth/AuthEnable", new AuthEnableRequest());
        Servers.RootPassword = Password;
        _headers["token"] = await AuthenticateAsync("root", Servers[0]);
    }

    public async Task<string> AuthenticateAsync(string user, ServerProcess member) =>
        (await CallAsync<AuthenticateResponse>(
            "Auth/Authenticate", new AuthenticateRequest { Name = user, Password = Password }, member)).Token;

    public async Task<long> PutAsync(string key, string value, long lease = 0) =>
        (await CallAsync<PutResponse>(
            "KV/Put", new PutRequest { Key = Bytes(key), Value = Bytes(value), Lease = lease })).Header.Revision;

    /// <summary>Puts many keys with empty values.</summary>
    public async Task PutAllAsync(IEnumerable<string> keys, long lease = 0)
    {
        foreach (string[] chunk in keys.Chunk(125))
        {
            IEnumerable<RequestOp> puts =
                chunk.Select(key => new RequestOp { RequestPut = new PutRequest { Key = Bytes(key), Lease = lease } });
            await CallAsync<TxnResponse>("KV/Txn", new TxnRequest { Success = { puts } });
        }
    }

    /// <summary>Reads the keys whose names start with a folder and a slash.</summary>
    public async Task<KeyValue[]> ListAsync(string folder) =>
    [
        .. (await CallAsync<RangeResponse>(
            "KV/Range", new RangeRequest { Key = Bytes($"{folder}/"), RangeEnd = Bytes($"{folder}0") })).Kvs,
    ];

    public Task DeleteAsync(string key) =>
        CallAsync<DeleteRangeResponse>("KV/DeleteRange", new DeleteRangeRequest { Key = Bytes(key) });

    public async Task<KeyValue?> GetAsync(string key) =>
        (await CallAsync<RangeResponse>("KV/Range", new RangeRequest { Key = Bytes(key) })).Kvs.SingleOrDefault();

    public async Task AssertValueAsync(string key, string? expected) =>
        Assert.Equal(expected, (await GetAsync(key))?.Value.ToString(Encoding.Latin1));

    /// <summary>Restarts the members that are not running.</summary>
    public Task RestoreAsync() =>
        Task.WhenAll(Servers.Where(static member => !member.IsRunning).Select(static member => member.StartAsync()));

    /// <summary>Calls a method as root, and retries during an election.</summary>
    public async Task<T> CallAsync<T>(string method, IMessage request, ServerProcess? member = null)
        where T : class, IMessage<T>, new()
    {
        using var client = new GrpcTestClient((member ?? Servers.First(static each => each.IsRunning)).ClientUrl);
        GrpcReply<T>? reply = null;
        await Deadline.UntilAsync(async () =>
        {
            reply = await client.CallRawAsync<T>($"/etcdserverpb.{method}", GrpcFrames.Encode(request), _headers);
            return reply.Status != GrpcStatus.Unavailable;
        }, Limit, method);
        return reply!.Answer;
    }

    public async ValueTask DisposeAsync()
    {
        if (_servers is not null)
            await _servers.DisposeAsync();
        _directory.Dispose();
    }

    private async Task AddKeysAsync()
    {
        await CallAsync<LeaseGrantResponse>("Lease/LeaseGrant", new LeaseGrantRequest { ID = LeaseId, TTL = 3600 });
        await PutAsync("/app/config", """{"id":12345678901234567890,"replicas":2,"debug":false}""");
        await PutAsync("/app/config", """{"id":12345678901234567890,"replicas":3,"debug":false}""");
        await PutAsync("/app/leader", "worker-1", LeaseId);
        await PutAsync($"/app/{Markup}", "<script>alert(2)</script>", LeaseId);
        await PutAsync("/shared/motd", "hello");
        await PutAsync("/vault/password", "hunter2");
    }

    private async Task AddUsersAsync()
    {
        foreach (string name in (string[])["root", "app", Markup])
        {
            await CallAsync<AuthUserAddResponse>(
                "Auth/UserAdd", new AuthUserAddRequest { Name = name, Password = Password });
            await CallAsync<AuthRoleAddResponse>("Auth/RoleAdd", new AuthRoleAddRequest { Name = name });
            await CallAsync<AuthUserGrantRoleResponse>(
                "Auth/UserGrantRole", new AuthUserGrantRoleRequest { User = name, Role = name });
        }
        await GrantAsync("/app", Permission.Types.Type.Readwrite);
        await GrantAsync("/shared", Permission.Types.Type.Read);

        Task GrantAsync(string folder, Permission.Types.Type type) => CallAsync<AuthRoleGrantPermissionResponse>(
            "Auth/RoleGrantPermission",
            new AuthRoleGrantPermissionRequest
            {
                Name = "app",
                Perm = new Permission { PermType = type, Key = Bytes($"{folder}/"), RangeEnd = Bytes($"{folder}0") },
            });
    }
}
