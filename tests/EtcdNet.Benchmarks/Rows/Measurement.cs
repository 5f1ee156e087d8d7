namespace EtcdNet.Benchmarks.Rows;

/// <summary>
/// The result of one run of a row. CPU time is user plus system time per request, and resident memory is read after the
/// run. Both are summed over all members.
/// </summary>
internal sealed record Measurement(
    double RequestsPerSecond, double P50Milliseconds, double P99Milliseconds, double CpuMicroseconds,
    double ResidentMebibytes, double PrivateMebibytes)
{
    /// <summary>The counts per request, if the <see cref="RunPlan"/> asks for them.</summary>
    public Counts? Counts { get; init; }

    /// <summary>The system calls per request, if the <see cref="RunPlan"/> asks for them.</summary>
    public double SystemCalls { get; init; } = double.NaN;
}
