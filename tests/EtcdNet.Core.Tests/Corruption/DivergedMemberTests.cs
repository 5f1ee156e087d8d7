using EtcdNet.Core.Calls;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Corruption;

/// <summary>Tests the state check with complete members in one process.</summary>
public sealed class DivergedMemberTests
{
    private static readonly TimeSpan s_often = TimeSpan.FromMilliseconds(50);

    [Fact]
    public async Task A_leader_that_diverges_ends_its_streams_and_steps_aside()
    {
        await using var world = new ClusterWorld(3)
        {
            Adjust = static options => options with { StateCheckInterval = s_often },
        };
        await world.StartAllAsync();
        RunningMember victim = await world.LeaderAsync();
        Task watching = victim.Services.Watch.WatchAsync(
            new FakeRequests<WatchRequest>(), new FakeResponses<WatchResponse>(), new CallContext());

        var stray = new PutRequest { Key = ByteString.CopyFromUtf8("a") };
        victim.RunOnApplier(() => victim.Machine.Txns.Put(stray, false));
        await world.UntilAsync(() => watching.IsCompleted, "the end of the stream");
        Assert.Equal(GrpcStatus.Unavailable, (await Assert.ThrowsAsync<EtcdException>(() => watching)).Code);
        Assert.Null(await victim.Receiver.CaptureAsync(CancellationToken.None));
        await world.UntilAsync(() => !victim.Status.Current.IsLeader, "another leader");

        // The diverged member still counts toward the quorum.
        RunningMember[] others = [.. world.Running.Where(member => member != victim)];
        await world.UntilAsync(
            () => others.All(static other => other.Parts.Integrity.State.Mismatches > 0), "their comparisons");
        Assert.DoesNotContain(others, static other => other.Divergence.IsFound);
        await world.StopAsync(world.NumberOf(others[1]));
        await ClusterWorld.PutAsync(others[0], "b", "1");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_member_agrees_after_a_compaction_a_snapshot_and_a_restart(bool sendsAsEtcd)
    {
        await using var world = new ClusterWorld(3)
        {
            Adjust = static options => options with { StateCheckInterval = s_often },
        };
        world.Network.SendsAsEtcd = sendsAsEtcd;
        await world.StartAllAsync();
        await world.StopAsync(3);
        // The large values take several parts in the record store.
        for (int i = 0; i < 30; i++)
            await ClusterWorld.PutAsync(world[1], $"k{i % 4}", new string('v', i % 10 == 9 ? 600_000 : i));
        await ClusterWorld.RetryAsync(CompactAsync);
        await world.StartAsync(3);
        await AgreeAsync();
        await world.StopAsync(3);
        await world.StartAsync(3);
        await AgreeAsync();

        async Task CompactAsync()
        {
            var request = new CompactionRequest { Revision = world[1].Machine.Store.CompactRevision + 10 };
            await world[1].Services.Kv.CompactAsync(request, new CallContext());
        }

        async Task AgreeAsync()
        {
            await Deadline.UntilAsync(async () =>
            {
                var all = await Task.WhenAll(world.Running.Select(static one => one.Receiver.SummarizeAsync(default)));
                return all.All(summaries => summaries[0].Checksum is not null && summaries[0] == all[0][0]);
            }, TimeSpan.FromSeconds(90));
            await world.UntilAsync(() => world[3].Parts.Integrity.State.Comparisons > 0, "a comparison");
            Assert.All(world.Running, static member => Assert.Equal(0, member.Parts.Integrity.State.Mismatches));
        }
    }
}
