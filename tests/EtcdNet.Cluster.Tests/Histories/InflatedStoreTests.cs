using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Cluster.Tests.Histories;

/// <summary>
/// Releases 0.2.0 and 0.3.0 count the compacted records of a snapshot as in use, and store that total in their
/// checkpoints. An upgrade must correct it, and leave a directory that 0.3.0 can open.
/// </summary>
public sealed class InflatedStoreTests
{
    private const string Release020 = "b3b63013";
    private const string Release030 = "0351769a";
    private const string NoSpaceMessage = "etcdserver: mvcc: database space exceeded";
    private const string LoadedMessage = "loaded the saved key index";
    private const int KeysPerGroup = 128;

    /// <summary>A shutdown saves the index of 250,000 records or more.</summary>
    private const int Groups = 1_960;

    /// <summary>The compacted values stay below 4 MiB, so that the leader does not collect them.</summary>
    private const int CompactedValues = 40;
    private const int CompactedValueBytes = 100_000;

    private static readonly PutRequest s_put = new() { Key = Bytes("other") };

    [Theory]
    [InlineData(Release030)]
    [InlineData(Release020)]
    public async Task An_upgrade_corrects_the_size_and_ends_the_alarm_and_a_rollback_keeps_the_data(string commit)
    {
        ServerTarget previous = ServerTarget.ReleasedAt(Release030);
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new()
        {
            Size = 1, Target = ServerTarget.ReleasedAt(commit),
            Flags = ["--snapshot-count=20", "--snapshot-catchup-entries=5", "--strict-reconfig-check=false"],
        });
        Truth truth = await FillAsync(cluster.Members[0]);
        ClusterMember member = await InflateAsync(cluster, truth);
        // A kill saves no index.
        await member.Server.KillAsync();
        string indexed = cluster.At("indexed");
        Assert.Equal(0, (await Command.RunAsync("cp", ["--archive", member.DataDirectory, indexed])).ExitCode);
        await UpgradeAndRollBackAsync(member, previous, truth, hasSavedIndex: false);

        // Only 0.3.0 saves an index, so a directory of 0.2.0 gets one on its way through that release.
        member.DataDirectory = indexed;
        await StartAsync(member, previous);
        await AssertInflatedAsync(member, truth);
        Assert.Equal(0, await member.Server.TerminateAsync());
        await UpgradeAndRollBackAsync(member, previous, truth, hasSavedIndex: true);
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    private static async Task<Truth> FillAsync(ClusterMember member)
    {
        using var client = new EtcdClient(member.Server.ClientUrl);
        var options = new ParallelOptions { MaxDegreeOfParallelism = 16 };
        await Parallel.ForAsync(0, Groups, options, async (group, cancellation) =>
        {
            var txn = new TxnRequest();
            for (int i = 0; i < KeysPerGroup; i++)
            {
                ByteString key = Bytes($"key/{group:D4}/{i:D3}");
                txn.Success.Add(new RequestOp { RequestPut = new() { Key = key, Value = key } });
            }

            Assert.True((await client.TxnAsync(txn, cancellation)).Answer.Succeeded);
        });
        for (int i = 0; i < CompactedValues; i++)
            _ = (await client.PutAsync("large", new string('v', CompactedValueBytes))).Answer;
        long revision = (await client.PutAsync("large", "")).Answer.Header.Revision;
        _ = (await client.CompactAsync(new() { Revision = revision, Physical = true })).Answer;
        // A hash at the revision of the compaction is not available later.
        revision = (await client.PutAsync(s_put)).Answer.Header.Revision;
        uint hash = (await client.HashKvAsync(revision)).Answer.Hash;
        return new Truth((await client.StatusAsync()).Answer.DbSizeInUse, revision, hash);
    }

    /// <summary>Replaces the only member by one that starts from its snapshot, and so exceeds its quota.</summary>
    private static async Task<ClusterMember> InflateAsync(ProcessCluster cluster, Truth truth)
    {
        ClusterMember first = cluster.Members[0];
        var place = ServerPlace.OnLoopback("inflated");
        await Members.AddAsync(cluster, place.PeerUrl, isLearner: true);
        ClusterMember member = cluster.Join(place, $"{first}={first.Server.PeerUrl},{place.Name}={place.PeerUrl}");
        // The quota omits 8 bytes of each record, so this leaves 2 MB of room, or half of the compacted values.
        member.Flags.Add($"--quota-backend-bytes={truth.BytesInUse}");
        await member.StartAsync("--initial-cluster-state=existing");
        await member.Server.LogsAsync("replaced by the leader's snapshot");
        await Members.PromoteAsync(cluster, (await StatusAsync(member)).Header.MemberId);
        await cluster.LeadAsync(member);
        await Members.RemoveAsync(cluster, (await StatusAsync(first)).Header.MemberId);
        await cluster.DropAsync(first);

        // The release has no remedy.
        await AssertInflatedAsync(member, truth);
        await DefragmentAndDisarmAsync(member);
        await AssertInflatedAsync(member, truth);
        return member;
    }

