namespace EtcdNet.Benchmarks.Rows;

/// <summary>One figure of a row: the medians of both servers, and whether their ratio is as it has to be.</summary>
/// <param name="Row">Word of the row.</param>
/// <param name="Title">The row in words.</param>
/// <param name="Figure">What was measured, with its unit.</param>
/// <param name="Etcd">Of the server that is compared with.</param>
/// <param name="EtcdNet">Of EtcdNet with the epoll transport.</param>
/// <param name="Bound">What the ratio has to be; null: nothing is asked of it.</param>
/// <param name="MoreIsBetter">Whether the bound is a lower one.</param>
/// <param name="Rounds">Runs of which these are the medians.</param>
/// <param name="Scale">Of what there was how much, in rows that belong together.</param>
internal sealed record Result(string Row, string Title, string Figure, double Etcd, double EtcdNet, double? Bound, bool MoreIsBetter, int Rounds, Scale? Scale)
{
    /// <summary>The figure of EtcdNet with the kestrel transport.</summary>
    public double Kestrel { get; init; }

    /// <summary>The target for <see cref="KestrelRatio"/>, or null.</summary>
    public double? KestrelBound { get; init; }

    /// <summary><see cref="Kestrel"/> divided by etcd's figure.</summary>
    public double KestrelRatio => Kestrel / Etcd;

    /// <summary>EtcdNet's figure in terms of etcd's.</summary>
    public double Ratio => EtcdNet / Etcd;

    /// <summary>Whether the bound is kept; null without one.</summary>
    public bool? IsReached => Bound is { } bound ? (MoreIsBetter ? Ratio >= bound : Ratio <= bound) : null;

    /// <summary>Whether it is about memory, which has a table of its own.</summary>
    public bool IsMemory => Figure == Rows.Figure.Resident.Name;

    /// <summary>The medians of the rounds.</summary>
    public static Result Of(
        Row row, Bound bound, IReadOnlyCollection<Measurement> etcd, IReadOnlyCollection<Measurement> epoll,
        IReadOnlyCollection<Measurement> kestrel) => new(
        row.Word, row.Title, bound.Figure.Name, Median(etcd, bound.Figure), Median(epoll, bound.Figure), bound.Ratio,
        bound.Figure.MoreIsBetter, etcd.Count, row.Scale)
        {
            Kestrel = Median(kestrel, bound.Figure),
            KestrelBound = bound.KestrelRatio,
        };

    private static double Median(IReadOnlyCollection<Measurement> rounds, Figure figure)
    {
        double[] sorted = [.. rounds.Select(figure.Read).Order()];
        return (sorted[(sorted.Length - 1) / 2] + sorted[sorted.Length / 2]) / 2;
    }
}
