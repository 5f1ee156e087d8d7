using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Health;
using EtcdNet.Server.Calls;
using EtcdNet.Server.Consensus.Stalls;
using EtcdNet.Server.Tests.Cluster;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;
using ServingStatus = EtcdNet.Protocol.Health.HealthCheckResponse.Types.ServingStatus;

namespace EtcdNet.Server.Tests.Stalls;

/// <summary>Tests a stalled disk with complete members in one process.</summary>
public sealed class StalledMemberTests
{
    private static readonly ByteString s_key = ByteString.CopyFromUtf8("k");

    [Fact]
    public async Task A_leader_with_a_frozen_disk_forwards_renewals_and_ends_its_calls()
    {
        // No call can end because of the request timeout.
        await using var world = new ClusterWorld(3) { RequestTimeout = TimeSpan.FromMinutes(5) };
        await world.StartAllAsync();
        RunningMember sick = await world.LeaderAsync();
        RunningMember healthy = world.Running.First(member => member != sick);
        var call = new CallContext { Redirected = sick.Progress.NextRedirect(retries: false) };
        Task watch = sick.Services.Watch.WatchAsync(
            new FakeRequests<WatchRequest>(), new FakeResponses<WatchResponse>(), call);
        Task keepAlive = sick.Services.Lease.LeaseKeepAliveAsync(
            new FakeRequests<LeaseKeepAliveRequest>(), new FakeResponses<LeaseKeepAliveResponse>(), call);

        using var thawed = new ManualResetEventSlim();
        world.DiskOf(world.NumberOf(sick)).BeforeChange = (_, _) => thawed.Wait(TimeSpan.FromMinutes(2));
        try
        {
            Task put = sick.Services.Kv.PutAsync(new PutRequest { Key = s_key }, call).AsTask();
            await world.UntilAsync(() => healthy.Machine.Store.CurrentRevision > 1, "the write at the others");
            Task renewal = sick.Receiver.RenewLeaseAsync(1, CancellationToken.None).AsTask();
            await world.UntilAsync(() => sick.Status.Current is { IsLeader: false, Leader: not 0 }, "another leader");
            await Assert.ThrowsAsync<EtcdException>(() => renewal.WaitAsync(Deadline.Limit));

            foreach (Task stream in new[] { watch, keepAlive })
            {
                EtcdException ended = await Assert.ThrowsAsync<EtcdException>(() => stream.WaitAsync(Deadline.Limit));
                Assert.Equal(MemberProgress.Error.Message, ended.Message);
            }
            await Assert.ThrowsAsync<EtcdException>(() => put.WaitAsync(Deadline.Limit));
            Assert.Contains(sick.Services.Maintenance.LocalStatus().Errors, static error => error.Contains("WAL disk"));
            Assert.Equal(ServingStatus.NotServing, await HealthAsync(sick));
        }
        finally
        {
            thawed.Set();
        }
        await world.UntilAsync(() => sick.Progress is { Stall: null, Redirect: Redirect.None }, "the recovery");
        Assert.Equal(ServingStatus.Serving, await HealthAsync(sick));
        world.DiskOf(world.NumberOf(sick)).BeforeChange = null;
    }

    private static async Task<ServingStatus> HealthAsync(RunningMember member) =>
        (await member.Services.Health.CheckAsync(new HealthCheckRequest(), new CallContext())).Status;
}
