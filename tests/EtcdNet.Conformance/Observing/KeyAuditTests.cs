using System.Text.Json;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.V3lockpb;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Observing;

/// <summary>Tests the guarantees of the audit of key changes on running members.</summary>
public sealed class KeyAuditTests : IDisposable
{
    private const string Value = "the-secret-value";

    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task The_merged_files_have_every_revision_and_no_secret()
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new()
        {
            HasTls = true,
            HasAuthentication = true,
            Flags = ["--etcdnet-audit-exclude=/unused/"],
            Configure = member => member.Flags.Add($"--etcdnet-audit-log={_directory.At($"{member.Number}.log")}"),
        });
        await Task.WhenAll(cluster.Members.Select(member => WriteInAllWaysAsync(member, cluster.Security)));
        ClusterMember first = cluster.Members[0];
        await Deadline.UntilAsync(
            async () => (await first.CallAsync<LeaseLeasesResponse>("Lease/LeaseLeases", new LeaseLeasesRequest()))
                .Leases.Count == 0,
            ProcessCluster.Limit);
        string token = await BeDeniedAsync(cluster);
        long last = (await first.CallAsync<PutResponse>("KV/Put", Put("last"))).Header.Revision;
        await first.CallAsync<CompactionResponse>("KV/Compact", new CompactionRequest { Revision = last });
        foreach (ClusterMember member in cluster.Members)
            await member.Server.TerminateAsync();

        string[] text = [.. Directory.GetFiles(_directory.Path).SelectMany(File.ReadAllLines)];
        foreach (string secret in (string[])[Value, Bytes(Value).ToBase64(), ClusterSecurity.Password, token])
            Assert.DoesNotContain(text, line => line.Contains(secret, StringComparison.Ordinal));
        ILookup<string, JsonElement> lines =
            text.Select(static line => JsonElement.Parse(line)).ToLookup(static line => Text(line, "outcome"));
        long[] revisions = [.. lines["ok"].Where(static line => Text(line, "change") != "Compaction")
            .Select(static line => line.GetProperty("revision").GetInt64())];
        Assert.Distinct(revisions);
        // An election on a busy machine can leave a write's outcome unknown.
        Assert.InRange(last - 1 - revisions.Length, 0, lines["unknown"].Count());
        Assert.Equal(
            ["Compaction root", "DeleteRange root", "LeaseExpiry ", "LeaseRevoke root", "Put root", "Txn root"],
            lines["ok"].Select(static line => $"{Text(line, "change")} {Text(line, "user")}").Distinct().Order());
        Assert.All(lines["ok"], static line => Assert.Equal(Text(line, "user"), Text(line, "certificate")));
        Assert.Equal(
            ["Put bob", "Compaction bob"],
            lines["denied"].Select(static line => $"{Text(line, "change")} {Text(line, "user")}").Distinct());
    }

    [Fact]
    public async Task A_blocked_output_fails_no_write_and_its_lost_lines_are_counted_and_reported()
    {
        const int Writes = 80;
        string pipe = _directory.At("pipe");
        Assert.Equal(0, (await Command.RunAsync("mkfifo", [pipe])).ExitCode);
        await using var server =
            await ServerProcess.StartAsync(ServerTarget.EtcdNet, null, "--etcdnet-audit-log", pipe);
        using var client = new EtcdClient(server.ClientUrl);
        using var http = new HttpClient { BaseAddress = server.ClientUrl };
        var request = new TxnRequest
        {
            Success = { Enumerable.Range(0, 100).Select(static i => new RequestOp { RequestPut = Put($"{i,1000}") }) },
        };
        for (int i = 0; i < Writes; i++)
            Assert.True((await client.TxnAsync(request)).Answer.Succeeded);
        string metrics = await http.GetStringAsync("/metrics");

        using var reader = new StreamReader(new FileStream(pipe, FileMode.Open, FileAccess.Read, FileShare.ReadWrite));
        int kept = 0;
        JsonElement dropped;
        while (!JsonElement.Parse((await reader.ReadLineAsync().WaitAsync(ProcessCluster.Limit))!)
            .TryGetProperty("dropped-lines", out dropped))
            kept++;
        Assert.InRange(kept, 1, 42);
        Assert.Equal(Writes - kept, dropped.GetInt32());
        Assert.Contains($"\netcdnet_audit_log_dropped_lines_total {Writes - kept}\n", metrics);
        Assert.Contains("\netcdnet_audit_log_enabled 1\n", metrics, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Without_a_flag_only_deletions_of_several_keys_are_logged()
    {
        await using var server = await ServerProcess.StartAsync(ServerTarget.EtcdNet);
        using var client = new EtcdClient(server.ClientUrl);
        long lease = (await client.LeaseGrantAsync(new() { TTL = 600 })).Answer.ID;
        foreach (string key in "a1 a2 a3 b c d e1 e2".Split(' '))
            _ = (await client.PutAsync(Put(key, key[0] == 'e' ? lease : 0))).Answer;
        _ = (await client.DeleteAsync(Delete("a", "b"))).Answer;
        _ = (await client.DeleteAsync(Delete("b", "c"))).Answer;
        RequestOp[] both = [new() { RequestDeleteRange = Delete("c") }, new() { RequestDeleteRange = Delete("d") }];
        _ = (await client.TxnAsync(new() { Success = { both } })).Answer;
        _ = (await client.LeaseRevokeAsync(new() { ID = lease })).Answer;
        await server.TerminateAsync();

        JsonElement[] lines = [.. server.Log.Split('\n').Where(static line => line.Contains("\"msg\":\"audit\""))
            .Select(static line => JsonElement.Parse(line))];
        Assert.Equal(
            ["DeleteRange 10 3 a", "Txn 12 2 c", "LeaseRevoke 13 2 e1"],
            lines.Select(static line => $"{Text(line, "change")} {Text(line, "revision")} {Text(line, "deleted")} "
                + Text(line.GetProperty("changes")[0], "key")));
        Assert.All(lines, static line => Assert.StartsWith("127.0.0.1:", Text(line, "remote")));
    }

    private static async Task WriteInAllWaysAsync(ClusterMember member, ClusterSecurity security)
    {
        string own = $"{member.Number}/";
        foreach (long seconds in (long[])[600, 8])
        {
            long lease = (await member.CallAsync<LeaseGrantResponse>(
                "Lease/LeaseGrant", new LeaseGrantRequest { TTL = seconds })).ID;
            // On a busy machine, the short lease may expire first.
            await member.TryCallAsync<PutResponse>("KV/Put", Put(own + "leased", lease));
            if (seconds < 600)
                continue;
            using var client = new GrpcTestClient(member.Server.ClientUrl, security.Root);
            await client.CallAsync<LockResponse>(
                "/v3lockpb.Lock/Lock", new LockRequest { Name = Bytes(own + "lock"), Lease = lease });
            var revoke = new LeaseRevokeRequest { ID = lease };
            await Deadline.UntilAsync(
                async () => (await member.TryCallAsync<LeaseRevokeResponse>("Lease/LeaseRevoke", revoke)).Status
                    is GrpcStatus.OK or GrpcStatus.NotFound,
                ProcessCluster.Limit);
        }
        await member.CallAsync<TxnResponse>("KV/Txn", new TxnRequest
        {
            Compare =
            {
                new Compare { Key = Bytes(own), Target = Compare.Types.CompareTarget.Value, Value = Bytes(Value) },
            },
            Failure = { "12".Select(name => new RequestOp { RequestPut = Put($"{own}k{name}") }) },
        });
        await member.CallAsync<DeleteRangeResponse>("KV/DeleteRange", Delete(own + "k", own + "l"));
    }

    private static async Task<string> BeDeniedAsync(ProcessCluster cluster)
    {
        ClusterMember member = cluster.Members[0];
        await member.CallAsync<AuthUserAddResponse>(
            "Auth/UserAdd", new AuthUserAddRequest { Name = "bob", Password = ClusterSecurity.Password });
        string token = (await member.CallAsync<AuthenticateResponse>(
            "Auth/Authenticate", new AuthenticateRequest { Name = "bob", Password = ClusterSecurity.Password })).Token;
        using var client = new GrpcTestClient(member.Server.ClientUrl, cluster.Security.Nameless);
        foreach ((string method, IMessage request) in
            new (string, IMessage)[] { ("KV/Put", Put("denied")), ("KV/Compact", new CompactionRequest()) })
        {
            await Deadline.UntilAsync(
                async () => (await GoClient.AttemptAsync<PutResponse>(
                    client, method, request, ProcessCluster.Limit, token)).Status == GrpcStatus.PermissionDenied,
                ProcessCluster.Limit);
        }
        return token.Split('.')[0];
    }

    private static string Text(JsonElement line, string name) => line.GetProperty(name).ToString();

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    private static PutRequest Put(string key, long lease = 0) =>
        new() { Key = Bytes(key), Value = Bytes(Value), Lease = lease };

    private static DeleteRangeRequest Delete(string key, string end = "") =>
        new() { Key = Bytes(key), RangeEnd = Bytes(end) };
}
