using System.Text;

namespace EtcdNet.Benchmarks.Kubernetes;

/// <summary>Renders write latency over time as an SVG chart with a logarithmic axis, one panel per server.</summary>
internal static class LatencyChart
{
    private const int Left = 70, Width = 720, Decade = 40, Decades = 5, Panel = (Decade * Decades) + 70, Points = 180;

    private static readonly (string Name, double Share, string Color)[] s_lines =
        [("max", 1, "#d2691e"), ("p99", 0.99, "#1f6fb2"), ("p50", 0.5, "#2e8b57")];

    public static string Of(KubernetesOptions options, IReadOnlyList<(string Server, Latencies Writes)> curves)
    {
        var svg = new StringBuilder();
        int step = (options.Seconds + Points - 1) / Points;
        Add($"""<svg xmlns="http://www.w3.org/2000/svg" width="{Left + Width + 30}" height="{Panel * curves.Count}" """
            + """font-family="sans-serif" font-size="12"><rect width="100%" height="100%" fill="#fff"/>""");
        foreach ((int index, (string server, Latencies writes)) in curves.Index())
        {
            Add($"""<g transform="translate({Left} {(index * Panel) + 40})"><text y="-18">Write latency of {server}: """
                + $"{options.Nodes:N0} nodes, {(options.Members == 1 ? "one member" : "three members")}"
                + $"{(options.UsesTls ? ", mutual TLS" : "")}</text>");
            for (int power = -1; power < Decades; power++)
            {
                double value = Math.Pow(10, power);
                Add($"""<path d="M0 {Y(value)}h{Width}" stroke="#ddd"/>"""
                    + $"""<text x="-6" y="{Y(value) + 4}" text-anchor="end">{value} ms</text>""");
            }
            foreach (int second in Enumerable.Range(0, 7).Select(tick => tick * options.Seconds / 6))
                Add($"""<text x="{X(second)}" y="{Y(0) + 18}" text-anchor="middle">{second} s</text>""");
            foreach ((int place, (string name, double share, string color)) in s_lines.Index())
            {
                IEnumerable<string> points = Enumerable.Range(0, options.Seconds).Chunk(step)
                    .Select(part => (Second: part[0], Value: writes.Quantile(share, part[0]..(part[^1] + 1))))
                    .Where(static one => !double.IsNaN(one.Value)).Select(one => $"{X(one.Second)},{Y(one.Value)}");
                Add($"""<polyline points="{string.Join(' ', points)}" fill="none" stroke="{color}"/>"""
                    + $"""<text x="{Width - 30 - (40 * place)}" y="-18" fill="{color}">{name}</text>""");
            }
            Add("</g>");
        }
        return svg.Append("</svg>\n").ToString();

        void Add(string line) => svg.Append(line).Append('\n');

        int X(int second) => second * Width / options.Seconds;
    }

    private static int Y(double milliseconds) =>
        (int)(Decade * Math.Clamp(Decades - 1 - Math.Log10(milliseconds), 0, Decades));
}
