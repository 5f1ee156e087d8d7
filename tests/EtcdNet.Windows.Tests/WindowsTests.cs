using dotnet_etcd;
using EtcdNet.Testing.Processes;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;

namespace EtcdNet.Windows.Tests;

/// <summary>The win-x64 build under Wine. Clients run on Linux, except for those of the embedded cluster.</summary>
public sealed class WindowsTests(Wine wine) : IClassFixture<Wine>, IDisposable
{
    private const string Ready = "ready to serve client requests";
    private const int NestedTransactionsMax = 512;

    private readonly TempDirectory _directory = new();
    private readonly string[] _urls = [.. FreePorts.Take(2).Select(static port => $"http://127.0.0.1:{port}")];

    private string ClientUrl => _urls[0];

    private string PeerUrl => _urls[1];

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task The_daemon_serves_keys_watches_and_leases_and_keeps_acknowledged_writes_after_a_kill()
    {
        string data = $"--data-dir={At("dätä 1")}";
        int acknowledged = 0;
        await using (RunningProgram daemon = await StartDaemonAsync(data, "--max-txn-ops=1000"))
        {
            using var client = new EtcdClient(ClientUrl);
            await AssertWatchSeesLeaseExpireAsync(client);
            await PutWithLeaseAsync(client, "leased", seconds: 600);
            await AssertProcessMetricsAsync();
            await AssertDeepestTransactionFitsTheStackAsync();

            Task writer = Assert.ThrowsAsync<RpcException>(async () =>
            {
                for (; ; Interlocked.Increment(ref acknowledged))
                    await client.PutAsync($"key/{acknowledged:d6}", "value", deadline: DateTime.UtcNow.AddSeconds(20));
            });
            await Deadline.UntilAsync(
                () => Task.FromResult(Volatile.Read(ref acknowledged) >= 100), TimeSpan.FromMinutes(1));
            await daemon.KillAsync();
            await writer;
        }

        await using RunningProgram restarted = await StartDaemonAsync(data);
        using var reader = new EtcdClient(ClientUrl);
        Assert.InRange((await reader.GetRangeAsync("key/")).Count, acknowledged, acknowledged + 1);
        long lease = Assert.Single((await reader.GetAsync("leased")).Kvs).Lease;
        Assert.Equal(600, (await reader.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = lease })).GrantedTTL);

        // A second process must not get the data directory.
        await using RunningProgram second = wine.Start("etcdnet.exe", "export", data, At("export"));
        await second.ExpectAsync("is in use");
        Assert.NotEqual(0, await second.ExitCodeAsync());
    }

    [Fact]
    public async Task A_member_with_a_separate_wal_moves_from_linux_to_windows_and_back()
    {
        var options = new EtcdMemberOptions
        {
            DataDirectory = _directory.At("data"),
            ClientUrl = ClientUrl,
            PeerUrl = PeerUrl,
            Flags = { ["wal-dir"] = _directory.At("wal") },
        };
        await using (await EtcdMember.StartAsync(options))
            await PutAsync("from/linux");

        await using (RunningProgram daemon =
            await StartDaemonAsync($"--data-dir={At("data")}", $"--wal-dir={At("wal")}"))
        {
            await PutAsync("from/windows");
            await AssertKeysAsync("from/linux", "from/windows");
            await daemon.InterruptAsync();
        }

        await using (await EtcdMember.StartAsync(options))
            await AssertKeysAsync("from/linux", "from/windows");
    }

    /// <summary>These steps rename and delete directories, which Windows restricts while files are open.</summary>
    [Fact]
    public async Task A_snapshot_is_saved_restored_exported_for_etcd_and_imported_again()
    {
        await using (await EtcdMember.StartAsync(new EtcdMemberOptions { ClientUrl = ClientUrl, PeerUrl = PeerUrl }))
        {
            await PutAsync("from/snapshot");
            await wine.CommandAsync("snapshot", "save", $"--endpoints={ClientUrl}", At("backup.db"));
        }
        await wine.CommandAsync(
            "snapshot", "restore", At("backup.db"), $"--data-dir={At("restored")}",
            $"--initial-advertise-peer-urls={PeerUrl}", $"--initial-cluster=default={PeerUrl}");
        await wine.CommandAsync("export", $"--data-dir={At("restored")}", At("etcd"));
        Assert.True(File.Exists(_directory.At("etcd/member/snap/db")));

        await using RunningProgram daemon = await StartDaemonAsync($"--data-dir={At("etcd")}");
        await AssertKeysAsync("from/snapshot");
    }

    [Fact]
    public async Task Three_embedded_members_survive_a_failover()
    {
        await using RunningProgram application = wine.Start("EtcdNet.Windows.App.exe");
        await application.SucceedAsync();
        await application.ExpectAsync("windows: True\nnew leader: True\nvalues: 1 2\ndirectories left: 0");
    }

    private static async Task PutWithLeaseAsync(EtcdClient client, string key, int seconds)
    {
        LeaseGrantResponse lease = await client.LeaseGrantAsync(new LeaseGrantRequest { TTL = seconds });
        await client.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8(key), Lease = lease.ID });
    }

    private async Task AssertWatchSeesLeaseExpireAsync(EtcdClient client)
    {
        using var channel = GrpcChannel.ForAddress(ClientUrl);
        using var watch = new Watch.WatchClient(channel).Watch(deadline: DateTime.UtcNow.AddMinutes(1));
        await watch.RequestStream.WriteAsync(
            new WatchRequest { CreateRequest = new() { Key = ByteString.CopyFromUtf8("short") } });
        Assert.True(await watch.ResponseStream.MoveNext() && watch.ResponseStream.Current.Created);
        await PutWithLeaseAsync(client, "short", seconds: 2);
        var events = new List<string>();
        while (events.Count < 2 && await watch.ResponseStream.MoveNext())
            events.AddRange(watch.ResponseStream.Current.Events.Select(static change => change.Type.ToString()));
        Assert.Equal(["Put", "Delete"], events);
    }

    /// <summary>Threads have 1.5 MiB of stack on Windows, and 8 MiB on Linux.</summary>
    private async Task AssertDeepestTransactionFitsTheStackAsync()
    {
        string json = """{"success":[{"request_range":{"key":"YQ=="}}]}""";
        var request = new TxnRequest();
        for (int depth = 1; depth < NestedTransactionsMax; depth++)
        {
            json = $$"""{"success":[{"request_txn":{{json}} }]}""";
            request = new TxnRequest { Success = { new RequestOp { RequestTxn = request } } };
        }

        using var http = new HttpClient();
        using var body = new StringContent(json);
        using HttpResponseMessage response = await http.PostAsync($"{ClientUrl}/v3/kv/txn", body);
        Assert.True(response.IsSuccessStatusCode, await response.Content.ReadAsStringAsync());
        // The client's parser could not read a response of this depth.
        Marshaller<byte[]> raw = Marshallers.Create(static bytes => bytes, static bytes => bytes);
        var txn = new Method<byte[], byte[]>(MethodType.Unary, "etcdserverpb.KV", "Txn", raw, raw);
        using var channel = GrpcChannel.ForAddress(ClientUrl);
        Assert.NotEmpty(await channel.CreateCallInvoker().AsyncUnaryCall(txn, null, default, request.ToByteArray()));
    }

    private async Task AssertProcessMetricsAsync()
    {
        using var http = new HttpClient();
        string metrics = await http.GetStringAsync($"{ClientUrl}/metrics");
        Assert.Matches("\nprocess_resident_memory_bytes [1-9]", metrics);
        Assert.Matches("\nprocess_start_time_seconds [1-9]", metrics);
    }

    private async Task<RunningProgram> StartDaemonAsync(params string[] flags)
    {
        RunningProgram daemon = wine.Start(
            "etcdnet.exe",
            [
                $"--listen-client-urls={ClientUrl}", $"--advertise-client-urls={ClientUrl}",
                $"--listen-peer-urls={PeerUrl}", $"--initial-advertise-peer-urls={PeerUrl}",
                $"--initial-cluster=default={PeerUrl}", .. flags,
            ]);
        await daemon.ExpectAsync(Ready);
        return daemon;
    }

    private async Task PutAsync(string key)
    {
        using var client = new EtcdClient(ClientUrl);
        await client.PutAsync(key, "value");
    }

    private async Task AssertKeysAsync(params string[] keys)
    {
        using var client = new EtcdClient(ClientUrl);
        Assert.Equal(keys, (await client.GetRangeAsync("from/")).Kvs.Select(static pair => pair.Key.ToStringUtf8()));
    }

    private string At(string name) => Wine.PathOf(_directory.At(name));
}
