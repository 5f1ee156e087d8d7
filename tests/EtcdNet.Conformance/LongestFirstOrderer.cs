using Xunit.Abstractions;

[assembly: TestCollectionOrderer("EtcdNet.Conformance.LongestFirstOrderer", "EtcdNet.Conformance")]

namespace EtcdNet.Conformance;

/// <summary>
/// Starts the longest test classes first. In xunit's random order, one of them can run alone at the end for a minute.
/// </summary>
public sealed class LongestFirstOrderer : ITestCollectionOrderer
{
    // Two classes run at a time. Patroni has short timeouts, so its two mostly idle classes start together.
    private static readonly Type[] s_longest =
    [
        typeof(Patroni.PatroniTests.Plain),
        typeof(Patroni.PatroniTests.Secure),
        typeof(EtcdCtl.SessionTests),
        typeof(Crash.KillRoundsTests),
        typeof(Differential.DifferentialTests),
        typeof(Documentation.PageTests),

        // These have the trait load=idle and run in a separate process. The ones that depend on timing start first,
        // while the Patroni tests leave the CPU free.
        typeof(Diagnostics.DoctorTimingTests),
        typeof(Diagnostics.DoctorClusterTests),
        typeof(Maintenance.AutoRecoveryTests),
        typeof(EtcdCtl.CheckPerfTests),
    ];

    /// <inheritdoc/>
    public IEnumerable<ITestCollection> OrderTestCollections(IEnumerable<ITestCollection> testCollections) =>
        testCollections.OrderBy(Rank);

    private static int Rank(ITestCollection collection)
    {
        int index = Array.FindIndex(
            s_longest, type => collection.DisplayName.EndsWith($" {type.FullName}", StringComparison.Ordinal));
        return index < 0 ? s_longest.Length : index;
    }
}
