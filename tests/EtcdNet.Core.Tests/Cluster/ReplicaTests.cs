using System.Diagnostics.CodeAnalysis;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Options;
using EtcdNet.Core.Serving;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Cluster;

/// <summary>Tests that a replica serves clients, and costs its voter neither space nor an alarm.</summary>
[SuppressMessage("Design", "CA1001", Justification = "xunit disposes it through IAsyncLifetime.")]
public sealed class ReplicaTests : IAsyncLifetime
{
    private const int ValueBytes = 20_000;

    private static readonly ulong s_replica = ClusterWorld.IdOf(2);

    private ClusterWorld _world = new(1);
    private readonly TaskCompletionSource _transfer = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _writes;

    private RunningMember Leader => _world[1];

    private RunningMember Replica => _world[2];

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        _transfer.TrySetResult();
        await _world.DisposeAsync();
    }

    [Fact]
    public async Task The_role_opens_a_learner_to_clients_and_ends_with_the_process()
    {
        await StartLeaderAsync();
        await AddReplicaAsync();
        await ClusterWorld.PutAsync(Replica, "key", "value");
        Assert.False(Replica.Serving.State.HasFlag(ServingState.Learner));
        Assert.True(Replica.Status.IsLearner);

        await _world.StopAsync(2);
        Assert.True(Leader.Status.IsReplica(s_replica));
        _world.Adjust = static options => options;
        await _world.StartAsync(2, joins: true);

        Assert.True(Replica.Serving.State.HasFlag(ServingState.Learner));
        await _world.UntilAsync(() => !Leader.Status.IsReplica(s_replica), "the new role");
    }

    [Fact]
    public async Task A_replica_that_is_cut_off_forgets_its_leader()
    {
        _world = new ClusterWorld(1) { HasShortTimeouts = true };
        await StartLeaderAsync();
        await AddReplicaAsync();

        _world.Network.Cut(s_replica);

        await _world.UntilAsync(() => Replica.Serving.Problem == EtcdError.NoLeader, "the loss of the leader");
        _world.Network.Heal();
        await ClusterWorld.PutAsync(Replica, "key", "value");
    }

    [Fact]
    public async Task A_full_replica_rejects_its_own_writes_and_raises_the_alarm_only_after_a_promotion()
    {
        await StartLeaderAsync();
        await AddReplicaAsync(static options => options with { QuotaBytes = 10 * ValueBytes });
        await WriteAsync(20);
        await _world.AgreeAsync();

        var error = await Assert.ThrowsAsync<EtcdException>(() => ClusterWorld.PutOnceAsync(Replica, "key", "value"));

        Assert.Equal(EtcdError.NoSpace.Message, error.Message);
        // An alarm that the replica had proposed would be applied before this request.
        await Replica.Services.Kv.DeleteRangeAsync(new() { Key = ByteString.CopyFrom(1) }, new());
        Assert.Empty(Leader.Machine.Alarms.Get(AlarmType.None));

        await Leader.Services.Cluster.MemberPromoteAsync(new MemberPromoteRequest { ID = s_replica }, new());
        await _world.UntilAsync(() => !Replica.Status.IsLearner, "the promotion");
        await Assert.ThrowsAsync<EtcdException>(() => ClusterWorld.PutOnceAsync(Replica, "key", "value"));
        await _world.UntilAsync(() => Leader.Machine.Alarms.HasNoSpace, "the alarm");
        Assert.False(Leader.Status.IsReplica(s_replica));
    }

    [Fact]
    public async Task A_corrupt_replica_raises_no_alarm()
    {
        await StartLeaderAsync();
        await AddReplicaAsync();
        await WriteAsync(3);
        await Leader.Services.Kv.CompactAsync(new CompactionRequest { Revision = 3, Physical = true }, new());
        await _world.AgreeAsync();
        await _world.UntilAsync(() => _world.Running.All(HasCompactionHash), "the hashes of the compaction");
        _world.Network.Liar = s_replica;

        await Leader.Parts.Integrity.Corruption.CompareAsync(CancellationToken.None);
        await Leader.Parts.Integrity.Corruption.CompareCompactionsAsync(CancellationToken.None);

        Assert.Empty(Leader.Machine.Alarms.Get(AlarmType.None));

        static bool HasCompactionHash(RunningMember member) => member.Machine.Store.Hashes.NewestFirst().Count > 0;
    }

    [Fact]
    public async Task The_leader_retains_a_limited_WAL_for_a_slow_replica()
    {
        await StartLeaderAsync(static options => options with { LogSegmentBytes = 64 << 10 });
        Task joining = await BeginSnapshotAsync();

        // The limit grows with the store, and these deletions grow only the WAL.
        var deletion = new DeleteRangeRequest { Key = ByteString.CopyFrom(new byte[ValueBytes]) };
        for (int i = 0; Leader.CatchUps.Abandoned == 0; i++)
        {
            Assert.True(i < 5000, "the leader retains the WAL without a limit");
            await Leader.Services.Kv.DeleteRangeAsync(deletion, new CallContext());
            await _world.UntilAsync(() => !Leader.Housekeeping.IsReclaimingSpace, "the checkpoint");
        }

        await _world.UntilAsync(() => Leader.Parts.Capacity.WalRetention.RetainedBytes == 0, "the WAL's release");
        _transfer.SetResult();
        await joining;
        await _world.AgreeAsync();
    }

    [Fact]
    public async Task A_slow_snapshot_for_a_replica_does_not_keep_compactions_from_freeing_the_quota()
    {
        const int QuotaValues = 200;
        await StartLeaderAsync(static options => options with { QuotaBytes = QuotaValues * ValueBytes });
        Task joining = await BeginSnapshotAsync();

        for (int i = 0; i < 3 * QuotaValues / 20; i++)
        {
            await WriteAsync(20);
            await Leader.Services.Kv.CompactAsync(new() { Revision = Leader.Machine.Store.CurrentRevision }, new());
        }

        Assert.Empty(Leader.Machine.Alarms.Get(AlarmType.None));
        _transfer.SetResult();
        await joining;
        await ClusterWorld.PutAsync(Replica, "key", "value");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Maintenance_does_not_wait_for_a_snapshot_that_began_before_the_role_was_known(bool defragments)
    {
        await StartLeaderAsync();
        Task asLearner = await BeginSnapshotAsync(MemberRole.Member);
        await _world.StopAsync(2);
        await Assert.ThrowsAnyAsync<Exception>(() => asLearner);
        _world.Adjust = static options => options with { Consensus = new() { Role = MemberRole.Replica } };
        Task joining = _world.StartAsync(2, joins: true);

        var compaction = new CompactionRequest { Revision = Leader.Machine.Store.CurrentRevision, Physical = true };
        Task call = defragments
            ? Leader.Services.Maintenance.DefragmentAsync(new(), new()).AsTask()
            : Leader.Services.Kv.CompactAsync(compaction, new()).AsTask();
        await call.WaitAsync(Deadline.Limit);

        _transfer.SetResult();
        await joining;
    }

    [Fact]
    public async Task A_voter_starts_although_the_hash_of_a_replica_differs()
    {
        await StartLeaderAsync();
        await AddReplicaAsync();
        await WriteAsync(1);
        await _world.AgreeAsync();
        await _world.StopAsync(1);
        _world.Network.Liar = s_replica;

        _world.Adjust = static options => options with { InitialCorruptCheck = true };
        await _world.StartAsync(1);

        Assert.NotNull(await ClusterWorld.GetAsync(Leader, "k0"));
    }

    private async Task StartLeaderAsync(Func<MemberOptions, MemberOptions>? adjust = null)
    {
        _world.Adjust = adjust ?? _world.Adjust;
        await _world.StartAllAsync();
    }

    private async Task AddReplicaAsync(Func<MemberOptions, MemberOptions>? adjust = null)
    {
        await await BeginJoiningAsync(MemberRole.Replica, adjust);
        await _world.UntilAsync(() => Leader.Status.IsReplica(s_replica), "the role");
    }

    /// <summary>Adds a learner, and returns the task of its startup.</summary>
    private async Task<Task> BeginJoiningAsync(MemberRole role, Func<MemberOptions, MemberOptions>? adjust = null)
    {
        await ClusterWorld.ChangeAsync(Leader, ClusterWorld.Adding(2, learner: true));
        _world.Adjust = options => (adjust?.Invoke(options) ?? options) with { Consensus = new() { Role = role } };
        return _world.StartAsync(2, joins: true);
    }

    /// <summary>Adds a learner whose snapshot stays in flight, and returns the task of its startup.</summary>
    private async Task<Task> BeginSnapshotAsync(MemberRole role = MemberRole.Replica)
    {
        _world.Network.SnapshotTransfer = _transfer.Task;
        await WriteAsync(30);
        Task joining = await BeginJoiningAsync(role);
        await _world.UntilAsync(() => Leader.CatchUps.Count == 1, "the start of the transfer");
        await _world.UntilAsync(() => Leader.Status.IsReplica(s_replica) == (role == MemberRole.Replica), "the role");
        return joining;
    }

    private async Task WriteAsync(int count)
    {
        for (int i = 0; i < count; i++)
            await ClusterWorld.PutAsync(Leader, $"k{_writes++ % 10}", new string('v', ValueBytes));
    }
}
