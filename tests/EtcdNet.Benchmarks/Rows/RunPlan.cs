namespace EtcdNet.Benchmarks.Rows;

/// <summary>How often and how long a row runs on each server.</summary>
/// <param name="Rounds">The number of measured runs, after one that warms the server up.</param>
/// <param name="Divisor">Divides the row's number of requests.</param>
internal sealed record RunPlan(int Rounds, int Divisor)
{
    /// <summary>Whether a measurement includes <see cref="Measurement.Counts"/>, which only EtcdNet has.</summary>
    public bool Counts { get; init; }

    /// <summary>Whether it includes <see cref="Measurement.SystemCalls"/>, which adds to the CPU time.</summary>
    public bool CountsSystemCalls { get; init; }
}
