using EtcdNet.Benchmarks.Rows;
using EtcdNet.Testing.Processes;
using static EtcdNet.Benchmarks.Rows.ReportTable;

namespace EtcdNet.Benchmarks.Regression;

/// <summary>
/// The measurements of one row on both builds. A process can be slower or larger throughout its life, so each ratio
/// comes from its own pair of fresh servers.
/// </summary>
internal sealed class PairedRow(string word, ServerTarget previous, ServerTarget current, RunPlan plan)
{
    public const string Heading =
        "| Row | Figure | Previous | This build | Ratio | Pairs | |\n|---|---|---:|---:|---:|---:|---|";

    private readonly Row _row = RowList.All.Single(row => row.Word == word);
    private readonly List<(List<Measurement> Previous, List<Measurement> Current)> _pairs = [];

    public string Word => word;

    /// <summary>Measures one more pair. The builds take turns to start first.</summary>
    public async Task AddPairAsync()
    {
        bool isSwapped = _pairs.Count % 2 == 1;
        List<Measurement>[] runs =
            await RowsComparison.AlternateAsync([_row], isSwapped ? [current, previous] : [previous, current], plan);
        _pairs.Add(isSwapped ? (runs[1], runs[0]) : (runs[0], runs[1]));
    }

    public double RatioOf(Figure figure) => RegressionRules.Ratio(FiguresOf(figure));

    /// <summary>Prints a line of the table.</summary>
    public void Print(Figure figure, string remark)
    {
        (double Previous, double Current)[] figures = FiguresOf(figure);
        Console.WriteLine($"| {word} | {figure.Name} | "
            + $"{Format(RegressionRules.Median(figures.Select(static pair => pair.Previous)))} | "
            + $"{Format(RegressionRules.Median(figures.Select(static pair => pair.Current)))} | "
            + $"{RatioOf(figure):0.000} | {_pairs.Count} | {remark} |");
    }

    private (double Previous, double Current)[] FiguresOf(Figure figure) =>
        [.. _pairs.Select(pair => (Result.Median(pair.Previous, figure), Result.Median(pair.Current, figure)))];
}
