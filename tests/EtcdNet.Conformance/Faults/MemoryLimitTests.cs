using System.Net;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Faults;

/// <summary>Under a real heap limit a member rejects growth in time, and can still restart and delete.</summary>
public sealed class MemoryLimitTests
{
    private const int HeapLimitBytes = 96 << 20;
    private const int PutsPerTxn = 128;

    [Theory]
    [InlineData(int.MaxValue, 16, false, 250_000)]
    [InlineData(int.MaxValue, 1000, false, 15_000)]
    [InlineData(int.MaxValue, 16, true, 170_000)]
    [InlineData(PutsPerTxn, 16, false, 500_000)]
    public async Task Growth_is_rejected_before_memory_runs_out(
        int distinctKeys, int keyBytes, bool leased, int putsMin)
    {
        var place = ServerPlace.OnLoopback("default") with
        {
            Environment = new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = $"{HeapLimitBytes:X}" },
        };
        await using var server = ServerProcess.Create(ServerTarget.EtcdNet, place);
        await server.StartAsync();
        using var client = new EtcdClient(server.ClientUrl);
        long lease = leased ? (await client.LeaseGrantAsync(new LeaseGrantRequest { TTL = 3600 })).Answer.ID : 0;

        int puts = await FillAsync(client, number => new PutRequest
        {
            Key = ByteString.CopyFromUtf8($"k{number % distinctKeys}".PadRight(keyBytes, '.')), Lease = lease,
        });

        Assert.InRange(puts, putsMin, 2 * putsMin);
        await Deadline.UntilAsync(
            () => Task.FromResult(server.Log.Contains("Alarm NOSPACE is raised", StringComparison.Ordinal)),
            TimeSpan.FromSeconds(60));
        Assert.Matches("(?s)memory is low.*database space exceeded: the member is running out of memory", server.Log);
        await server.KillAsync();
        await server.StartAsync();
        using var restarted = new EtcdClient(server.ClientUrl);
        await EmptyAsync(restarted, Math.Min(puts, distinctKeys));
        Assert.Equal(GrpcStatus.OK, (await restarted.PutAsync("again", "v")).Status);
    }

    [Fact]
    public async Task A_member_at_its_quota_catches_up_from_a_snapshot()
    {
        ServerPlace[] places = [ServerPlace.OnLoopback("a"), ServerPlace.OnLoopback("b"), ServerPlace.OnLoopback("c")];
        await using ServerProcess first = Create(0), second = Create(1), lagging = Create(2);
        await Task.WhenAll(first.StartAsync(), second.StartAsync());
        await lagging.StartAsync();
        using var client = new EtcdClient(first.ClientUrl);
        await FillAsync(client, static n => new PutRequest { Key = ByteString.CopyFromUtf8($"{n}".PadRight(1000)) });

        await lagging.TerminateAsync();
        for (int i = 0; i < 100; i++)
            await client.DeleteAsync(new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("missing") });
        await lagging.StartAsync();

        Assert.Contains("replaced by the leader's snapshot", lagging.LogSinceStart, StringComparison.Ordinal);

        ServerProcess Create(int index) => ServerProcess.Create(
            ServerTarget.EtcdNet,
            places[index] with
            {
                InitialCluster = string.Join(',', places.Select(static place => place.InitialCluster)),
                Environment = new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = $"0x{HeapLimitBytes:X}" },
            },
            null, "--snapshot-count=5", "--snapshot-catchup-entries=40");
    }

    [Fact]
    public async Task A_member_that_runs_out_of_memory_exits_and_says_why()
    {
        var place = ServerPlace.OnLoopback("default") with
        {
            Environment = new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = "0x3000000" },
        };
        await using var server =
            ServerProcess.Create(ServerTarget.EtcdNet, place, null, "--etcdnet-memory-quota-bytes=-1");
        await server.StartAsync();
        using var client = new EtcdClient(server.ClientUrl);

        for (int i = 0; i < 200 && server.IsRunning; i++)
            await Record.ExceptionAsync(async () => await client.PutAsync($"{i}".PadRight(500_000), "v"));

        Assert.NotEqual(0, await server.WaitForExitAsync());
        Assert.Contains("out of memory", server.Log, StringComparison.OrdinalIgnoreCase);
    }

    [Fact]
    public async Task A_peer_message_above_the_heap_limit_is_rejected()
    {
        var place = ServerPlace.OnLoopback("default") with
        {
            Environment = new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = $"{HeapLimitBytes:X}" },
        };
        await using var server = ServerProcess.Create(ServerTarget.EtcdNet, place);
        await server.StartAsync();
        using var client = new EtcdClient(server.ClientUrl);
        ulong cluster = (await client.PutAsync("k", "v")).Answer.Header.ClusterId;
        // A sole member rejects the message unread.
        var learner = new MemberAddRequest { IsLearner = true, PeerURLs = { ServerPlace.OnLoopback("other").PeerUrl } };
        var added = await client.Grpc.CallAsync<MemberAddResponse>("/etcdserverpb.Cluster/MemberAdd", learner);
        Assert.Equal(GrpcStatus.OK, added.Status);
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        http.DefaultRequestHeaders.ExpectContinue = true;
        http.DefaultRequestHeaders.Add("X-Server-Version", "3.6.0");
        http.DefaultRequestHeaders.Add("X-Etcd-Cluster-ID", $"{cluster:x}");
        using var body = new ByteArrayContent(new byte[HeapLimitBytes]);

        using HttpResponseMessage response = await http.PostAsync(new Uri($"{server.PeerUrl}/raft"), body);

        Assert.Equal(HttpStatusCode.BadRequest, response.StatusCode);
        Assert.Equal(GrpcStatus.OK, (await client.PutAsync("k", "v")).Status);
    }

    private static async Task<int> FillAsync(EtcdClient client, Func<int, PutRequest> put)
    {
        for (int puts = 0; ; puts += PutsPerTxn)
        {
            var txn = new TxnRequest();
            txn.Success.AddRange(Enumerable.Range(puts, PutsPerTxn).Select(n => new RequestOp { RequestPut = put(n) }));
            GrpcReply<TxnResponse> reply = await client.TxnAsync(txn);
            if (reply.Status == GrpcStatus.OK)
                continue;
            Assert.Equal("etcdserver: mvcc: database space exceeded", reply.Message);
            return puts;
        }
    }

    private static async Task EmptyAsync(EtcdClient client, int keys)
    {
        const string AlarmMethod = "/etcdserverpb.Maintenance/Alarm";
        var all = new DeleteRangeRequest
        {
            Key = ByteString.CopyFromUtf8("k"), RangeEnd = ByteString.CopyFromUtf8("l"),
        };
        DeleteRangeResponse deleted = (await client.DeleteAsync(all)).Answer;
        Assert.Equal(keys, deleted.Deleted);
        var compaction = new CompactionRequest { Revision = deleted.Header.Revision, Physical = true };
        Assert.Equal(GrpcStatus.OK, (await client.CompactAsync(compaction)).Status);
        AlarmMember alarm = Assert.Single(
            (await client.Grpc.CallAsync<AlarmResponse>(AlarmMethod, new AlarmRequest())).Answer.Alarms);
        var disarm = new AlarmRequest
        {
            Action = AlarmRequest.Types.AlarmAction.Deactivate, MemberID = alarm.MemberID, Alarm = alarm.Alarm,
        };
        Assert.Equal(GrpcStatus.OK, (await client.Grpc.CallAsync<AlarmResponse>(AlarmMethod, disarm)).Status);
    }
}
