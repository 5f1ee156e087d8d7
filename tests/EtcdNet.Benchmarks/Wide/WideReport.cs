namespace EtcdNet.Benchmarks.Wide;

/// <summary>The results of a run, from the worst CPU ratio down, and the rows that failed.</summary>
internal sealed record WideReport(
    string Baseline, int Seed, double Seconds, IReadOnlyList<WideResult> Rows, IReadOnlyList<string> Failures)
{
    /// <summary>Prints the rows, the summary by kind of work and the counts, as Markdown.</summary>
    public void Print(TextWriter output)
    {
        output.WriteLine($"EtcdNet relative to {Baseline}, seed {Seed}, {Seconds:F0} s\n");
        output.WriteLine("| Row | CPU µs | Baseline µs | CPU ratio | Rate ratio | To the floor | Notes |");
        output.WriteLine("|---|---:|---:|---:|---:|---:|---|");
        int width = Rows.Select(static row => row.Name.Length).DefaultIfEmpty().Max();
        foreach (WideResult row in Rows)
        {
            output.WriteLine(
                $"| {row.Name.PadRight(width)} | {row.EtcdNet.CpuMicroseconds,11:N1} "
                + $"| {row.Baseline.CpuMicroseconds,11:N1} | {row.CpuRatio,5:F2} | {row.RateRatio,6:F2} "
                + $"| {row.FloorRatio,5:F2} | {Notes(row)} |");
        }

        output.WriteLine("\n| Kind of work | Rows | Median CPU ratio | Worst | Worst row |");
        output.WriteLine("|---|---:|---:|---:|---|");
        foreach (WideResult[] kind in Rows.GroupBy(static row => row.Kind).Select(static kind => kind.ToArray()))
        {
            double median = (kind[(kind.Length - 1) / 2].CpuRatio + kind[kind.Length / 2].CpuRatio) / 2;
            output.WriteLine(
                $"| {kind[0].Kind} | {kind.Length} | {median:F2} | {kind[0].CpuRatio:F2} | {kind[0].Name} |");
        }

        output.WriteLine($"\nBehind in CPU time or rate: {Count(static row => row.IsBehind)}");
        output.WriteLine(
            $"Above {WideResult.CpuRatioMax} and not within {WideResult.FloorRatioMax} times the floor: "
            + Count(static row => row.IsAboveHalf));
        if (Rows.All(static row => row.Floor is null))
            output.WriteLine("No row has a floor. For small gRPC calls, run: dotnet publish tests/EtcdNet.Floor");
        foreach (string failure in Failures)
            output.WriteLine($"Failed: {failure}");
    }

    private string Count(Func<WideResult, bool> misses) => $"{Rows.Count(misses)} of {Rows.Count}, including "
        + $"{Rows.Where(misses).Count(static row => row.Beside is not null)} without an exact equivalent in etcd";

    private static string Notes(WideResult row) => string.Join("; ", new[]
    {
        row.IsBehind ? "behind" : row.IsAboveHalf ? "above half" : null,
        row.IsBcrypt ? "bcrypt" : null,
        row.Beside is null ? null : $"beside {row.Beside}",
    }.OfType<string>());
}
