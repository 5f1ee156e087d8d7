namespace EtcdNet.Simulation;

/// <summary>
/// Describes the runs that end without a leader, because a joint configuration has lost its quorum. A server never
/// proposes a joint change, so it cannot reach this state.
/// </summary>
internal static class StuckRuns
{
    private const string Symptom = "a joint configuration has lost its quorum";

    /// <summary>Whether a failure message reports only that the run is stuck.</summary>
    public static bool IsStuck(string failure) => failure.StartsWith(Symptom, StringComparison.Ordinal);

    /// <summary>Returns the failure of a stuck run.</summary>
    public static SimulationFailure Failure(int seed, SimulationFailure liveness) => new(
        $"{Symptom}. Trace the run with 'dotnet run -c Release --project tests/EtcdNet.Simulation -- {seed}'. This is "
        + "a bug, unless a joint change removed at least half of the voters, and only members with shorter logs "
        + $"learned that it ended.\n{liveness.Message}");
}
