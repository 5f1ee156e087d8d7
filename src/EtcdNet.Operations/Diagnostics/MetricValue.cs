using System.Globalization;
using System.Text;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>One sample in the Prometheus text format. The value is finite.</summary>
internal sealed record MetricValue(string Name, Dictionary<string, string> Labels, double Value)
{
    /// <summary>Returns the value of a label; empty if the sample does not have it.</summary>
    public string Label(string name) => Labels.GetValueOrDefault(name, "");

    /// <summary>Parses a line. Returns null for a comment, a malformed line or a name that is not wanted.</summary>
    public static MetricValue? Parse(ReadOnlySpan<char> line, Func<string, bool>? isWanted = null)
    {
        line = line.Trim();
        int end = line.IndexOfAny('{', ' ', '\t');
        if (end <= 0 || line[0] == '#')
            return null;
        string name = line[..end].ToString();
        if (isWanted?.Invoke(name) == false)
            return null;
        line = line[end..].TrimStart();
        var labels = new Dictionary<string, string>();
        if (line.StartsWith('{') && !TryReadLabels(ref line, labels))
            return null;
        line = line.TrimStart();
        // A timestamp may follow the value.
        end = line.IndexOfAny(' ', '\t');
        return TryParseNumber(end < 0 ? line : line[..end], out double value)
            ? new MetricValue(name, labels, value)
            : null;
    }

    /// <summary>Reads the labels in braces and advances past the closing brace.</summary>
    private static bool TryReadLabels(ref ReadOnlySpan<char> text, Dictionary<string, string> labels)
    {
        text = text[1..].TrimStart();
        while (!text.StartsWith('}'))
        {
            int equals = text.IndexOf('=');
            if (equals <= 0)
                return false;
            string name = text[..equals].TrimEnd().ToString();
            text = text[(equals + 1)..].TrimStart();
            if (ReadQuoted(ref text) is not { } value)
                return false;
            labels[name] = value;
            text = text.TrimStart(", \t");
        }
        text = text[1..];
        return true;
    }

    private static string? ReadQuoted(ref ReadOnlySpan<char> text)
    {
        if (!text.StartsWith('"'))
            return null;
        var value = new StringBuilder();
        for (int at = 1; at < text.Length; at++)
        {
            char next = text[at];
            if (next == '"')
            {
                text = text[(at + 1)..];
                return value.ToString();
            }
            if (next == '\\' && ++at < text.Length)
                next = text[at] == 'n' ? '\n' : text[at];
            value.Append(next);
        }
        return null;
    }

    /// <summary>Parses a finite number.</summary>
    public static bool TryParseNumber(ReadOnlySpan<char> text, out double value) =>
        double.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out value) && double.IsFinite(value);
}
