using EtcdNet.Simulation.Mutations;

namespace EtcdNet.Simulation.Tests;

/// <summary>Checks that the simulation detects every deliberate bug, using fixed seeds.</summary>
public sealed class MutationTests
{
    public static TheoryData<string> Names => [.. MutationTable.All.Select(static mutation => mutation.Name)];

    [Theory]
    [MemberData(nameof(Names))]
    public void A_bug_is_noticed(string name) =>
        Assert.NotNull(MutationTable.FirstToNotice(MutationTable.Find(name), Runs.DefaultLength));

    [Theory]
    [InlineData("replica-read-unconfirmed", 1, "linearizability")]
    [InlineData("replica-keeps-leader", 1, "still follows")]
    [InlineData("arbiter-never-campaigns", 2, "only the arbiter has the newest entry")]
    [InlineData("arbiter-keeps-leading", 2, "take over from the arbiter")]
    public void A_bug_in_a_role_fails_the_check_that_concerns_it(string name, int firstSeed, string symptom) =>
        Assert.Contains(
            Enumerable.Range(0, 50).Select(i =>
                Runs.Run(firstSeed + (7 * i), Runs.DefaultLength, MutationTable.Find(name)) ?? ""),
            failure => failure.Contains(symptom, StringComparison.Ordinal));

    [Fact]
    public void A_restart_that_undoes_a_change_of_access_fails_the_check_that_concerns_it() => Assert.StartsWith(
        "access:",
        MutationTable.FirstToNotice(new AccessBeforeCommitIsStored(), Runs.DefaultLength)?.Failure,
        StringComparison.Ordinal);

    [Fact]
    public void Each_bug_has_a_name_of_its_own()
    {
        Assert.Equal(MutationTable.All.Count, MutationTable.All.Select(static mutation => mutation.Name).Distinct().Count());
        Assert.All(MutationTable.All, static mutation => Assert.NotEmpty(mutation.What));
        Assert.True(MutationTable.All.Count >= 12);
    }
}
