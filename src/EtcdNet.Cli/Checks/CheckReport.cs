namespace EtcdNet.Cli.Checks;

/// <summary>The verdict of a check, with etcdctl's thresholds and in its words, which scripts match.</summary>
internal sealed record CheckReport(bool HasPassed, IReadOnlyList<string> Lines)
{
    private const double ThroughputShareMin = 0.9;
    private const double SlowestSecondsMax = 0.5;
    private const double DeviationSecondsMax = 0.1;

    /// <summary>Checks the throughput and latencies of puts against their target rate per second.</summary>
    public static CheckReport OfPerformance(PutStatistics puts, TimeSpan elapsed, int rate)
    {
        double throughput = puts.Succeeded / elapsed.TotalSeconds;
        long shown = (long)throughput + 1;
        bool isLow = throughput / rate <= ThroughputShareMin;
        bool isSlow = puts.Slowest > SlowestSecondsMax;
        bool isUneven = puts.Deviation > DeviationSecondsMax;
        bool hasPassed = puts.Errors.Count == 0 && !isLow && !isSlow && !isUneven;
        return new(hasPassed,
        [
            .. ErrorLines(puts),
            $"{(isLow ? "FAIL: Throughput too low:" : "PASS: Throughput is")} {shown} writes/s",
            $"{(isSlow ? "Slowest request took too long:" : "PASS: Slowest request took")} {puts.Slowest:F6}s",
            $"{(isUneven ? "Stddev too high:" : "PASS: Stddev is")} {puts.Deviation:F6}s",
            hasPassed ? "PASS" : "FAIL",
        ]);
    }

    /// <summary>Reports by how many bytes the puts have increased a member's resident memory.</summary>
    public static CheckReport OfMemory(PutStatistics puts, double growth) => puts.Errors.Count > 0
        ? new(false, ErrorLines(puts))
        : new(true, [$"PASS: Approximate system memory used : {growth / (1 << 20):F2} MB."]);

    /// <summary>Reports that the memory is unknown <c>before</c> or <c>after</c> the puts.</summary>
    public static CheckReport OfUnknownMemory(string when) =>
        new(false, [$"FAIL: Could not read process_resident_memory_bytes {when} the put operations."]);

    private static string[] ErrorLines(PutStatistics puts) => puts.Errors.Count == 0
        ? []
        : ["FAIL: too many errors", .. puts.Errors.Select(static each => $"FAIL: ERROR({each.Key}) -> {each.Value}")];
}
