using EtcdNet.Simulation.Mutations;

namespace EtcdNet.Simulation.Tests;

/// <summary>Tests that only the listed runs may end in a joint configuration without a quorum.</summary>
public sealed class StuckSeedTests
{
    // One more microsecond of faults takes a run off the list, and leaves it stuck.
    private const long UnlistedLength = Runs.DefaultLength + 1;

    public static TheoryData<int> Listed => [.. StuckSeeds.All];

    [Theory]
    [MemberData(nameof(Listed))]
    public void A_listed_seed_is_stuck_and_passes(int seed)
    {
        var world = new World(seed, told: true);
        world.Run(Runs.DefaultLength);
        Assert.True(
            world.Story.Contains(StuckSeeds.Symptom, StringComparison.Ordinal),
            $"seed {seed} is no longer stuck; remove it from StuckSeeds.All");
    }

    [Fact]
    public void An_unlisted_stuck_run_fails()
    {
        string? failure = Runs.Run(StuckSeeds.All[0], UnlistedLength);
        Assert.StartsWith(StuckSeeds.Symptom, failure, StringComparison.Ordinal);
        Assert.Contains("add the seed to StuckSeeds.All", failure, StringComparison.Ordinal);
    }

    [Fact]
    public void The_list_covers_neither_other_seeds_nor_mutations()
    {
        Assert.False(StuckSeeds.Allows(StuckSeeds.All.Max() + 1, Runs.DefaultLength, Mutation.None));
        Assert.False(StuckSeeds.Allows(StuckSeeds.All[0], Runs.DefaultLength, MutationTable.All[0]));
    }

    [Fact]
    public void A_stuck_run_does_not_count_as_the_detection_of_a_bug() =>
        Assert.Empty(MutationTable.Detections(StuckSeeds.All[0], 1, UnlistedLength, Mutation.None));
}
