namespace EtcdNet.Benchmarks.Wide;

/// <summary>The costs of one row on both sides, and on the empty service if the row has a floor.</summary>
internal sealed record WideResult(
    string Kind, string Name, string? Beside, bool IsBcrypt, Cost EtcdNet, Cost Baseline, Cost? Floor)
{
    /// <summary>The highest CPU ratio that meets the target.</summary>
    public const double CpuRatioMax = 0.5;

    /// <summary>A row that is this close to the floor meets the target at any CPU ratio.</summary>
    public const double FloorRatioMax = 1.25;

    /// <summary>The difference up to which a bcrypt row is level with etcd.</summary>
    private const double BcryptTolerance = 1.1;

    /// <summary>EtcdNet's CPU time per operation relative to the baseline's.</summary>
    public double CpuRatio => EtcdNet.CpuMicroseconds / Baseline.CpuMicroseconds;

    /// <summary>EtcdNet's rate relative to the baseline's.</summary>
    public double RateRatio => EtcdNet.Rate / Baseline.Rate;

    /// <summary>EtcdNet's CPU time per operation relative to the empty service's.</summary>
    public double? FloorRatio => EtcdNet.CpuMicroseconds / Floor?.CpuMicroseconds;

    /// <summary>Whether EtcdNet needs more CPU time than the baseline or has a lower rate.</summary>
    public bool IsBehind => Math.Max(CpuRatio, 1 / RateRatio) > (IsBcrypt ? BcryptTolerance : 1);

    /// <summary>Whether the row misses the CPU target.</summary>
    public bool IsAboveHalf => !IsBcrypt && CpuRatio > CpuRatioMax && FloorRatio is not <= FloorRatioMax;
}
