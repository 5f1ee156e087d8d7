namespace EtcdNet.Benchmarks.Rows;

/// <summary>The timings of a completed load.</summary>
/// <param name="Seconds">The time from the first request to the last response.</param>
/// <param name="Milliseconds">The latencies in ascending order; empty if they were not recorded.</param>
internal sealed record Played(double Seconds, double[] Milliseconds)
{
    /// <summary>Returns the latency at the given quantile.</summary>
    public double Within(double share) => Milliseconds.Length == 0 ? double.NaN : Milliseconds[(int)(Milliseconds.Length * share)];

    /// <summary>Combines the timings of concurrent loads.</summary>
    public static Played Together(IReadOnlyCollection<Played> loads) =>
        new(loads.Max(static load => load.Seconds), [.. loads.SelectMany(static load => load.Milliseconds).Order()]);
}
