using System.Globalization;
using System.Net;
using System.Text;

namespace EtcdNet.Benchmarks.Rows;

/// <summary>Renders a report as an SVG chart with one bar per result. Shorter bars are better.</summary>
internal static class ReportChart
{
    private const int LabelWidth = 420;
    private const int UnitWidth = 300;
    private const double RatioMax = 1.5;
    private const int LineHeight = 22;
    private const int HeadHeight = 5 * LineHeight;
    private const int Width = LabelWidth + (int)(UnitWidth * RatioMax) + 90;

    /// <summary>Returns the SVG document.</summary>
    public static string Of(Report report)
    {
        Result[] results = [.. report.Results.Where(static result => !result.IsMemory)];
        int height = HeadHeight + (results.Length * LineHeight) + 10;
        var svg = new StringBuilder(Line($"<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{Width}\" height=\"{height}\" font-family=\"sans-serif\" font-size=\"12\">"));
        svg.Append(Line($"<rect width=\"{Width}\" height=\"{height}\" fill=\"#fff\"/>"));
        string[] head =
        [
            $"Ratios to etcd; shorter is better. {report.Machine}",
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
        string label = $"{result.Title}: {result.Figure}{(result.MoreIsBetter ? " (inverse)" : "")}";
        svg.Append(Text(LabelWidth - 8, top + 15, "end", label));
        double ratio = result.MoreIsBetter ? 1 / result.Ratio : result.Ratio;
        svg.Append(Line($"<path d=\"M{LabelWidth} {top + 11}H{X(ratio):0.#}\" stroke=\"#2563a8\" stroke-width=\"14\"/>"));
        svg.Append(Text(X(ratio) + 5, top + 15, "start", ReportTable.Format(ratio)));
    }

    private static double X(double ratio) => LabelWidth + (Math.Min(ratio, RatioMax) * UnitWidth);

    private static string Text(double x, int y, string anchor, string text) => Line($"<text x=\"{x:0.#}\" y=\"{y}\" text-anchor=\"{anchor}\">{WebUtility.HtmlEncode(text)}</text>");

    private static string Line(FormattableString text) => text.ToString(CultureInfo.InvariantCulture) + "\n";
}
