using System.Net;
using System.Net.Sockets;
using EtcdNet.Conformance.V2;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;
using static EtcdNet.Protocol.Etcdserverpb.AlarmRequest.Types;

namespace EtcdNet.Conformance.Faults;

/// <summary>Under a real heap limit, each kind of state stops growing in time, survives a restart and can go.</summary>
public sealed class FullMemberTests : IAsyncLifetime
{
    private const int Learners = 8;
    private const int UrlBytesMax = 4096;
    private const int AlarmsMax = 256;

    // All added members have the port of this socket, which refuses connections.
    private readonly Socket _peer = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
    private readonly ServerProcess _server = ServerProcess.Create(
        ServerTarget.EtcdNet,
        ServerPlace.OnLoopback("default") with
        {
            Environment = new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = $"{96 << 20:X}" },
        },
        null, "--enable-v2", "--unsafe-no-fsync", $"--max-learners={Learners}");

    private EtcdClient _client = null!;

    public async ValueTask InitializeAsync()
    {
        _peer.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        await _server.StartAsync();
        _client = new EtcdClient(_server.ClientUrl);
    }

    public async ValueTask DisposeAsync()
    {
        await _server.DisposeAsync();
        _client?.Dispose();
        _peer.Dispose();
    }

    [Fact]
    public async Task A_member_that_is_full_of_everything_restarts_and_can_be_emptied()
    {
        int directories = await FillV2Async();
        await FillKeysAsync();
        string[] roles = await FillRolesAsync();
        ulong[] learners = await FillMembersAsync();
        await FillAlarmsAsync();

        await _server.KillAsync();
        await _server.StartAsync();
        _client.Dispose();
        _client = new EtcdClient(_server.ClientUrl);

        foreach (ulong learner in learners)
            await RemoveAsync(learner);
        foreach (string role in roles)
        {
            var deleted = await _client.Grpc.CallAsync<AuthRoleDeleteResponse>(
                "/etcdserverpb.Auth/RoleDelete", new AuthRoleDeleteRequest { Role = role });
            Assert.Equal(GrpcStatus.OK, deleted.Status);
        }
        using var v2 = new V2Connection(_server);
        for (int i = 0; i < directories; i++)
            Assert.Equal(200, (await v2.SendAsync(new V2Call("DELETE", $"/v2/keys/{i}?recursive=true"))).Status);
        var all = new DeleteRangeRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) };
        long revision = (await _client.DeleteAsync(all)).Answer.Header.Revision;
        await _client.CompactAsync(new CompactionRequest { Revision = revision, Physical = true });
        var alarms = (await AlarmAsync(AlarmAction.Get, 0)).Answer.Alarms;
        Assert.InRange(alarms.Count, AlarmsMax, AlarmsMax + 1);
        foreach (AlarmMember alarm in alarms)
            Assert.Single((await AlarmAsync(AlarmAction.Deactivate, alarm.MemberID)).Answer.Alarms);
        Assert.Equal(GrpcStatus.OK, (await _client.PutAsync("again", "v")).Status);
    }

    [Fact]
    public async Task Alarms_are_limited_and_an_active_one_can_be_repeated()
    {
        await FillAlarmsAsync();

        Assert.Equal(GrpcStatus.OK, (await AlarmAsync(AlarmAction.Activate, 1)).Status);
        Assert.Equal(AlarmsMax, (await AlarmAsync(AlarmAction.Get, 0)).Answer.Alarms.Count);
    }

    [Fact]
    public async Task Oversized_peer_urls_are_rejected_by_both_apis()
    {
        ulong id = (await AddAsync(UrlOf(100))).Answer.Member.ID;
        string[] many = [.. Enumerable.Range(101, 50).Select(UrlOf)];
        var update = new MemberUpdateRequest { ID = id, PeerURLs = { UrlOf(UrlBytesMax + 1) } };
        using var v2 = new V2Connection(_server);

        Assert.Contains("4096 bytes", (await AddAsync(many)).Message, StringComparison.Ordinal);
        Assert.Equal(GrpcStatus.InvalidArgument, (await CallAsync<MemberUpdateResponse>("Update", update)).Status);
        string json = $"{{\"peerURLs\":[\"{update.PeerURLs[0]}\"]}}";
        V2Reply reply = await v2.SendAsync(new V2Call("PUT", $"/v2/members/{id:x}", json, "application/json"));
        Assert.Equal(400, reply.Status);
        var members = (await CallAsync<MemberListResponse>("List", new MemberListRequest())).Answer.Members;
        Assert.Equal([UrlOf(100)], Assert.Single(members, static member => member.IsLearner).PeerURLs);
    }

    [Fact]
    public async Task Metrics_stop_growing_with_client_versions_and_removed_members()
    {
        List<ulong> removed = [];
        for (int i = 0; i < 100; i++)
        {
            var headers = new Dictionary<string, string> { ["client-api-version"] = $"made-up-{i}" };
            await _client.Grpc.CallRawAsync<StatusResponse>(
                "/etcdserverpb.Maintenance/Status", GrpcFrames.Encode(new StatusRequest()), headers);
            removed.Add((await AddAsync(UrlOf(100 + i))).Answer.Member.ID);
            await RemoveAsync(removed[^1]);
        }

        using var http = new V2Connection(_server);
        string metrics = (await http.GetAsync("/metrics")).Body;
        Assert.Contains("\"made-up-0\"", metrics, StringComparison.Ordinal);
        Assert.DoesNotContain("\"made-up-99\"", metrics, StringComparison.Ordinal);
        Assert.Contains($"\"{removed[^2]:x}\"", metrics, StringComparison.Ordinal);
        Assert.DoesNotContain(removed[..50], id => metrics.Contains($"\"{id:x}\"", StringComparison.Ordinal));
    }

    // Fills the event history with large values, and the store with small nodes, which take the most memory.
    private async Task<int> FillV2Async()
    {
        using var v2 = new V2Connection(_server);
        await v2.WaitForClusterVersionAsync();
        string path = string.Concat(Enumerable.Repeat("/d", 60));
        for (int i = 0; i < 20; i++)
            Assert.InRange((await v2.PutAsync("/v2/keys/0/large", $"value={i:D100000}")).Status, 200, 201);
        for (int i = 0; ; i++)
        {
            V2Reply reply = await v2.PutAsync($"/v2/keys/{i}{path}", "value=v&ttl=3600");
            if (reply.Status == 507)
                return i;
            Assert.Equal(201, reply.Status);
        }
    }

    private async Task FillKeysAsync()
    {
        GrpcReply<TxnResponse> reply;
        int keys = 0;
        do
        {
            var txn = new TxnRequest();
            for (int i = 0; i < 128; i++)
                txn.Success.Add(new RequestOp { RequestPut = new() { Key = NextKey() } });
            reply = await _client.TxnAsync(txn);
        }
        while (reply.Status == GrpcStatus.OK);
        Assert.Equal("etcdserver: mvcc: database space exceeded", reply.Message);

        ByteString NextKey() => ByteString.CopyFromUtf8($"{keys++}".PadRight(1000));
    }

    private async Task<string[]> FillRolesAsync()
    {
        List<string> names = [];
        GrpcStatus status = GrpcStatus.OK;
        while (status == GrpcStatus.OK && names.Count < 100)
        {
            names.Add($"{names.Count}".PadRight(30_000, 'r'));
            var role = new AuthRoleAddRequest { Name = names[^1] };
            status = (await _client.Grpc.CallAsync<AuthRoleAddResponse>("/etcdserverpb.Auth/RoleAdd", role)).Status;
        }
        Assert.Equal(GrpcStatus.ResourceExhausted, status);
        return [.. names[..^1]];
    }

    private async Task<ulong[]> FillMembersAsync()
    {
        Assert.Equal(GrpcStatus.InvalidArgument, (await AddAsync(UrlOf(1 << 20))).Status);
        var ids = new ulong[Learners];
        for (int i = 0; i < Learners; i++)
            ids[i] = (await AddAsync(UrlOf(UrlBytesMax - i))).Answer.Member.ID;
        Assert.Equal(GrpcStatus.FailedPrecondition, (await AddAsync(UrlOf(100))).Status);
        return ids;
    }

    private async Task FillAlarmsAsync()
    {
        GrpcStatus status = GrpcStatus.OK;
        for (ulong member = 1; status == GrpcStatus.OK && member <= 2 * AlarmsMax; member++)
            status = (await AlarmAsync(AlarmAction.Activate, member)).Status;
        Assert.Equal(GrpcStatus.ResourceExhausted, status);
    }

    // Zeros before the port make a URL as long as needed.
    private string UrlOf(int bytes)
    {
        const string Host = "http://127.0.0.1:";
        return Host + $"{((IPEndPoint)_peer.LocalEndPoint!).Port}".PadLeft(bytes - Host.Length, '0');
    }

    private Task<GrpcReply<MemberAddResponse>> AddAsync(params string[] urls) =>
        CallAsync<MemberAddResponse>("Add", new MemberAddRequest { IsLearner = true, PeerURLs = { urls } });

    private async Task RemoveAsync(ulong id) => Assert.Equal(
        GrpcStatus.OK, (await CallAsync<MemberRemoveResponse>("Remove", new MemberRemoveRequest { ID = id })).Status);

    private Task<GrpcReply<T>> CallAsync<T>(string verb, IMessage request)
        where T : class, IMessage<T>, new() =>
        _client.Grpc.CallAsync<T>($"/etcdserverpb.Cluster/Member{verb}", request);

    private Task<GrpcReply<AlarmResponse>> AlarmAsync(AlarmAction action, ulong member) =>
        _client.Grpc.CallAsync<AlarmResponse>(
            "/etcdserverpb.Maintenance/Alarm",
            new AlarmRequest { Action = action, MemberID = member, Alarm = AlarmType.Nospace });
}
