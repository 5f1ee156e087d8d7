using System.Runtime.CompilerServices;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Tests.Consensus;

/// <summary>Tests that the entries in a member's queues stay within their byte limits.</summary>
public sealed class EntryLimitsTests
{
    private const int Large = 10_000;

    // A member may have two large proposals in flight. A leader appends six and holds nine more.
    private static readonly EntryLimits s_limits = new(18 * Large);

    private readonly LoopOfThree _member = new(s_limits);

    public EntryLimitsTests() => _member.State.PublishConfiguration(new ConfState { Voters = [1, 2, 3] });

    [Fact]
    public void Large_proposals_wait_for_earlier_ones_even_if_those_were_abandoned()
    {
        _member.HearOfLeader3(term: 3);
        for (byte id = 1; id <= 6; id++)
            Propose(id, id == 6 ? 100 : Large);
        Assert.Equal([6, 1, 2], Forwarded());

        _member.Pending.GiveUp(1);
        _member.Pending.GiveUp(3);
        Assert.Empty(Forwarded());
        Assert.False(_member.Pending.IsUnsettled(3));

        _member.Pending.Remove(1);
        Assert.Equal([4], Forwarded());

        // The others were lost in transit.
        for (int tick = 0; tick < ProposalWindow.ExpiryTicks; tick++)
        {
            _member.Time.Advance(LoopOfThree.TickInterval);
            _member.HearOfLeader3(term: 3);
            _member.Settle();
        }
        Assert.Equal([5], Forwarded());
    }

    [Fact]
    public void A_lost_leader_fails_the_sent_proposals_but_not_an_earlier_one_that_waits()
    {
        _member.HearOfLeader3(term: 3);
        for (byte id = 1; id <= 4; id++)
            Propose(id, id == 4 ? 100 : Large);
        Assert.Equal([4, 1, 2], Forwarded());
        ProposedIds sent = _member.Loop.Queued.CaptureProposed();
        Assert.Equal(3, _member.Pending.FailUpTo(sent.Last, EtcdError.Timeout.ToException(), sent.Queued));
        Assert.Equal([3], Forwarded());
    }

    [Fact]
    public void A_lost_proposal_does_not_keep_the_room_of_later_ones()
    {
        _member.HearOfLeader3(term: 3);
        for (byte id = 1; id <= 4; id++)
            Propose(id, Large);
        Assert.Equal([1, 2], Forwarded());
        _member.Pending.Remove(2);
        Assert.Equal([3], Forwarded());
    }

    [Fact]
    public void Forwarded_batches_are_split_by_size_and_small_proposals_travel_separately()
    {
        var member = new LoopOfThree(new EntryLimits(100 << 20));
        member.HearOfLeader3(term: 3);
        ulong id = 0;
        foreach (int bytes in (int[])[1_500_000, 10, 500_000, 500_000, 10, 500_000])
            member.Loop.Propose(++id, new byte[bytes]);
        member.Settle();
        Assert.Equal(
            [20L, 1_500_000, 1_000_000, 500_000],
            member.Sent.Where(static message => message.Type == MessageType.Prop).Select(EntryLimits.PayloadOf));
    }

    [Theory]
    [InlineData(ProposalWindow.ExpiryTicks - 1, 9)]
    [InlineData(ProposalWindow.ExpiryTicks, 0)]
    public void A_former_leader_forwards_only_recent_proposals_and_reports_the_others(int ticks, int forwarded)
    {
        int dropped = 0;
        _member.Loop.Forwarded.Dropped = () => dropped++;
        _member.Lead();
        for (int i = 0; i < 6 + 10; i++)
            _member.Loop.Step(FromPeer(Large));
        _member.Settle();
        for (int tick = 0; tick < ticks; tick++)
        {
            _member.Time.Advance(LoopOfThree.TickInterval);
            _member.Settle();
        }
        _member.HearOfLeader3(term: 4);
        Assert.Equal(forwarded, Forwarded().Length);
        Assert.Equal(10 - forwarded, dropped);
    }

    [Fact]
    public void Large_proposals_leave_room_for_small_ones_in_the_mailbox_and_during_a_transfer()
    {
        _member.Lead();
        Assert.True(_member.Loop.TryAdmit(FromPeer(9 * Large)));
        Assert.False(_member.Loop.TryAdmit(FromPeer(Large)));
        Assert.True(_member.Loop.TryAdmit(FromPeer(100)));

        _member.Loop.TransferLeader(3);
        foreach (int bytes in (int[])[9 * Large, Large, 100])
            _member.Loop.Step(FromPeer(bytes));
        _member.HearOfLeader3(term: 4);
        Assert.Equal(2, Forwarded().Length);
    }

    [Fact]
    public void A_proposal_that_is_bound_to_a_term_does_not_wait_and_is_never_forwarded()
    {
        _member.Lead();
        for (byte id = 1; id <= 3; id++)
            Propose(id, Large);
        _member.Loop.ProposeAsLeader(4, Register(4, Large), term: 3);
        _member.Settle();
        Assert.Equal(3UL * Large, _member.Loop.Node.UnappliedBytes);

        _member.HearOfLeader3(term: 4);
        _member.Pending.FailUpTo(2, EtcdError.Timeout.ToException());
        Assert.Equal([3], Forwarded());
    }

