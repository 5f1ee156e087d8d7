using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus.Stalls;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Health;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;
using ServingStatus = EtcdNet.Protocol.Health.HealthCheckResponse.Types.ServingStatus;

namespace EtcdNet.Core.Tests.Stalls;

/// <summary>Tests a stalled disk with complete members in one process.</summary>
public sealed class StalledMemberTests
{
    private static readonly ByteString s_key = ByteString.CopyFromUtf8("k");

    [Fact]
    public async Task A_leader_with_a_frozen_disk_forwards_renewals_and_keeps_its_calls()
    {
        // No call can end because of the request timeout.
        await using var world = new ClusterWorld(3) { RequestTimeout = TimeSpan.FromHours(1), HasShortTimeouts = true };
        await world.StartAllAsync();
        RunningMember sick = await world.LeaderAsync();
        RunningMember healthy = world.Running.First(member => member != sick);
        var (call, reopened) = (new CallContext(), new CallContext { Redirected = sick.Progress.Impaired });
        var (watches, events) = (new FakeRequests<WatchRequest>(), new FakeResponses<WatchResponse>());
        _ = sick.Services.Watch.WatchAsync(watches, events, call);
        watches.Send(new WatchRequest { CreateRequest = new WatchCreateRequest { Key = s_key } });
        Assert.True((await events.NextAsync()).Created);
        Task watch = sick.Services.Watch.WatchAsync(
            new FakeRequests<WatchRequest>(), new FakeResponses<WatchResponse>(), reopened);
        var (renewals, renewed) =
            (new FakeRequests<LeaseKeepAliveRequest>(), new FakeResponses<LeaseKeepAliveResponse>());
        Task keepAlive = sick.Services.Lease.LeaseKeepAliveAsync(renewals, renewed, reopened);

        using var thawed = new ManualResetEventSlim();
        world.DiskOf(world.NumberOf(sick)).BeforeChange = (_, _) => thawed.Wait(TimeSpan.FromMinutes(2));
        Task put, held;
        try
        {
            put = sick.Services.Kv.PutAsync(new PutRequest { Key = s_key }, call).AsTask();
            await world.UntilAsync(() => healthy.Machine.Store.CurrentRevision > 1, "the write at the others");
            Task renewal = sick.Receiver.RenewLeaseAsync(1, CancellationToken.None).AsTask();
            await world.UntilAsync(() => sick.Status.Current is { IsLeader: false, Leader: not 0 }, "another leader");
            await Assert.ThrowsAsync<EtcdException>(() => renewal.WaitAsync(Deadline.Limit));

            EtcdException ended = await Assert.ThrowsAsync<EtcdException>(() => watch.WaitAsync(Deadline.Limit));
            Assert.Equal(MemberProgress.Error.Message, ended.Message);
            Assert.False(keepAlive.IsCompleted, "a keep-alive stream stays open until a renewal waits");
            Assert.False(put.IsCompleted);
            held = ClusterWorld.PutOnceAsync(sick, "held", "v");
            await world.UntilAsync(() => sick.Progress.IsRedirecting, "a long stall");
            Assert.Null(await ClusterWorld.GetAsync(healthy, "held"));
            Assert.Contains(sick.Services.Maintenance.LocalStatus().Errors, static error => error.Contains("WAL disk"));
            Assert.Equal(ServingStatus.NotServing, await HealthAsync(sick));
        }
        finally
        {
            thawed.Set();
        }
        await world.UntilAsync(() => sick.Progress is { Stall: null, Impairment: Impairment.None }, "the recovery");
        await Task.WhenAll(put, held).WaitAsync(Deadline.Limit);
        Assert.Single((await events.NextAsync()).Events);
        Assert.Equal(ServingStatus.Serving, await HealthAsync(sick));
        world.DiskOf(world.NumberOf(sick)).BeforeChange = null;
    }

    [Fact]
    public async Task An_isolated_member_keeps_writes_and_ends_a_keep_alive_that_is_reopened()
    {
        await using var world = new ClusterWorld(3) { RequestTimeout = TimeSpan.FromHours(1), HasShortTimeouts = true };
        await world.StartAllAsync();
        RunningMember leader = await world.LeaderAsync();
        RunningMember sick = world.Running.First(member => member != leader);
        world.Network.Cut(sick.Status.Current.MemberId);
        await world.UntilAsync(() => sick.Status.Current.Leader == 0, "the loss of the leader");
        var retrying = new CallContext { Redirected = sick.Progress.Impaired };
        Task kept = ClusterWorld.PutOnceAsync(sick, "kept", "v");
        var renewals = new FakeRequests<LeaseKeepAliveRequest>();
        renewals.Send(new LeaseKeepAliveRequest { ID = 1 });
        Task keepAlive = sick.Services.Lease.LeaseKeepAliveAsync(
            renewals, new FakeResponses<LeaseKeepAliveResponse>(), retrying);

        EtcdException ended = await Assert.ThrowsAsync<EtcdException>(() => keepAlive.WaitAsync(Deadline.Limit));

        Assert.Equal(MemberProgress.Error.Message, ended.Message);
        Assert.False(kept.IsCompleted);
        world.Network.Heal();
        await world.UntilAsync(() => kept.IsCompleted, "the write");
    }

    private static async Task<ServingStatus> HealthAsync(RunningMember member) =>
        (await member.Services.Health.CheckAsync(new HealthCheckRequest(), new CallContext())).Status;
}
