namespace EtcdNet.Benchmarks.Wide;

/// <summary>What a workload took on one side.</summary>
internal sealed record Cost(double CpuSeconds, double Seconds, long Operations)
{
    /// <summary>The CPU time of one operation.</summary>
    public double CpuMicroseconds => CpuSeconds * 1e6 / Operations;

    /// <summary>Operations per second.</summary>
    public double Rate => Operations / Seconds;
}

/// <summary>A workload of the <c>wide</c> benchmark.</summary>
/// <param name="Kind">The kind of work, by which the summary groups the rows.</param>
/// <param name="Name">The unique name on the command line and in the table.</param>
/// <param name="MeasureAsync">Runs the workload on one side. It throws if an operation fails.</param>
internal sealed record WideRow(string Kind, string Name, Func<Side, Task<Cost>> MeasureAsync)
{
    /// <summary>Consecutive rows of the same stage share what <see cref="Side.SharedAsync"/> creates.</summary>
    public string Stage { get; init; } = Kind;

    /// <summary>What etcd does in this row, if it lacks the feature.</summary>
    public string? Beside { get; init; }

    /// <summary>Runs the same calls against the empty service. Its argument is EtcdNet's side.</summary>
    public Func<Side, Task<Cost>>? MeasureFloorAsync { get; init; }

    /// <summary>Whether bcrypt dominates the row, so that it only has to be level with etcd.</summary>
    public bool IsBcrypt { get; init; }
}
