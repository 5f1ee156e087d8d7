using System.Text.Unicode;
using DiffPlex.Chunkers;
using DiffPlex.DiffBuilder;
using DiffPlex.DiffBuilder.Model;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Mvccpb;

namespace EtcdNet.Cli.Undo;

/// <summary>Compares two values line by line.</summary>
internal static class ValueDiff
{
    private const int ContextLines = 2;
    private const int BytesPerLine = 32;

    // DiffPlex needs quadratic time and cannot be stopped, so long values are compared in parts of this many lines.
    private const int PartLines = 2000;

    // DiffPlex's own chunker would hide a change of line endings.
    private static readonly CustomFunctionChunker s_lines = new(static text => text.Split('\n')[..^1]);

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
        List<DiffPiece> lines = [];
        for (int at = 0; at < Math.Max(before.Length, after.Length); at += PartLines)
            lines.AddRange(InlineDiffBuilder.Diff(Part(before, at), Part(after, at), false, false, s_lines).Lines);
        return lines.ConvertAll(static line =>
            (line.Type switch { ChangeType.Inserted => '+', ChangeType.Deleted => '-', _ => ' ' }, line.Text));
    }

    private static string Part(string[] lines, int start) =>
        string.Concat(lines.Skip(start).Take(PartLines).Select(static line => line + "\n"));

    private static string[] LinesOf(KeyValue? pair) => pair is null ? []
        : KubernetesValue.Describe(pair.Value.Span) is { } text ? text.TrimEnd('\n').Split('\n')
        : Utf8.IsValid(pair.Value.Span) ? pair.Value.ToStringUtf8().Split('\n')
        : [.. pair.Value.Chunk(BytesPerLine).Select(static bytes => $"hex {Convert.ToHexStringLower(bytes)}")];
}
