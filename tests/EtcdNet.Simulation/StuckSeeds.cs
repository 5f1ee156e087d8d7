using EtcdNet.Simulation.Mutations;

namespace EtcdNet.Simulation;

/// <summary>
/// Lists the runs that may end without a leader, because a joint configuration has lost its quorum. A server never
/// proposes a joint change, so it cannot reach this state.
/// </summary>
internal static class StuckSeeds
{
    /// <summary>The start of the failure message of a stuck run, and the end of the trace of a listed one.</summary>
    public const string Symptom = "a joint configuration has lost its quorum";

    /// <summary>The seeds whose traces have been checked. A test requires each to be stuck.</summary>
    public static IReadOnlyList<int> All { get; } = [951955];

    /// <summary>Whether a run is listed. Another length or a mutation makes a different run of the same seed.</summary>
    public static bool Allows(int seed, long length, Mutation mutation) =>
        All.Contains(seed) && length == Runs.DefaultLength && mutation == Mutation.None;

    /// <summary>Whether a failure message reports only that the run is stuck.</summary>
    public static bool IsStuck(string failure) => failure.StartsWith(Symptom, StringComparison.Ordinal);

    /// <summary>Returns the failure of a stuck run that is not listed.</summary>
    public static SimulationFailure Unlisted(int seed, SimulationFailure liveness) => new(
        $"{Symptom} in a run that is not listed. Trace it with 'dotnet run -c Release --project "
        + $"tests/EtcdNet.Simulation -- {seed}'. If a joint change removed at least half of the voters, and only "
        + "members with shorter logs learned that it ended, add the seed to StuckSeeds.All. Otherwise, this is a bug. "
        + $"The list does not apply with --steps or --mutation.\n{liveness.Message}");
}
