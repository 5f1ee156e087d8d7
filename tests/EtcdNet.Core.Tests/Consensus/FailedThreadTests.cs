using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Apply;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Consensus.Reads;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Core.Services;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Consensus;

/// <summary>
/// Tests that shutdown completes and every waiting client gets a response, whichever consensus thread fails.
/// </summary>
public sealed class FailedThreadTests
{
    private const string Planted = "planted";
    private static readonly PutRequest s_put = new() { Key = ByteString.CopyFromUtf8("k") };

    [Fact]
    public async Task A_stop_returns_when_the_members_own_proposal_fails_to_apply_during_it()
    {
        await using var world = new ClusterWorld(1) { RequestTimeout = 3 * Deadline.Limit };
        using var observer = new FailingObserver();
        world.Opened = member => member.Consensus.Applier.Observer = observer;
        Task starting = world.StartAsync(1);
        await observer.IsApplying.WaitAsync(Deadline.Limit);

        Task stopping = world.StopAsync(1);
        observer.Fail();

        await stopping.WaitAsync(Deadline.Limit);
        Assert.Equal(Planted, (await world.TakeFailureAsync()).Message);
        await Assert.ThrowsAnyAsync<Exception>(() => starting);
        await world.StartAsync(1);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Work_that_is_queued_for_a_failed_applier_gets_a_response(bool abandons)
    {
        await using var world = new ClusterWorld(1) { RequestTimeout = 3 * Deadline.Limit };
        await world.StartAllAsync();
        RunningMember member = world[1];
        member.RunOnApplier(static () => throw new IOException(Planted));
        Assert.Equal(Planted, (await world.TakeFailureAsync()).Message);
        MaintenanceService maintenance = member.Services.Maintenance;
        Task[] waits =
        [
            member.Services.Kv.PutAsync(s_put, new CallContext()).AsTask(),
            maintenance.HashAsync(new HashRequest(), new CallContext()).AsTask(),
            maintenance.DefragmentAsync(new DefragmentRequest(), new CallContext()).AsTask(),
            maintenance.SnapshotAsync(new SnapshotRequest(), new FakeResponses<SnapshotResponse>(), new CallContext()),
            member.Housekeeping.Compactions.WaitAsync(100, CancellationToken.None),
            member.Services.Watch.WatchAsync(
                new FakeRequests<WatchRequest>(), new FakeResponses<WatchResponse>(), new CallContext()),
        ];
        Task<IOutgoingSnapshot?> captured = member.Receiver.CaptureAsync(default).AsTask();

        await (abandons ? world.AbandonAsync(1) : world.StopAsync(1)).WaitAsync(Deadline.Limit);

        await AssertStoppedAsync(waits);
        Assert.Null(await captured.WaitAsync(Deadline.Limit));
    }

    [Fact]
    public async Task A_wait_for_a_physical_compaction_ends_with_an_orderly_stop()
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        Task compacted = world[1].Housekeeping.Compactions.WaitAsync(100, CancellationToken.None);

        await world.StopAsync(1);

        await AssertStoppedAsync(compacted);
    }

    [Fact]
    public async Task Clients_of_a_failed_Raft_loop_get_a_response()
    {
        await using var world = new ClusterWorld(2) { RequestTimeout = 3 * Deadline.Limit };
        await world.StartAllAsync();
        RunningMember member = await world.LeaderAsync();
        ulong id = member.Peers.MemberId;
        // Heartbeats are sent by the loop.
        world.Network.Drops = message =>
            message.From == id && message.Type == MessageType.Heartbeat ? throw new IOException(Planted) : false;
        Assert.Equal(Planted, (await world.TakeFailureAsync()).Message);
        Task write = member.Services.Kv.PutAsync(s_put, new CallContext()).AsTask();
        Task read = member.Reads.WaitAsync(CancellationToken.None).AsTask();
        Task handOver = member.LeaveLeadershipAsync(CancellationToken.None);

        await world.StopAsync(world.NumberOf(member)).WaitAsync(Deadline.Limit);

        await AssertStoppedAsync(write, read);
        await handOver.WaitAsync(Deadline.Limit);
    }

    [Fact]
    public async Task Clients_of_a_failed_log_writer_get_a_response()
    {
        await using var world = new ClusterWorld(1) { RequestTimeout = 3 * Deadline.Limit };
        await world.StartAllAsync();
        world.DiskOf(1).BeforeChange = static (_, _) => throw new InvalidOperationException(Planted);
        Task write = world[1].Services.Kv.PutAsync(s_put, new CallContext()).AsTask();
        Assert.Equal(Planted, (await world.TakeFailureAsync()).Message);
        world.DiskOf(1).BeforeChange = null;

        await world.StopAsync(1).WaitAsync(Deadline.Limit);

        await AssertStoppedAsync(write);
    }

    [Fact]
    public async Task Reads_whose_notification_fails_get_a_response_when_the_gate_closes()
    {
        var state = new ConsensusState(1, 2);
        var gate = new ReadIndexGate(
            0, state, static round => round == 1 ? true : throw new IOException(Planted), Deadline.Limit,
            TimeProvider.System);
        Task undeliverable = gate.WaitAsync(CancellationToken.None).AsTask();
        Task other = gate.WaitAsync(CancellationToken.None).AsTask();
        // The gate has given up the first round, and fails to start the second before it notifies the first.
        Assert.Throws<IOException>(gate.LeaderChanged);

        gate.Close(EtcdError.Stopped.ToException());

        await AssertStoppedAsync(undeliverable, other);
    }

    [Fact]
    public async Task Proposals_whose_expiry_fails_get_a_response()
    {
        var pending = new PendingProposals();
        ulong[] ids = [1, 2];
        Task[] writes = [.. ids.Select(id => pending.Add(id, null, default, deadline: 0).Task.AsTask())];

        Assert.Throws<IOException>(() => pending.Expire(1, static _ => throw new IOException(Planted)));

        foreach (Task write in writes)
            await Assert.ThrowsAsync<IOException>(() => write.WaitAsync(Deadline.Limit));
    }

    private static async Task AssertStoppedAsync(params Task[] waits)
    {
        foreach (Task wait in waits)
        {
            EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => wait.WaitAsync(Deadline.Limit));
            Assert.Equal(EtcdError.Stopped.Message, error.Message);
        }
    }

    /// <summary>Blocks the applier in the first request, which is the member's own, and then throws.</summary>
    private sealed class FailingObserver : IApplyObserver, IDisposable
    {
        private readonly TaskCompletionSource _isApplying = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private readonly ManualResetEventSlim _fails = new();

        public Task IsApplying => _isApplying.Task;

        public void Fail() => _fails.Set();

        public void Applied(InternalRaftRequest request, in ApplyResult result, TimeSpan took)
        {
            if (!_isApplying.TrySetResult())
                return;
            _fails.Wait(Deadline.Limit);
            throw new IOException(Planted);
        }

        public void Committed(TimeSpan took)
        {
        }

        public void Dispose() => _fails.Dispose();
    }
}
