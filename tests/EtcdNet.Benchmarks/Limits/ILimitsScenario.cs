namespace EtcdNet.Benchmarks.Limits;

/// <summary>A benchmark scenario that pushes one dimension, such as watchers or leases, to a large size.</summary>
internal interface ILimitsScenario
{
    /// <summary>The scenario's name on the command line.</summary>
    string Word { get; }

    /// <summary>The heading of the result table.</summary>
    string Title { get; }

    /// <summary>Returns the additional server flags that the scenario needs.</summary>
    /// <param name="plain">The server's plaintext client URL.</param>
    IReadOnlyList<string> ArgumentsFor(Uri plain) => [];

    /// <summary>Runs the scenario against an empty, idle server.</summary>
    Task RunAsync(LimitsRun run);
}
