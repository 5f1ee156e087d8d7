using EtcdNet.Raft;

namespace EtcdNet.Core.Tests.Consensus;

public sealed class ReadContextTests
{
    [Fact]
    public void Each_try_of_a_round_has_a_name_of_its_own_and_any_answer_confirms_it()
    {
        var world = new LoopOfThree();
        world.HearOfLeader3(term: 3);
        world.Loop.ReadIndex(7);
        world.Loop.ReadIndex(7);
        world.Settle();
        Message[] tries = [.. world.Sent.Where(static message => message.Type == MessageType.ReadIndex)];
        Assert.Equal(2, tries.DistinctBy(static message => Convert.ToHexString(message.Entries[0].Data.Span)).Count());

        foreach (Message one in tries)
            world.Loop.Step(new Message { Type = MessageType.ReadIndexResp, From = 3, To = 1, Term = 3, Index = 5, Entries = one.Entries });
        world.Settle();
        Assert.Equal([(7UL, 5UL), (7UL, 5UL)], world.Confirmed);
    }
}
