namespace EtcdNet.Conformance.Documentation;

/// <summary>An indented or fenced code block of a Markdown page.</summary>
/// <param name="Line">The one-based number of its first line.</param>
/// <param name="Section">The preceding heading.</param>
/// <param name="Language">The language of the fence, or empty.</param>
/// <param name="Lines">The lines without indentation.</param>
internal sealed record CodeBlock(int Line, string Section, string Language, IReadOnlyList<string> Lines)
{
    private const string Fence = "```";
    private const string Indentation = "    ";

    /// <summary>Returns the code blocks of a page in order.</summary>
    public static List<CodeBlock> Read(string[] page)
    {
        var blocks = new List<CodeBlock>();
        string section = "";
        for (int i = 0; i < page.Length; i++)
        {
            if (page[i].StartsWith('#'))
                section = page[i];
            bool isFenced = page[i].StartsWith(Fence, StringComparison.Ordinal);
            if (!isFenced && !page[i].StartsWith(Indentation, StringComparison.Ordinal))
                continue;
            int first = isFenced ? i + 1 : i;
            int end = isFenced ? Array.IndexOf(page, Fence, first) : EndOfIndented(page, first);
            Assert.True(end > 0, $"line {i + 1}: this block has no end");
            string[] lines = isFenced ? page[first..end] : [.. page[first..end].Select(static line => line.Length == 0 ? line : line[Indentation.Length..])];
            blocks.Add(new CodeBlock(first + 1, section, isFenced ? page[i][Fence.Length..] : "", lines));
            i = isFenced ? end : end - 1;
        }
        return blocks;
    }

    /// <summary>Finds the end of an indented block, which may contain blank lines.</summary>
    private static int EndOfIndented(string[] page, int first)
    {
        int end = first;
        for (int i = first; i < page.Length && (page[i].Length == 0 || page[i].StartsWith(Indentation, StringComparison.Ordinal)); i++)
        {
            if (page[i].Length > 0)
                end = i + 1;
        }
        return end;
    }
}
