using System.Globalization;
using System.Text.RegularExpressions;

namespace EtcdNet.Observability;

/// <summary>
/// One sample line in the Prometheus text format. The name includes a histogram's suffix, such as <c>_bucket</c>.
/// </summary>
internal readonly partial record struct MetricSample(string Name, IReadOnlyList<(string Name, string Value)> Labels, double Value)
{
    /// <summary>Reads a line as prometheus-net writes it, without a timestamp.</summary>
    public static MetricSample Parse(string line)
    {
        int name = line.AsSpan().IndexOfAny('{', ' ');
        // Label values may contain spaces, but the number cannot.
        int value = line.LastIndexOf(' ') + 1;
        (string, string)[] labels = line[name] == ' ' ? [] : [.. Label().Matches(line, name).Select(static label => (label.Groups[1].Value, Unescape(label.Groups[2].Value)))];
        return new MetricSample(line[..name], labels, double.Parse(line.AsSpan(value), CultureInfo.InvariantCulture));
    }

    private static string Unescape(string value) =>
        value.Contains('\\', StringComparison.Ordinal) ? Escape().Replace(value, static escape => escape.Value == "\\n" ? "\n" : escape.Value[1..]) : value;

    [GeneratedRegex("""[{,](\w+)="((?:[^"\\]|\\.)*)""")]
    private static partial Regex Label();

    [GeneratedRegex("""\\.""")]
    private static partial Regex Escape();
}
