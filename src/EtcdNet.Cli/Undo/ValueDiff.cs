using System.Text.Unicode;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Mvccpb;

namespace EtcdNet.Cli.Undo;

/// <summary>Compares two values line by line in linear time. The result is not always the shortest one.</summary>
internal static class ValueDiff
{
    private const int ContextLines = 2;
    private const int BytesPerLine = 32;

    /// <summary>Returns the lines that differ and their neighbors, each preceded by +, - or a space.</summary>
    public static IEnumerable<string> Describe(KeyChange change)
    {
        List<(char Sign, string Text)> lines = Compare(LinesOf(change.Before), LinesOf(change.After));
        bool hasGap = false;
        for (int i = 0; i < lines.Count; i++)
        {
            bool isShown = lines[Math.Max(0, i - ContextLines)..Math.Min(lines.Count, i + ContextLines + 1)]
                .Exists(static line => line.Sign != ' ');
            if (isShown || !hasGap)
                yield return isShown ? $"{lines[i].Sign} {lines[i].Text}" : "  ...";
            hasGap = !isShown;
        }
    }

    /// <summary>Returns all lines of both sides in order.</summary>
    public static List<(char Sign, string Text)> Compare(string[] before, string[] after)
    {
        // How much more often a line occurs in the rest of the new text than in the rest of the old one.
        Dictionary<string, int> surplus = after.CountBy(static line => line).ToDictionary();
        foreach (string line in before)
            surplus[line] = surplus.GetValueOrDefault(line) - 1;
        List<(char, string)> lines = [];
        for (int i = 0, j = 0; i < before.Length || j < after.Length;)
        {
            char sign = i == before.Length ? '+' : j == after.Length ? '-' : before[i] == after[j] ? ' '
                : surplus[before[i]] >= 0 && surplus[after[j]] > 0 ? '+' : '-';
            lines.Add((sign, sign == '+' ? after[j] : before[i]));
            if (sign != '+')
                surplus[before[i++]]++;
            if (sign != '-')
                surplus[after[j++]]--;
        }
        return lines;
    }

    private static string[] LinesOf(KeyValue? pair) => pair is null ? []
        : KubernetesValue.Describe(pair.Value.Span) is { } text ? text.TrimEnd('\n').Split('\n')
        : Utf8.IsValid(pair.Value.Span) ? pair.Value.ToStringUtf8().Split('\n')
        : [.. pair.Value.Chunk(BytesPerLine).Select(static bytes => $"hex {Convert.ToHexStringLower(bytes)}")];
}
