using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.StoredData;

/// <summary>
/// Releases 0.2.0 and 0.3.0 count the compacted records of a snapshot as in use, and store that total in their
/// checkpoints. The fixture is a member of 0.3.0 that received a snapshot with 4 MB of them and raised NOSPACE. The
/// constants describe the member that sent the snapshot.
/// </summary>
public sealed class InflatedStoreTests
{
    private const long BytesInUse = 57_456;
    private const long Revision = 51;
    private const uint Hash = 3_725_376_077;
    private const int Keys = 1024;
    private const int CompactedValueBytes = 100_000;

    [Fact]
    public async Task An_upgrade_corrects_the_size_so_that_the_alarm_can_end()
    {
        ServerTarget.RequireEtcdNet();
        using var directory = new TempDirectory();
        await StoredDataTests.UnpackAsync("inflated-0351769", directory.Path);
        await using var member = ServerProcess.Create(
            ServerTarget.UnderTest, ServerPlace.OnLoopback("keep"), directory.At("keep"),
            "--quota-backend-bytes=2000000");
        await member.StartAsync();

        using (var client = new GrpcTestClient(member.ClientUrl))
        {
            Assert.Equal(BytesInUse, (await StatusAsync(client)).DbSizeInUse);
            await CallAsync<DefragmentResponse>(client, "Maintenance/Defragment", new DefragmentRequest());
            Assert.InRange((await StatusAsync(client)).DbSize, BytesInUse, BytesInUse + CompactedValueBytes);
            AlarmMember alarm = Assert.Single((await AlarmAsync(client, new())).Alarms);
            Assert.Equal(AlarmType.Nospace, alarm.Alarm);
            await AlarmAsync(client, new()
            {
                Action = AlarmRequest.Types.AlarmAction.Deactivate, MemberID = alarm.MemberID, Alarm = alarm.Alarm,
            });
        }
        await AssertHealthyAsync(member, laterWrites: 0);

        await member.KillAsync();
        await member.StartAsync();
        await AssertHealthyAsync(member, laterWrites: 1);
    }

    /// <summary>Checks that the member has all data and no alarm, and accepts a write.</summary>
    private static async Task AssertHealthyAsync(ServerProcess member, int laterWrites)
    {
        using var client = new GrpcTestClient(member.ClientUrl);
        var range = new RangeRequest { Key = Bytes("key/"), RangeEnd = Bytes("key0"), CountOnly = true };
        Assert.Equal(Keys, (await CallAsync<RangeResponse>(client, "KV/Range", range)).Count);
        var hash = new HashKVRequest { Revision = Revision };
        Assert.Equal(Hash, (await CallAsync<HashKVResponse>(client, "Maintenance/HashKV", hash)).Hash);
        var put = await CallAsync<PutResponse>(client, "KV/Put", new PutRequest { Key = Bytes("other") });
        Assert.Equal(Revision + laterWrites + 1, put.Header.Revision);
        Assert.Empty((await AlarmAsync(client, new())).Alarms);
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    private static Task<StatusResponse> StatusAsync(GrpcTestClient client) =>
        CallAsync<StatusResponse>(client, "Maintenance/Status", new StatusRequest());

    private static Task<AlarmResponse> AlarmAsync(GrpcTestClient client, AlarmRequest request) =>
        CallAsync<AlarmResponse>(client, "Maintenance/Alarm", request);

    private static async Task<T> CallAsync<T>(GrpcTestClient client, string method, IMessage request)
        where T : class, IMessage<T>, new() =>
        (await GoClient.AttemptAsync<T>(client, method, request, TimeSpan.FromMinutes(1))).Answer;
}
