using EtcdNet.Benchmarks.Rows;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Costs;

/// <summary>
/// Reports CPU time by component, allocations and thread wake-ups per request. Requires perf and the native executable
/// with its symbol file.
/// </summary>
internal static class CostProfile
{
    private const int Rounds = 8;
    private static readonly string[] _usualRows = ["put-10x10", "txn-10x10", "range-10x10", "events-one-key", "lease-one-stream", "cluster-put-leader"];

    /// <summary>
    /// Runs the given rows and prints a column for each. Cluster rows get a leader and a follower column.
    /// </summary>
    /// <returns>The exit code: 2 if a row is unknown or cannot be measured.</returns>
    public static async Task<int> RunAsync(string[] words)
    {
        if (words.Except(RowList.All.Select(static row => row.Word)).FirstOrDefault() is { } unknown)
        {
            Console.Error.WriteLine($"{unknown} is no row; rows: {string.Join(' ', RowList.All.Select(static row => row.Word))}");
            return 2;
        }

        if (RowList.All.FirstOrDefault(row => words.Contains(row.Word) && row.Obstacle is not null) is { } impossible)
        {
            Console.Error.WriteLine($"{impossible.Word} cannot be measured: {impossible.Obstacle}");
            return 2;
        }

        var columns = new List<Column>();
        foreach (string word in words.Length > 0 ? words : _usualRows)
        {
            Console.Error.WriteLine(word);
            columns.AddRange(await MeasureAsync(RowList.All.Single(row => row.Word == word)));
        }

        Print("", static column => column.Title);
        Console.WriteLine(string.Concat(Enumerable.Repeat("|---", columns.Count + 1)) + "|");
        foreach (string part in CostParts.Names)
            Print($"{part}, %", column => $"{100.0 * column.Samples.Count(part.Equals) / column.Samples.Length:0.0}");
        Print("bytes allocated", static column => $"{column.Counts.Allocated:N0}");
        Print("wake-ups", static column => $"{column.Counts.WakeUps:0.000}");
        Print("context switches", static column => $"{column.Counts.Switches:0.000}");
        return 0;

        void Print(string title, Func<Column, string> cell) => Console.WriteLine($"| {title} | {string.Join(" | ", columns.Select(cell))} |");
    }

    private static async Task<Column[]> MeasureAsync(Row row)
    {
        await using Fleet fleet = await Fleet.StartAsync(ServerTarget.EtcdNet, row);
        await row.Prepare(fleet);
        await row.RunAsync(fleet, 0, row.Requests);
        ServerProcess[] members = [.. fleet.Members.Take(2)];
        Func<int, Task<Counts>>[] counters =
            await Task.WhenAll(members.Select(static member => Counts.StartAsync([member])));
        Counts[] counts = [];
        ILookup<int, string> samples = await Perf.SampleAsync(members.Select(static member => member.Id), async () =>
        {
            for (int round = 1; round <= Rounds; round++)
                await row.RunAsync(fleet, round, row.Requests);
            counts = await Task.WhenAll(counters.Select(count => count(Rounds * row.Requests)));
        });
        string[] roles = members.Length == 1 ? [""] : [", leader", ", follower"];
        return [.. members.Select((member, i) => new Column(
            $"`{row.Word}`{roles[i]}", [.. samples[member.Id].Select(CostParts.Of)], counts[i]))];
    }

    private sealed record Column(string Title, string[] Samples, Counts Counts);
}
