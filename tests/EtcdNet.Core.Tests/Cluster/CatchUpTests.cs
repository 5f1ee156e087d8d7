using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.Storage.WriteAhead;
using ConfChange = EtcdNet.Protocol.Raftpb.ConfChange;
using ConfChangeType = EtcdNet.Protocol.Raftpb.ConfChangeType;

namespace EtcdNet.Core.Tests.Cluster;

/// <summary>
/// Tests that a follower catches up with one snapshot, and that the leader retains a limited amount of log for it.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "xunit disposes it through IAsyncLifetime.")]
public sealed class CatchUpTests : IAsyncLifetime
{
    private const int ValueBytes = 20_000;

    private readonly TaskCompletionSource _transfer = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly List<Task> _joining = [];
    private ClusterWorld _world = null!;
    private RunningMember _leader = null!;
    private ulong _commitAtTransfer;
    private int _keys;

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        _transfer.TrySetResult();
        await _world.DisposeAsync();
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(2, true)]
    public async Task One_slow_snapshot_is_enough_despite_trimming_and_checkpoints(int learners, bool asEtcd)
    {
        await StartAsync();
        _world.Network.SendsAsEtcd = asEtcd;
        for (int i = 0; i < learners; i++)
            await AddLearnerAsync(2 + i);
        await WriteUntilRetainedAsync();

        await CompleteAsync();

        Assert.Equal(learners, _world.Network.Snapshots);
        Assert.True(_leader.CatchUps is { EntriesRead: > 0, Abandoned: 0 });
    }

    [Fact]
    public async Task The_WAL_is_retained_while_the_follower_installs_and_few_messages_are_in_flight()
    {
        await StartAsync();
        var unacknowledged = new ConcurrentQueue<Message>();
        int emptyAppends = 0;
        await AddLearnerAsync(2);
        await WriteAsync(count: 24, valueBytes: 600_000);
        _world.Network.Drops = message =>
        {
            if (message is { Type: MessageType.App, Entries.Count: > 0 })
                unacknowledged.Enqueue(message);
            else if (message.Type == MessageType.App && !unacknowledged.IsEmpty)
                Interlocked.Increment(ref emptyAppends);
            // Responses stop once entries flow, as if the follower's disk had become slow.
            return message.Type == MessageType.AppResp && !unacknowledged.IsEmpty;
        };
        _transfer.SetResult();

        await _world.UntilAsync(() => unacknowledged.Count >= 8, "a full window");
        Volatile.Write(ref emptyAppends, 0);
        await _world.UntilAsync(() => Volatile.Read(ref emptyAppends) >= 5, "several heartbeats on a full window");
        Assert.Equal(8, unacknowledged.Count);
        Assert.All(unacknowledged, static sent => Assert.True(sent.Entries.Sum(entry => entry.Data.Length) <= 1 << 20));
        Assert.InRange(_leader.CatchUps.EntriesRead, 8, 12);

        _world.Network.Drops = null;
        await CompleteAsync();
        Assert.Equal(1, _world.Network.Snapshots);
    }

    [Fact]
    public async Task A_follower_that_restarts_during_its_catch_up_needs_no_second_snapshot()
    {
        await StartAsync();
        await AddLearnerAsync(2);
        await WriteUntilRetainedAsync();
        _world.Network.Drops = static message => message is { Type: MessageType.App, Entries.Count: > 0 };
        _transfer.SetResult();
        await _world.UntilAsync(() => _world[2].Status.Current.AppliedIndex > 0, "the snapshot's installation");

        await _world.StopAsync(2);
        await WriteAsync(count: 30);
        _world.Network.Drops = null;
        _joining[0] = _world.StartAsync(2, joins: true);

        await CompleteAsync();
        Assert.Equal(1, _world.Network.Snapshots);
    }

    [Fact]
    public async Task The_stall_limit_does_not_apply_to_the_transfer_but_ends_the_retention_afterwards()
    {
        TimeSpan limit = TimeSpan.FromMilliseconds(300);
        await StartAsync(stallLimit: limit);
        await AddLearnerAsync(2);
        long began = TimeProvider.System.GetTimestamp();
        await WriteUntilRetainedAsync();
        while (TimeProvider.System.GetElapsedTime(began) < 2 * limit)
            await WriteAsync(count: 1, valueBytes: 10);
        Assert.True(_leader.CatchUps is { Count: 1, Abandoned: 0 });

        _world.Network.Drops = static message => message.To == ClusterWorld.IdOf(1);
        _transfer.SetResult();
        await _world.UntilAsync(() => _leader.CatchUps.Abandoned > 0, "the stall limit");

        _world.Network.Drops = null;
        await CompleteAsync();
    }

    [Fact]
    public async Task A_full_disk_ends_the_retention_instead_of_raising_NOSPACE()
    {
        await StartAsync();
        await AddLearnerAsync(2);
        await WriteUntilRetainedAsync();

        // Report less free space than the reserve until a retained segment is deleted.
        Testing.SimDisk disk = _world.DiskOf(1);
        string retained = FirstSegmentAfterSnapshot();
        disk.FreeIn = _ => disk.FileExists(retained) ? 10 << 20 : long.MaxValue;
        await WriteAsync(count: 10);

        Assert.Empty(_leader.Machine.Alarms.Get(AlarmType.Nospace));
        Assert.Equal(1, _leader.Parts.Capacity.WalRetention.DroppedHolds);
        await _world.UntilAsync(() => _leader.CatchUps.Abandoned == 1, "the end of the catch-up");
        await CompleteAsync();
        Assert.Equal(2, _world.Network.Snapshots);
    }

    [Fact]
    public async Task A_damaged_WAL_costs_another_snapshot_and_does_not_stop_the_leader()
    {
        await StartAsync();
        await AddLearnerAsync(2);
        await WriteUntilRetainedAsync();
        _world.DiskOf(1).Corrupt(FirstSegmentAfterSnapshot(), static bytes => bytes[1000] ^= 1);

        await CompleteAsync();

        Assert.Equal((2, 1), (_world.Network.Snapshots, _leader.CatchUps.Abandoned));
    }

    [Fact]
    public async Task Removing_the_follower_ends_the_retention()
    {
        await StartAsync();
        await AddLearnerAsync(2);
        await WriteUntilRetainedAsync();

        var removal = new ConfChange { Type = ConfChangeType.ConfChangeRemoveNode, NodeId = ClusterWorld.IdOf(2) };
        await ClusterWorld.ChangeAsync(_leader, removal);

        await AwaitNoRetentionAsync();
        Assert.Equal(0, _leader.CatchUps.Abandoned);
    }

    [Fact]
    public async Task A_former_leader_retains_nothing_and_the_new_one_completes_the_catch_up()
    {
        await StartAsync(voters: 3);
        await AddLearnerAsync(4);
        await WriteUntilRetainedAsync();

        ulong successor = ClusterWorld.IdOf((_world.NumberOf(_leader) % 3) + 1);
        await _world.UntilAsync(
            () =>
            {
                _leader.Consensus.Loop.TransferLeader(successor);
                return _leader.Status.Current.Leader == successor;
            },
            "another leader");

        await AwaitNoRetentionAsync();
        _leader = await _world.LeaderAsync();
        await _world.UntilAsync(() => _leader.CatchUps.Count > 0, "the start of the next transfer");
        await WriteUntilRetainedAsync();
        await CompleteAsync();
    }

    [Fact]
    public async Task A_follower_with_a_slow_applier_accepts_only_a_limited_backlog()
    {
        const int BacklogBytes = 100_000;
        _world = new ClusterWorld(3) { Adjust = static options => options with { CatchUpBytes = BacklogBytes / 2 } };
        await _world.StartAllAsync();
        _leader = await _world.LeaderAsync();
        await WriteAsync(count: 1);
        await _world.AgreeAsync();
        RunningMember follower = _world.Running.First(member => member != _leader);
        ulong before = follower.Status.Current.CommitIndex;
        follower.RunOnApplier(_transfer.Task.Wait);

        for (int i = 0; i < 200; i++)
        {
            await WriteAsync(count: 1);
            // The limit counts only stored entries, so a follower that pauses would accept all of them.
            await _world.StoreReceivedAsync(follower);
        }


        // Messages that were accepted before the limit was reached may add to it.
        Assert.InRange(follower.Status.Current.CommitIndex - before, 0UL, 100UL);
        _transfer.SetResult();
        await _world.AgreeAsync();
    }

    private async Task StartAsync(int voters = 1, TimeSpan? stallLimit = null)
    {
        _world = new ClusterWorld(voters)
        {
            Adjust = options => options with
            {
                LogSegmentBytes = 64 << 10,
                MaxLearners = 2,
                CatchUpStallLimit = stallLimit ?? options.CatchUpStallLimit,
            },
        };
        _world.Network.SnapshotTransfer = _transfer.Task;
        await _world.StartAllAsync();
        _leader = await _world.LeaderAsync();
        await WriteAsync(count: 30);
    }

    /// <summary>Adds and starts a learner, and returns when its snapshot is in flight.</summary>
    private async Task AddLearnerAsync(int number)
    {
        await ClusterWorld.ChangeAsync(_leader, ClusterWorld.Adding(number, learner: true));
        _joining.Add(_world.StartAsync(number, joins: true));
        await _world.UntilAsync(() => _leader.CatchUps.Count == _joining.Count, "the start of the transfer");
        _commitAtTransfer = _leader.Status.Current.CommitIndex;
    }

    private async Task WriteAsync(int count, int valueBytes = ValueBytes)
    {
        for (int i = 0; i < count; i++)
            await ClusterWorld.PutAsync(_leader, $"k{_keys++ % 10}", new string('v', valueBytes));
    }

    /// <summary>Writes until checkpoints would have released several segments that the follower needs.</summary>
    private async Task WriteUntilRetainedAsync()
    {
        for (int i = 0; _leader.Parts.Capacity.WalRetention.RetainedBytes < 10 * ValueBytes; i++)
        {
            Assert.True(i < 5000, "the leader retains no WAL segments");
            await WriteAsync(count: 1);
            await _world.UntilAsync(() => !_leader.Housekeeping.IsReclaimingSpace, "the checkpoint");
        }
    }

    /// <summary>Lets the transfers finish, and waits until all members agree and nothing is retained.</summary>
    private async Task CompleteAsync()
    {
        _transfer.TrySetResult();
        await Task.WhenAll(_joining);
        await _world.AgreeAsync();
        await AwaitNoRetentionAsync();
    }

    private Task AwaitNoRetentionAsync() => _world.UntilAsync(
        () => _leader is { CatchUps.Count: 0, Parts.Capacity.WalRetention.RetainedBytes: 0 },
        "the release of the retained WAL");

    /// <summary>Chooses by name, because older segments that await their deletion may still be on the disk.</summary>
    private string FirstSegmentAfterSnapshot() => _world.DiskOf(1).Files().First(path =>
        path.Contains("/wal/", StringComparison.Ordinal)
        && WalSegmentHeader.TryParseName(Path.GetFileName(path), out _, out ulong firstIndex)
        && firstIndex > _commitAtTransfer);
}
