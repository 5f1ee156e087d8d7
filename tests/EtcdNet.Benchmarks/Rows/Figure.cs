namespace EtcdNet.Benchmarks.Rows;

/// <summary>One of the figures of a <see cref="Measurement"/>.</summary>
/// <param name="Name">For the tables, with its unit.</param>
/// <param name="Read">Takes it out of a measurement.</param>
/// <param name="MoreIsBetter">Whether the larger one wins.</param>
internal sealed record Figure(string Name, Func<Measurement, double> Read, bool MoreIsBetter = false)
{
    /// <summary>Processor time.</summary>
    public static Figure Cpu { get; } = new("CPU, µs", static run => run.CpuMicroseconds);

    /// <summary>Processor time of a member that nobody asks for anything.</summary>
    public static Figure IdleCpu { get; } = new("CPU, µs a second", static run => run.CpuMicroseconds);

    /// <summary>Median latency.</summary>
    public static Figure P50 { get; } = new("p50, ms", static run => run.P50Milliseconds);

    /// <summary>Latency of the slowest hundredth.</summary>
    public static Figure P99 { get; } = new("p99, ms", static run => run.P99Milliseconds);

    /// <summary>Throughput.</summary>
    public static Figure Rate { get; } = new("requests/s", static run => run.RequestsPerSecond, MoreIsBetter: true);

    /// <summary>Resident memory.</summary>
    public static Figure Resident { get; } = new("RSS, MiB", static run => run.ResidentMebibytes);
}

/// <summary>What the ratio of EtcdNet's figure to etcd's has to be: at most this, or at least where more is better; null: nothing is asked of it.</summary>
/// <param name="Figure">What is measured.</param>
/// <param name="Ratio">The target for the epoll transport.</param>
/// <param name="KestrelRatio">The target for the kestrel transport.</param>
internal sealed record Bound(Figure Figure, double? Ratio, double? KestrelRatio = null);
