namespace EtcdNet.Benchmarks.Rows;

/// <summary>A metric of a <see cref="Measurement"/>.</summary>
/// <param name="Name">The name in tables, including the unit.</param>
/// <param name="Read">Extracts the value from a measurement.</param>
/// <param name="MoreIsBetter">Whether higher values are better.</param>
internal sealed record Figure(string Name, Func<Measurement, double> Read, bool MoreIsBetter = false)
{
    /// <summary>CPU time per request.</summary>
    public static Figure Cpu { get; } = new("CPU, µs", static run => run.CpuMicroseconds);

    /// <summary>CPU time of an idle member.</summary>
    public static Figure IdleCpu { get; } = new("CPU, µs a second", static run => run.CpuMicroseconds);

    /// <summary>Median latency.</summary>
    public static Figure P50 { get; } = new("p50, ms", static run => run.P50Milliseconds);

    /// <summary>99th percentile latency.</summary>
    public static Figure P99 { get; } = new("p99, ms", static run => run.P99Milliseconds);

    /// <summary>Throughput.</summary>
    public static Figure Rate { get; } = new("requests/s", static run => run.RequestsPerSecond, MoreIsBetter: true);

    /// <summary>Resident memory.</summary>
    public static Figure Resident { get; } = new("RSS, MiB", static run => run.ResidentMebibytes);

    /// <summary>Resident memory without mapped files.</summary>
    public static Figure Anonymous { get; } = new("anonymous, MiB", static run => run.PrivateMebibytes);
}

/// <summary>A figure that a row reports.</summary>
/// <param name="Figure">What is measured.</param>
/// <param name="Ratio">
/// The target for the ratio of EtcdNet's result to etcd's, or null. It is a maximum, or a minimum if higher values are
/// better.
/// </param>
internal sealed record Bound(Figure Figure, double? Ratio = null);
