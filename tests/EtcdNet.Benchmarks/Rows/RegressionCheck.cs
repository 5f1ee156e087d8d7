using EtcdNet.Testing.Processes;
using static EtcdNet.Benchmarks.Rows.ReportTable;

namespace EtcdNet.Benchmarks.Rows;

/// <summary>
/// Runs the rows on this build and on the previous release. A process can be slower or larger throughout its life, so
/// each ratio comes from its own pair of fresh servers. A row gets further pairs until it has a verdict.
/// </summary>
internal static class RegressionCheck
{
    public const string Usage = "regression [ROW...] [--rounds N] [--quick]";

    // With two rounds, each server runs first once, so a steady change in the machine's speed cancels out.
    private const int DefaultRounds = 2;

    /// <returns>The exit code: 1 unless every row passed, and 2 for bad arguments or builds.</returns>
    public static async Task<int> RunAsync(string[] args)
    {
        if (RowsOptions.Read(args, Console.Error, Usage, DefaultRounds) is not { } options)
            return 2;
        if (options is not { Json: null, Svg: null })
            return Refuse($"usage: {Usage}");
        ServerTarget current = ServerTarget.EtcdNet;
        if (await FindPreviousAsync(IsNative(current)) is not { } previous)
            return Refuse("the previous release is missing; set ETCDNET_BASELINE to its executable");
        if (IsNative(previous) != IsNative(current))
            return Refuse($"{previous.Binary} and {current.Binary} must both be native or both be managed");

        Report report = Report.Empty(previous, current);
        Console.WriteLine($"- {report.Machine}\n- {report.Etcd}\n- {report.EtcdNet}\n"
            + $"- {(IsNative(current) ? "native" : "managed")} builds, {current.Transport ?? "default"} transport\n\n"
            + "| Row | Figure | Previous | This build | Ratio (above 1 is worse) | Interval | Pairs | Verdict |\n"
            + "|---|---|---:|---:|---:|---:|---:|---|");
        var verdicts = new List<(string Row, Verdict Verdict)>();
        foreach (Row row in options.Rows)
        {
            try
            {
                verdicts.Add((row.Word, await CompareAsync(row, previous, current, options)));
            }
            catch (Exception error)
            {
                Console.Error.WriteLine($"{row.Word} could not be measured: {error.Message}");
                verdicts.Add((row.Word, Verdict.Unmeasured));
            }
        }

        Console.WriteLine();
        foreach (var rows in verdicts.OrderBy(one => one.Verdict).GroupBy(one => one.Verdict, one => one.Row))
            Console.WriteLine($"{rows.Key}: {string.Join(' ', rows)}");
        return verdicts.TrueForAll(static one => one.Verdict == Verdict.Passed) ? 0 : 1;
    }

    private static async Task<Verdict> CompareAsync(
        Row row, ServerTarget previous, ServerTarget current, RowsOptions options)
    {
        if (row.Obstacle is { } obstacle)
            throw new InvalidOperationException(obstacle);
        Figure[] judged = [.. row.Bounds.Select(static bound => bound.Figure), Figure.Resident];
        (ServerTarget Target, List<List<Measurement>> Runs) old = (previous, []), now = (current, []);
        Verdict verdict;
        do
        {
            var (first, second) = now.Runs.Count % 2 == 0 ? (old, now) : (now, old);
            List<Measurement>[] runs =
                await RowsComparison.AlternateAsync([row], [(first.Target, null), (second.Target, null)], options);
            first.Runs.Add(runs[0]);
            second.Runs.Add(runs[1]);
            verdict = judged.Max(figure => RatioOf(figure).Verdict);
            // A row can take an hour, and an interrupted run would otherwise leave no figures.
            Console.Error.WriteLine($"{row.Word}, pair {now.Runs.Count}: " + string.Join("; ", judged.Select(figure =>
                $"{figure.Name} {Format(Result.Median(old.Runs[^1], figure))} → "
                + Format(Result.Median(now.Runs[^1], figure)))));
        }
        while (verdict == Verdict.Inconclusive && now.Runs.Count < PairedRatio.PairsMax);

        foreach (Figure figure in judged.Append(Figure.Anonymous))
        {
            PairedRatio ratio = RatioOf(figure);
            Console.WriteLine($"| {row.Word} | {figure.Name} | {Format(MedianOfAll(old.Runs, figure))} | "
                + $"{Format(MedianOfAll(now.Runs, figure))} | {ratio.Median:0.000} | {ratio.Low:0.000} to "
                + $"{ratio.High:0.000} | {now.Runs.Count} | {(judged.Contains(figure) ? ratio.Verdict : null)} |");
        }
        return verdict;

        PairedRatio RatioOf(Figure figure) =>
            PairedRatio.Of(MedianOfEach(old.Runs, figure), MedianOfEach(now.Runs, figure), figure.MoreIsBetter);
    }

    private static double[] MedianOfEach(List<List<Measurement>> servers, Figure figure) =>
        [.. servers.Select(rounds => Result.Median(rounds, figure))];

    private static double MedianOfAll(List<List<Measurement>> servers, Figure figure) =>
        Result.Median([.. servers.SelectMany(static rounds => rounds)], figure);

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

    private static bool IsNative(ServerTarget target) => !File.Exists(target.Binary + ".dll");

    private static int Refuse(string reason)
    {
        Console.Error.WriteLine(reason);
        return 2;
    }
}
