using System.Diagnostics;
using System.Text.Json;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Wide;

/// <summary>The <c>wide</c> command: measures each row once on EtcdNet and on the baseline.</summary>
internal static class WideComparison
{
    private static readonly JsonSerializerOptions _json = new(JsonSerializerDefaults.Web) { WriteIndented = true };

    /// <summary>Runs the selected rows. Returns 1 if a row failed, and 2 if the arguments are invalid.</summary>
    public static async Task<int> RunAsync(string[] args, IReadOnlyList<WideRow> all)
    {
        if (WideOptions.Read(args, all, Console.Error) is not { } options)
            return 2;
        long started = Stopwatch.GetTimestamp();
        var data = new Dataset(options.Seed);
        var ours = new Side(ServerTarget.EtcdNet, data, options.IsQuick);
        var theirs = new Side(ServerTarget.Baseline, data, options.IsQuick);
        (List<WideResult> results, List<string> failures) = ([], []);
        for (int i = 0; i < options.Rows.Count; i++)
        {
            WideRow row = options.Rows[i];
            bool endsStage = i + 1 == options.Rows.Count || options.Rows[i + 1].Stage != row.Stage;
            try
            {
                results.Add(await MeasureAsync(row, ours, theirs));
                Console.Error.WriteLine(
                    $"{Stopwatch.GetElapsedTime(started):mm\\:ss} {row.Name}: CPU {results[^1].CpuRatio:F2}, "
                    + $"rate {results[^1].RateRatio:F2}");
            }
            catch (Exception failed)
            {
                // The other rows still run, but not on servers in an unknown state.
                Console.Error.WriteLine($"{row.Name} failed: {failed}");
                failures.Add($"{row.Name}: {failed.Message}");
                endsStage = true;
            }

            if (endsStage)
                await Task.WhenAll(ours.EndStageAsync(), theirs.EndStageAsync());
        }

        var report = new WideReport(
            theirs.Target.Name, options.Seed, Stopwatch.GetElapsedTime(started).TotalSeconds,
            [.. results.OrderByDescending(static result => result.CpuRatio)], failures);
        report.Print(Console.Out);
        if (options.Json is not null)
            await File.WriteAllTextAsync(options.Json, JsonSerializer.Serialize(report, _json));
        return failures.Count == 0 ? 0 : 1;
    }

    private static async Task<WideResult> MeasureAsync(WideRow row, Side ours, Side theirs) => new(
        row.Kind, row.Name, theirs.Target.IsEtcdNet ? null : row.Beside, row.IsBcrypt,
        Checked(await row.MeasureAsync(ours)),
        Checked(await row.MeasureAsync(theirs)),
        row.MeasureFloorAsync is null ? null : Checked(await row.MeasureFloorAsync(ours)));

    private static Cost Checked(Cost cost) => cost is { CpuSeconds: > 0, Seconds: > 0, Operations: > 0 }
        ? cost
        : throw new InvalidOperationException("the row measured nothing");
}
