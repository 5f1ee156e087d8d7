using EtcdNet.Raft;

namespace EtcdNet.Core.Tests.Stalls;

/// <summary>When an arbiter, which is member 3, gives up the leadership. All times are simulated.</summary>
public sealed class ArbiterHandoverTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void An_arbiter_hands_over_after_one_election_timeout(bool toEtcd)
    {
        var world = new StallWorld(1, -100, -100, StallWorld.Arbiter);
        world[1].IsEtcd = world[2].IsEtcd = toEtcd;
        MakeArbiterLead(world);

        world.RunUntil(() => world.Leader is 1 or 2, 1500);

        world.Run(60_000);
        Assert.Equal(2UL, world.Elections);
    }

    [Fact]
    public void An_arbiter_does_not_hurry_to_a_follower_that_lacks_committed_entries()
    {
        var world = new StallWorld(1, 100, 0, StallWorld.Arbiter);
        MakeArbiterLead(world);
        world.Delay = static message => message is { To: 1, Type: MessageType.App } ? 400 : 0;

        world.RunUntil(() => world.Leader is 1 or 2, 2500);

        Assert.Equal(2UL, world.Leader);
    }

    [Fact]
    public void An_arbiter_keeps_leading_while_only_it_reaches_both_servers()
    {
        var world = new StallWorld(1, 0, 0, StallWorld.Arbiter) { IsConnected = static (a, b) => a + b != 3 };

        world.Run(60_000);

        Assert.Equal((3UL, 1UL), (world.Leader, world.Elections));
        world.IsConnected = static (_, _) => true;
        world.RunUntil(() => world.Leader is 1 or 2, 1500);
    }

    private static void MakeArbiterLead(StallWorld world)
    {
        world[1].Loop.TransferLeader(3);
        world.RunUntil(() => world.Leader == 3, 1000);
    }
}
