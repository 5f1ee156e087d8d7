using System.Diagnostics;
using EtcdNet.Benchmarks.Rows;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Regression;

/// <summary>
/// Compares this build with the previous release in a fixed number of runs, so that it always reaches a verdict. Each
/// build runs with its own default settings, because a changed default can be a regression too.
/// </summary>
internal static class RegressionCheck
{
    private const int CountPairs = 5;

    private static readonly Figure s_allocated = new("allocated bytes", static run => run.Counts!.Allocated);
    private static readonly Figure s_wakeUps = new("wake-ups", static run => run.Counts!.WakeUps);
    private static readonly Figure s_systemCalls = new("system calls", static run => run.SystemCalls);
    private static readonly Figure s_walBytes = new("WAL bytes", static run => run.Counts!.WalBytes);

    /// <summary>
    /// Wake-ups and system calls are judged with one client only. With more, they depend on the size of the batches,
    /// and so on the machine's speed at that moment.
    /// </summary>
    private static readonly (string Row, Figure[] Figures)[] s_counts =
    [
        ("put-one", [s_allocated, s_wakeUps, s_systemCalls, s_walBytes, Figure.Resident]),
        ("range-one", [s_allocated, s_wakeUps, s_systemCalls, Figure.Resident]),
        ("watch-create", [s_allocated, Figure.Resident]),
        ("kubernetes", [s_allocated, s_walBytes, Figure.Resident]),
    ];

    private static readonly string[] s_cpuRows =
    [
        "put-10x10", "put-one", "range-10x10", "range-tls", "cluster-put-all", "events-one-key", "json-put",
        "kubernetes",
    ];

    /// <returns>The exit code: 0 for a pass, 1 for a regression, and 2 if the builds cannot be compared.</returns>
    public static async Task<int> RunAsync()
    {
        if (Environment.GetEnvironmentVariables().Keys.Cast<string>().FirstOrDefault(IsRuntimeSetting) is { } variable)
            return Refuse($"unset {variable}, which would override the defaults of both builds");
        ServerTarget current = ServerTarget.EtcdNet;
        if (await FindPreviousAsync(IsNative(current)) is not { } previous)
            return Refuse("the previous release is missing; set ETCDNET_BASELINE to its executable");
        if (IsNative(previous) != IsNative(current))
            return Refuse($"{previous.Binary} and {current.Binary} must both be native or both be managed");

        Report report = Report.Empty(previous, current);
        Console.WriteLine($"- {report.Machine}\n- {report.Etcd}\n- {report.EtcdNet}\n"
            + $"- {(IsNative(current) ? "native" : "managed")} builds\n");
        var clock = Stopwatch.StartNew();
        string? obstacle = await SystemCallCounter.FindObstacleAsync();
        bool passes;
        try
        {
            passes = await CompareCountsAsync(previous, current, countsSystemCalls: obstacle is null);
            passes &= await CompareCpuAsync(previous, current);
        }
        catch (Exception error)
        {
            return Refuse($"a row could not be measured: {error}");
        }
        if (obstacle is not null)
            Console.WriteLine($"Skipped: system calls were not counted, because {obstacle}");
        Console.WriteLine($"{(passes ? "Passed" : "Failed")} after {clock.Elapsed.TotalMinutes:0.0} minutes");
        return passes ? 0 : 1;
    }

    private static async Task<bool> CompareCountsAsync(
        ServerTarget previous, ServerTarget current, bool countsSystemCalls)
    {
        var plan = new RunPlan(Rounds: 1, Divisor: 1) { Counts = true, CountsSystemCalls = countsSystemCalls };
        (PairedRow Row, Figure[] Figures)[] rows =
            [.. s_counts.Select(count => (new PairedRow(count.Row, previous, current, plan), count.Figures))];
        await MeasureAsync("counts", [.. rows.Select(static one => one.Row)], CountPairs);
        Console.WriteLine($"Counts per request, limit {RegressionRules.CountMax:0.00}:\n\n{PairedRow.Heading}");
        bool passes = true;
        foreach ((PairedRow row, Figure[] figures) in rows)
        {
            foreach (Figure figure in figures.Where(figure => countsSystemCalls || figure != s_systemCalls))
            {
                bool isWithinLimit = RegressionRules.PassesCount(row.RatioOf(figure));
                row.Print(figure, isWithinLimit ? "" : "worse");
                passes &= isWithinLimit;
            }
        }
        return passes;
    }

    private static async Task<bool> CompareCpuAsync(ServerTarget previous, ServerTarget current)
    {
        // With two rounds, each server runs first once, so a steady change in the machine's speed cancels out.
        var plan = new RunPlan(Rounds: 2, Divisor: 2);
        PairedRow[] rows = [.. s_cpuRows.Select(word => new PairedRow(word, previous, current, plan))];
        await MeasureAsync("CPU time", rows, RegressionRules.CpuPairs);
        PairedRow worst = rows.MaxBy(static row => row.RatioOf(Figure.Cpu))!;
        await MeasureAsync($"CPU time of {worst.Word}", [worst], RegressionRules.CpuPairs);

        Console.WriteLine($"\nCPU time per request, limit {RegressionRules.CpuRowMax:0.00}:\n\n{PairedRow.Heading}");
        foreach (PairedRow row in rows)
            row.Print(Figure.Cpu, RegressionRules.PassesCpuRow(row.RatioOf(Figure.Cpu)) ? "" : "worse");
        double[] ratios = [.. rows.Select(static row => row.RatioOf(Figure.Cpu))];
        Console.WriteLine(
            $"\nGeometric mean {RegressionRules.GeometricMean(ratios):0.000}, limit {RegressionRules.CpuMeanMax:0.00}");
        return RegressionRules.PassesCpu(ratios);
    }

    /// <summary>Measures the rows in turn, so that a bad minute of the machine spoils only one pair of each.</summary>
    private static async Task MeasureAsync(string title, PairedRow[] rows, int pairs)
    {
        for (int pair = 1; pair <= pairs; pair++)
        {
            Console.Error.Write($"{title}, pair {pair} of {pairs} ");
            foreach (PairedRow row in rows)
                await row.AddPairAsync();
            Console.Error.WriteLine();
        }
    }

    private static async Task<ServerTarget?> FindPreviousAsync(bool isNative)
    {
        if (Environment.GetEnvironmentVariable("ETCDNET_BASELINE") is { Length: > 0 })
            return ServerTarget.Baseline;
        Console.Error.WriteLine("building the previous release, unless it is in artifacts/releases");
        const string Script = """
            cd "$0/.."; source tests/tools.sh; name=$previous_release$1
            build_release "$name" >&2; test -d "artifacts/releases/$name"; echo "$name"
            """;
        CommandResult built = await Command.RunAsync(
            "bash", ["-ec", Script, ServerTarget.Artifacts(), isNative ? "-native" : ""], limit: TimeSpan.FromHours(1));
        Console.Error.Write(built.Error);
        return built.ExitCode == 0 ? ServerTarget.ReleasedAt(built.Output.Trim()) : null;
    }

    private static bool IsRuntimeSetting(string variable) =>
        variable.StartsWith("DOTNET_GC", StringComparison.Ordinal)
        || variable.StartsWith("DOTNET_ThreadPool_", StringComparison.Ordinal);

    private static bool IsNative(ServerTarget target) => !File.Exists(target.Binary + ".dll");

    private static int Refuse(string reason)
    {
        Console.Error.WriteLine(reason);
        return 2;
    }
}