    private static async Task UpgradeAndRollBackAsync(
        ClusterMember member, ServerTarget previous, Truth truth, bool hasSavedIndex)
    {
        await StartAsync(member, ServerTarget.EtcdNet);
        Assert.Equal(hasSavedIndex, member.Server.Log.Contains(LoadedMessage));
        Assert.Equal(truth.BytesInUse, (await StatusAsync(member)).DbSizeInUse);
        await DefragmentAndDisarmAsync(member);
        Assert.InRange((await StatusAsync(member)).DbSize, truth.BytesInUse, truth.BytesInUse + CompactedValueBytes);
        await AssertHealthyAsync(member, truth, laterWrites: 0);

        await member.Server.KillAsync();
        await StartAsync(member, ServerTarget.EtcdNet);
        await AssertHealthyAsync(member, truth, laterWrites: 1);

        Assert.Equal(0, await member.Server.TerminateAsync());
        await StartAsync(member, previous);
        // The release would misread the newer layout of the saved index.
        Assert.DoesNotContain(LoadedMessage, member.Server.Log);
        await AssertHealthyAsync(member, truth, laterWrites: 2);
        await member.StopAsync();
    }

    private static async Task AssertInflatedAsync(ClusterMember member, Truth truth)
    {
        StatusResponse status = await StatusAsync(member);
        long inflatedBytes = truth.BytesInUse + (CompactedValues * CompactedValueBytes);
        Assert.True(Math.Min(status.DbSizeInUse, status.DbSize) >= inflatedBytes, $"not inflated: {status}");
        Assert.Equal(NoSpaceMessage, (await AttemptAsync<PutResponse>(member, "KV/Put", s_put)).Message);
        await Deadline.UntilAsync(async () => (await AlarmsAsync(member)).Count > 0, ProcessCluster.Limit, "an alarm");
    }

    /// <summary>Checks that the member has all data and no alarm, and accepts a write.</summary>
    private static async Task AssertHealthyAsync(ClusterMember member, Truth truth, int laterWrites)
    {
        var range = new RangeRequest { Key = Bytes("key/"), RangeEnd = Bytes("key0"), CountOnly = true };
        Assert.Equal(Groups * KeysPerGroup, (await member.CallAsync<RangeResponse>("KV/Range", range)).Count);
        var hash = new HashKVRequest { Revision = truth.Revision };
        Assert.Equal(truth.Hash, (await AttemptAsync<HashKVResponse>(member, "Maintenance/HashKV", hash)).Answer.Hash);
        PutResponse put = (await AttemptAsync<PutResponse>(member, "KV/Put", s_put)).Answer;
        Assert.Equal(truth.Revision + laterWrites + 1, put.Header.Revision);
        Assert.Empty(await AlarmsAsync(member));
    }

    private static async Task DefragmentAndDisarmAsync(ClusterMember member)
    {
        _ = (await AttemptAsync<DefragmentResponse>(member, "Maintenance/Defragment", new DefragmentRequest())).Answer;
        AlarmMember alarm = Assert.Single(await AlarmsAsync(member));
        Assert.Equal(AlarmType.Nospace, alarm.Alarm);
        await member.CallAsync<AlarmResponse>("Maintenance/Alarm", new AlarmRequest
        {
            Action = AlarmRequest.Types.AlarmAction.Deactivate, MemberID = alarm.MemberID, Alarm = alarm.Alarm,
        });
    }

    private static Task StartAsync(ClusterMember member, ServerTarget target)
    {
        member.Target = target;
        return member.StartAsync();
    }

    private static Task<StatusResponse> StatusAsync(ClusterMember member) =>
        member.CallAsync<StatusResponse>("Maintenance/Status", new StatusRequest());

    private static async Task<IReadOnlyList<AlarmMember>> AlarmsAsync(ClusterMember member) =>
        (await member.CallAsync<AlarmResponse>("Maintenance/Alarm", new AlarmRequest())).Alarms;

    /// <summary>Makes one attempt, which may take longer than the attempts of the harness.</summary>
    private static async Task<GrpcReply<T>> AttemptAsync<T>(ClusterMember member, string method, IMessage request)
        where T : class, IMessage<T>, new()
    {
        using var client = new GrpcTestClient(member.Server.ClientUrl);
        return await GoClient.AttemptAsync<T>(client, method, request, ProcessCluster.Limit);
    }

    /// <summary>The state of the member that has never received a snapshot.</summary>
    private sealed record Truth(long BytesInUse, long Revision, uint Hash);
}
