using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Consensus;

/// <summary>Tests batching the proposals of requests that are read together.</summary>
public sealed class ProposalBatchTests
{
    private readonly LoopOfThree _member = new();
    private readonly List<IThreadPoolWorkItem> _atTheEnd = [];
    private readonly ProposalBatch _batch;

    public ProposalBatchTests() => _batch = new ProposalBatch(_member.Loop, _member.Pending);

    [Fact]
    public void They_share_one_message_to_each_member()
    {
        _member.Lead();
        _member.Sent.Clear();
        Add(1, 2, 3);
        _member.Settle();
        Assert.Empty(_member.Sent);

        Assert.Single(_atTheEnd).Execute();
        Add(4);
        _member.Settle();
        Assert.Equal([2UL, 3UL], _member.Sent.Select(static message => message.To).Order());
        Assert.All(_member.Sent, static message => Assert.Equal([1, 2, 3], message.Entries.Select(static entry => entry.Data.Span[0])));

        _atTheEnd[1].Execute();
        _member.Settle();
        Assert.Equal(4, _member.Sent[^1].Entries[^1].Data.Span[0]);
    }

    [Theory]
    [InlineData(64, 1)]
    [InlineData(1, 64 << 10)]
    public void Many_of_them_or_a_large_one_do_not_wait(int count, int bytes)
    {
        _member.Lead();
        ulong last = _member.Loop.Node.LastIndex;
        for (int i = 1; i < count; i++)
            Add(i, new byte[bytes]);
        _member.Settle();
        Assert.Equal(last, _member.Loop.Node.LastIndex);

        Add(count, new byte[bytes]);
        _member.Settle();
        Assert.Equal(last + (ulong)count, _member.Loop.Node.LastIndex);
    }

    [Fact]
    public void They_do_not_wait_for_a_place_that_is_held_up()
    {
        _member.Lead();
        ulong last = _member.Loop.Node.LastIndex;
        List<IThreadPoolWorkItem> elsewhere = [];
        Add(1);
        _batch.Add(Proposal(2, [2]), elsewhere.Add);
        Assert.Single(elsewhere).Execute();
        _member.Settle();
        Assert.Equal(last + 2, _member.Loop.Node.LastIndex);
    }

    [Fact]
    public async Task Their_clients_hear_that_the_member_has_stopped()
    {
        ValueTask<IMessage> first = _member.Pending.Add(1, null, new byte[] { 1 }, long.MaxValue).Task;
        ValueTask<IMessage> second = _member.Pending.Add(2, null, new byte[] { 2 }, long.MaxValue).Task;
        Add(1, 2);
        _member.Loop.Stop();
        Assert.Single(_atTheEnd).Execute();
        Assert.Equal(EtcdError.Stopped.Message, (await Assert.ThrowsAsync<EtcdException>(() => first.AsTask().WaitAsync(TimeSpan.FromSeconds(30)))).Message);
        Assert.Equal(EtcdError.Stopped.Message, (await Assert.ThrowsAsync<EtcdException>(() => second.AsTask().WaitAsync(TimeSpan.FromSeconds(30)))).Message);
    }

    private void Add(params byte[] ids)
    {
        foreach (byte id in ids)
            Add(id, [id]);
    }

    private void Add(int id, byte[] data) => _batch.Add(Proposal(id, data), _atTheEnd.Add);

    private static PendingProposal Proposal(int id, byte[] data) => new((ulong)id, new InternalRaftRequest(), data, long.MaxValue, isClientDeadline: false, client: null);
}
