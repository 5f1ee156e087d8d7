using EtcdNet.Raft;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;
using ConfChange = EtcdNet.Protocol.Raftpb.ConfChange;
using ConfChangeType = EtcdNet.Protocol.Raftpb.ConfChangeType;

namespace EtcdNet.Core.Tests.Consensus;

/// <summary>
/// Tests that leader-only proposals, such as lease expirations, are never forwarded to another leader.
/// </summary>
public sealed class ProposeAsLeaderTests
{
    private readonly LoopOfThree _member = new();

    [Fact]
    public async Task A_former_leader_passes_on_what_clients_want_and_not_what_it_had_decided()
    {
        // The member led in term 2 and stalled. The first message it then receives is the new leader's heartbeat.
        ValueTask<IMessage> decided = Wait(1);
        ValueTask<IMessage> wanted = Wait(2);
        _member.HearOfLeader3(term: 3);
        Assert.True(_member.Loop.ProposeAsLeader(1, new byte[] { 1 }, term: 2));
        Assert.True(_member.Loop.Propose(2, new byte[] { 2 }));
        _member.Loop.RunOnce();

        await AssertNotLeaderAsync(decided);
        Assert.False(wanted.IsCompleted);
        Assert.Equal([2], Forwarded());
    }

    [Fact]
    public async Task Whether_a_member_leads_counts_when_the_batch_is_proposed()
    {
        _member.Lead();
        ulong last = _member.Loop.Node.LastIndex;
        ValueTask<IMessage> decided = Wait(1);
        _member.Loop.ProposeAsLeader(1, new byte[] { 1 }, term: 3);
        _member.HearOfLeader3(term: 4);
        _member.Loop.RunOnce();

        await AssertNotLeaderAsync(decided);
        Assert.Equal(last, _member.Loop.Node.LastIndex);
    }

    [Fact]
    public async Task A_configuration_change_is_appended_only_in_the_term_that_decided_it()
    {
        byte[] change = new ConfChange { Type = ConfChangeType.ConfChangeAddLearnerNode, NodeId = 4 }.ToPayload();
        _member.Lead();
        ulong last = _member.Loop.Node.LastIndex;
        _ = Wait(1).Preserve();
        _member.Loop.ProposeConfChangeAsLeader(1, EntryType.ConfChange, change, term: 3);
        _member.Settle();
        Assert.Equal(last + 1, _member.Loop.Node.LastIndex);

        ValueTask<IMessage> late = Wait(2);
        _member.Loop.ProposeConfChangeAsLeader(2, EntryType.ConfChange, change, term: 3);
        _member.HearOfLeader3(term: 4);
        _member.Settle();
        await AssertNotLeaderAsync(late);
        Assert.Empty(Forwarded());
    }

    [Fact]
    public async Task Without_a_leader_the_answer_does_not_wait_for_one()
    {
        ValueTask<IMessage> decided = Wait(1);
        _member.Loop.ProposeAsLeader(1, new byte[] { 1 }, term: 2);
        _member.Loop.RunOnce();
        await AssertNotLeaderAsync(decided);
    }

    [Fact]
    public void Hundreds_of_them_and_the_writes_of_clients_share_one_message_to_each_member()
    {
        _member.Lead();
        _member.Sent.Clear();
        for (ulong id = 1; id <= 300; id++)
        {
            _ = Wait(id).Preserve();
            if (id % 3 == 0)
                _member.Loop.Propose(id, BitConverter.GetBytes(id));
            else
                _member.Loop.ProposeAsLeader(id, BitConverter.GetBytes(id), term: 3);
        }
        _member.Loop.RunOnce();

        Assert.Equal([2UL, 3UL], _member.Sent.Select(static message => message.To).Order());
        Assert.All(_member.Sent, static message => Assert.Equal(
            Enumerable.Range(1, 300).Select(static id => (ulong)id), message.Entries.Select(static entry => BitConverter.ToUInt64(entry.Data.Span))));
    }

    [Fact]
    public async Task Writes_that_a_leader_held_while_it_handed_over_do_not_count_as_lost_with_it()
    {
        _member.Lead();
        // With concurrent clients, the higher ID may arrive first.
        Write(8);
        Write(11);
        _member.Settle();
        _member.Loop.TransferLeader(3);
        _member.Settle();
        Write(10);
        Write(12);
        Write(13);
        ValueTask<IMessage> decided = Wait(21);
        _member.Loop.ProposeAsLeader(21, new byte[] { 21 }, term: 3);
        _member.Settle();
        await AssertNotLeaderAsync(decided);
        _member.HearOfLeader3(term: 4);
        _member.Settle();

        Assert.Equal([10, 12, 13], Forwarded());
        // Simulate applying the new leader's first entry.
        var sent = Assert.Single(_member.LeaderChanges, static change => change.Leader == 3).Proposed;
        _member.Pending.FailUpTo(sent.Last, EtcdError.TimeoutDueToLeaderFail.ToException(), sent.Queued);
        Assert.All([10UL, 12UL, 13UL], id => Assert.True(_member.Pending.Contains(id), $"{id} was held and has failed"));
        Assert.False(_member.Pending.Contains(8));
        Assert.False(_member.Pending.Contains(11));
    }

    private void Write(byte id)
    {
        _ = Wait(id).Preserve();
        _member.Loop.Propose(id, new[] { id });
    }

    private ValueTask<IMessage> Wait(ulong id) => _member.Pending.Add(id, null, default, long.MaxValue).Task;

    private IEnumerable<byte> Forwarded() =>
        _member.Sent.Where(static message => message.Type == MessageType.Prop).SelectMany(static message => message.Entries).Select(static entry => entry.Data.Span[0]);

    private static async Task AssertNotLeaderAsync(ValueTask<IMessage> decided)
    {
        Assert.True(decided.IsCompleted, "it waits");
        EtcdException refused = await Assert.ThrowsAsync<EtcdException>(async () => await decided);
        Assert.Equal(EtcdError.NotLeader.Message, refused.Message);
    }
}
