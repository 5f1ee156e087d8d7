using System.Globalization;
using System.Net;
using System.Text;

namespace EtcdNet.Benchmarks.Rows;

/// <summary>
/// Renders a report as an SVG chart with one bar per ratio and a mark at its target. Shorter bars are better.
/// </summary>
internal static class ReportChart
{
    private const int LabelWidth = 420;
    private const int UnitWidth = 300;
    private const double RatioMax = 1.5;
    private const int LineHeight = 22;
    private const int HeadHeight = 5 * LineHeight;
    private const int Width = LabelWidth + (int)(UnitWidth * RatioMax) + 70;

    /// <summary>Returns the SVG document.</summary>
    public static string Of(Report report)
    {
        Result[] results = [.. report.Results.Where(static result => result.Bound is not null).OrderBy(static result => result.IsMemory)];
        int height = HeadHeight + (results.Length * LineHeight) + 10;
        var svg = new StringBuilder(Line($"<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{Width}\" height=\"{height}\" font-family=\"sans-serif\" font-size=\"12\">"));
        svg.Append(Line($"<rect width=\"{Width}\" height=\"{height}\" fill=\"#fff\"/>"));
        string[] head =
        [
            $"EtcdNet (epoll) ÷ etcd: the shorter the better; black marks are targets. {report.Machine}",
            report.EtcdNet, report.Etcd,
        ];
        for (int i = 0; i < head.Length; i++)
            svg.Append(Text(10, LineHeight * (i + 1), "start", head[i]));
        foreach (double ratio in (double[])[0, 0.5, 1, 1.5])
        {
            svg.Append(Text(X(ratio), HeadHeight - 6, "middle", ReportTable.Format(ratio)));
            svg.Append(Line($"<path d=\"M{X(ratio):0.#} {HeadHeight}V{height - 10}\" stroke=\"{(ratio == 1 ? "#666" : "#ddd")}\"/>"));
        }

        for (int i = 0; i < results.Length; i++)
            Add(svg, results[i], HeadHeight + (i * LineHeight));
        return svg.Append("</svg>\n").ToString();
    }

    private static void Add(StringBuilder svg, Result result, int top)
    {
        // If higher values are better, draw the inverse.
        (double ratio, double bound) = result.MoreIsBetter ? (1 / result.Ratio, 1 / result.Bound!.Value) : (result.Ratio, result.Bound!.Value);
        double end = X(Math.Min(ratio, RatioMax));
        string colour = result.IsReached == true ? "#2e8b57" : "#d2691e";
        svg.Append(Text(LabelWidth - 8, top + 15, "end", $"{result.Title}: {result.Figure}{(result.MoreIsBetter ? " (inverse)" : "")}"));
        svg.Append(Line($"<rect x=\"{LabelWidth}\" y=\"{top + 4}\" width=\"{end - LabelWidth:0.#}\" height=\"{LineHeight - 8}\" fill=\"{colour}\"/>"));
        svg.Append(Line($"<path d=\"M{X(bound):0.#} {top + 1}v{LineHeight - 2}\" stroke=\"#000\" stroke-width=\"2\"/>"));
        svg.Append(Text(Math.Max(end, X(bound)) + 5, top + 15, "start", ReportTable.Format(ratio)));
    }

    private static double X(double ratio) => LabelWidth + (ratio * UnitWidth);

    private static string Text(double x, int y, string anchor, string text) => Line($"<text x=\"{x:0.#}\" y=\"{y}\" text-anchor=\"{anchor}\">{WebUtility.HtmlEncode(text)}</text>");

    private static string Line(FormattableString text) => text.ToString(CultureInfo.InvariantCulture) + "\n";
}