    [Fact]
    public void A_leader_holds_a_limited_amount_of_forwarded_proposals_and_lets_small_ones_pass()
    {
        _member.Lead();
        ulong first = _member.Loop.Node.LastIndex;
        for (int i = 0; i <= 30; i++)
        {
            Entry[] entries = [new(EntryType.Normal, 0, 0, new byte[i == 30 ? 100 : Large])];
            _member.Loop.Step(new Message { Type = MessageType.Prop, From = 2, To = 1, Entries = entries });
        }
        _member.Settle();
        Assert.Equal((6UL * Large) + 100, _member.Loop.Node.UnappliedBytes);

        for (int round = 0; round < 10; round++)
        {
            _member.Acknowledge();
            foreach (Message response in _member.Committed.SelectMany(static work => work.Responses))
                _member.Loop.Step(response);
            _member.Committed.Clear();
            _member.Settle();
        }
        Assert.Equal(first + 6 + 1 + 9, _member.Loop.Node.LastIndex);
    }

    [Fact]
    public void Raft_does_not_keep_a_large_entry_alive_once_it_is_durable()
    {
        var member = new LoopOfThree();
        WeakReference data = Write(member);
        GC.Collect();
        Assert.False(data.IsAlive);
        GC.KeepAlive(member);

        [MethodImpl(MethodImplOptions.NoInlining)]
        static WeakReference Write(LoopOfThree member)
        {
            member.Lead();
            byte[] data = new byte[500_000];
            member.Loop.Propose(1, data);
            member.Settle();
            member.Loop.Propose(2, new byte[1]);
            member.Settle();
            member.Sent.Clear();
            member.Committed.Clear();
            member.TrimLog();
            return new WeakReference(data);
        }
    }

    [Fact]
    public async Task A_slow_follower_gets_limited_bytes_and_catches_up_without_a_snapshot()
    {
        await using var world = new ClusterWorld(3)
        {
            Adjust = static options => options with
            {
                Entries = new EntryLimits(4 << 20),
                CatchUpEntries = 1000,
                CatchUpBytes = 3 << 20,
            },
        };
        await world.StartAllAsync();
        RunningMember leader = await world.LeaderAsync();
        await world.AgreeAsync();
        ulong slow = world.Running.First(member => member != leader).Peers.MemberId;
        long sent = 0;
        world.Network.Drops = message =>
        {
            if (message.Type == MessageType.App && message.To == slow)
                Interlocked.Add(ref sent, EntryLimits.PayloadOf(message));
            return message.Type == MessageType.AppResp && message.From == slow;
        };

        for (int i = 0; i < 50; i++)
            await ClusterWorld.PutAsync(leader, "k", new string('v', 100_000));
        Assert.InRange(Volatile.Read(ref sent), 900_000, 1_200_000);

        world.Network.Drops = null;
        await world.AgreeAsync();
        Assert.Equal(0, world.Network.Snapshots);
        await world.UntilAsync(() => leader.CatchUps is { EntriesRead: > 0, Count: 0 }, "the end of the catch-up");
    }

    [Fact]
    public async Task A_throttled_follower_that_rejects_an_append_catches_up_without_a_snapshot()
    {
        await using var world = new ClusterWorld(3)
        {
            Adjust = static options => options with
            {
                Entries = new EntryLimits(4 << 20),
                CatchUpEntries = 1000,
                CatchUpBytes = 3 << 20,
            },
        };
        await world.StartAllAsync();
        RunningMember leader = await world.LeaderAsync();
        await world.AgreeAsync();
        ulong slow = world.Running.First(member => member != leader).Peers.MemberId;
        world.Network.Drops = message => message.Type == MessageType.App && message.To == slow;
        for (int i = 0; i < 12; i++)
            await ClusterWorld.PutAsync(leader, "k", new string('v', 100_000));

        var rejected = new TaskCompletionSource();
        world.Network.Drops = message =>
        {
            if (message is { Type: MessageType.AppResp, Reject: true })
                rejected.TrySetResult();
            return message is { Type: MessageType.App, Entries.Count: > 0 } && message.To == slow;
        };
        await world.UntilAsync(() => rejected.Task.IsCompleted, "a rejection");
        for (int i = 0; i < 38; i++)
            await ClusterWorld.PutAsync(leader, "k", new string('v', 100_000));

        world.Network.Drops = null;
        await world.AgreeAsync();
        Assert.Equal(0, world.Network.Snapshots);
    }

    [Fact]
    public async Task A_follower_with_a_frozen_disk_accepts_limited_bytes()
    {
        await using var world = new ClusterWorld(3)
        {
            Adjust = static options => options with { Entries = s_limits, CatchUpEntries = 1000 },
        };
        await world.StartAllAsync();
        RunningMember leader = await world.LeaderAsync();
        await world.AgreeAsync();
        RunningMember follower = world.Running.First(member => member != leader);
        ulong before = follower.Status.Current.CommitIndex;
        var thawed = new TaskCompletionSource();
        world.DiskOf(world.NumberOf(follower)).BeforeChange = (_, _) => thawed.Task.Wait(Deadline.Limit);

        for (int i = 0; i < 80; i++)
            await ClusterWorld.PutAsync(leader, "k", new string('v', Large));
        ulong accepted = follower.Status.Current.CommitIndex - before;
        thawed.SetResult();

        Assert.InRange(accepted, 0UL, 40UL);
        await world.AgreeAsync();
    }

    private static Message FromPeer(int bytes) => new()
    {
        Type = MessageType.Prop, From = 2, To = 1, Entries = [new Entry(EntryType.Normal, 0, 0, new byte[bytes])],
    };

    private void Propose(byte id, int bytes) => _member.Loop.Propose(id, Register(id, bytes));

    private byte[] Register(byte id, int bytes)
    {
        byte[] data = new byte[bytes];
        data[0] = id;
        _member.Pending.Add(id, null, data, long.MaxValue);
        return data;
    }

    private byte[] Forwarded()
    {
        _member.Settle();
        byte[] ids =
        [
            .. _member.Sent.Where(static message => message.Type == MessageType.Prop)
                .SelectMany(static message => message.Entries).Select(static entry => entry.Data.Span[0]),
        ];
        _member.Sent.Clear();
        return ids;
    }
}
