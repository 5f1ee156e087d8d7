using EtcdNet.Testing.Matrix;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks;

/// <summary>
/// Runs the fault matrix on etcd and on EtcdNet, and prints Markdown tables. The load is light, so both clusters run
/// each row at the same time.
/// </summary>
internal static class FaultComparison
{
    private const int Seed = 1;
    private const string OneEndpoint = "--one-endpoint";
    private const string EarlyRedirect = "--early-redirect";

    /// <summary>Runs the rows whose names contain one of the words. Returns the exit code.</summary>
    public static async Task<int> RunAsync(string[] words)
    {
        MatrixRow[] rows;
        try
        {
            rows = MatrixRow.Matching([.. words.Except([OneEndpoint, EarlyRedirect])]);
        }
        catch (ArgumentException error)
        {
            await Console.Error.WriteLineAsync(error.Message);
            return 2;
        }

        ServerTarget[] servers = [ServerTarget.Baseline, ServerTarget.EtcdNet];
        bool isComplete = true;
        foreach (IGrouping<bool, MatrixRow> table in rows.GroupBy(static row => row.Scope == FaultScope.All))
        {
            Console.WriteLine(table.Key
                ? "\n| Condition | New terms: etcd / EtcdNet | Rejected calls | Lost leases | Lost watches |\n"
                    + "|---|---:|---:|---:|---:|"
                : "\n| Fault | On | Outage in s: etcd / EtcdNet | Lost leases | Lost watches |\n"
                    + "|---|---|---:|---:|---:|");
            foreach (MatrixRow row in table)
            {
                MatrixResult?[] results =
                    await Task.WhenAll(servers.Select(server => MeasureAsync(server, row, words)));
                isComplete &= results.All(static result => result is not null);
                Console.WriteLine(Line(row, results));
            }
        }

        return isComplete ? 0 : 1;
    }

    private static async Task<MatrixResult?> MeasureAsync(ServerTarget server, MatrixRow row, string[] words)
    {
        // Each row gets a new cluster, because members remember earlier faults when they choose a leader.
        await using var matrix = new FaultMatrix(server, Seed)
        {
            HasOneEndpoint = words.Contains(OneEndpoint),
            RedirectsEarly = words.Contains(EarlyRedirect),
        };
        try
        {
            return await matrix.RunAsync(row, FaultMatrix.FullDuration);
        }
        catch (InvalidOperationException error)
        {
            await Console.Error.WriteLineAsync(error.Message);
            return null;
        }
    }

    private static string Line(MatrixRow row, MatrixResult?[] results)
    {
        string first = row.Scope == FaultScope.All
            ? $"{Each(static result => result.Terms)} | {Each(static result => result.Rejections)}"
            : $"{row.Scope} | {string.Join(" / ", results.Select(Outage))}";
        return $"| {row.Title} | {first} | {Each(static result => result.LostLeases)} "
            + $"| {Each(static result => result.LostWatches)} |";

        string Each(Func<MatrixResult, int> count) =>
            string.Join(" / ", results.Select(result => result is null ? "failed" : $"{count(result)}"));
    }

    private static string Outage(MatrixResult? result) => result switch
    {
        null => "failed",
        { Outage: var (length, isUnfinished) } => $"{(isUnfinished ? ">" : "")}{length.TotalSeconds:0.0}",
    };
}
