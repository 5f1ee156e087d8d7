using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Rows;

/// <summary>
/// Runs each workload against etcd and against EtcdNet. Each row gets fresh servers that receive the same load
/// alternately. Only the servers' CPU time and memory are counted. See <see cref="RowsOptions"/> for the arguments.
/// </summary>
internal static class RowsComparison
{
    private const int QuickShare = 10;
    private const int WarmingShare = 4;

    /// <summary>Measures the rows, saves after each, and prints the tables.</summary>
    /// <returns>The exit code: 2 for bad arguments.</returns>
    public static async Task<int> RunAsync(string[] args)
    {
        if (RowsOptions.Read(args, Console.Error) is not { } options)
            return 2;
        (ServerTarget etcd, ServerTarget etcdNet) = (ServerTarget.Baseline, ServerTarget.EtcdNet);
        Report report = Report.Empty(etcd, etcdNet).With(options.Json);
        Console.Error.WriteLine($"{report.Machine}\n{report.Etcd}\n{report.EtcdNet}");
        Row[][] series = [.. RowList.Possible(options.Rows.Contains, Console.Error)
            .GroupBy(static row => row.Series).Select(static rows => rows.ToArray())];
        foreach ((int number, Row[] rows) in series.Index())
        {
            Console.Error.Write($"{number + 1}/{series.Length} {string.Join("; ", rows.Select(static row => row.Title))} ");
            foreach ((Row row, Result[] results) in rows.Zip(await MeasureAsync(rows, etcd, etcdNet, options)))
            {
                Console.Error.WriteLine(string.Join(", ", results.Select(static result =>
                    $"{result.Figure} {ReportTable.Format(result.Etcd)} → {ReportTable.Format(result.EtcdNet)} "
                    + $"({ReportTable.Format(result.Ratio)})")));
                report = report.With(row, results);
            }

            if (options.Json is not null)
                report.Save(options.Json);
            if (options.Svg is not null)
                await File.WriteAllTextAsync(options.Svg, ReportChart.Of(report));
        }

        Console.Write(ReportTable.Of(report));
        return 0;
    }

    /// <summary>
    /// Measures a series of rows. Rows are interleaved like the servers, because they are compared with each other and
    /// the machine's speed varies over time.
    /// </summary>
    private static async Task<Result[][]> MeasureAsync(Row[] rows, ServerTarget etcd, ServerTarget etcdNet, RowsOptions options)
    {
        List<Measurement>[] runs = await AlternateAsync(
            rows, [etcd, etcdNet], new RunPlan(options.Rounds, options.IsQuick ? QuickShare : 1));
        List<Measurement> Rounds(int server, int row) => runs[(server * rows.Length) + row];
        Bound[] memory = [new(Figure.Resident), new(Figure.Anonymous)];
        return [.. rows.Select((row, i) => row.Bounds.Concat(memory)
            .Select(bound => Result.Of(row, bound, Rounds(0, i), Rounds(1, i))).ToArray())];
    }

    /// <summary>Runs the rows on fresh servers in turn. Returns the rounds by server, and then by row.</summary>
    public static async Task<List<Measurement>[]> AlternateAsync(Row[] rows, ServerTarget[] servers, RunPlan plan)
    {
        var players = new List<Player>();
        try
        {
            foreach (ServerTarget target in servers)
            {
                foreach (Row row in rows)
                {
                    Fleet fleet = await Fleet.StartAsync(target, row);
                    fleet.Plan = plan;
                    players.Add(new Player(row, fleet, row.Requests / plan.Divisor));
                }
            }

            await PlayAsync(players, plan.Rounds);
            return [.. players.Select(static player => player.Rounds)];
        }
        finally
        {
            foreach (Player player in players)
                await player.Fleet.DisposeAsync();
        }
    }

    private static async Task PlayAsync(List<Player> players, int rounds)
    {
        foreach (Player player in players)
            await player.Row.Prepare(player.Fleet);
        foreach (Player player in players)
            await player.Row.RunAsync(player.Fleet, 0, player.Requests / WarmingShare);
        for (int round = 1; round <= rounds; round++)
        {
            Console.Error.Write('.');
            // Reverse the order in every other round.
            foreach (Player player in round % 2 == 0 ? Enumerable.Reverse(players) : players)
                player.Rounds.Add(await player.Row.RunAsync(player.Fleet, round, player.Requests));
        }

        Console.Error.Write(' ');
    }

    private sealed record Player(Row Row, Fleet Fleet, int Requests)
    {
        public List<Measurement> Rounds { get; } = [];
    }
}
