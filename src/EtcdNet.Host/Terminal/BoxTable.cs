namespace EtcdNet.Host.Terminal;

/// <summary>A table with borders, as etcd's tools print it. Titles are centered and cells are right-aligned.</summary>
internal static class BoxTable
{
    /// <summary>Returns the lines of a table. The cells must be escaped.</summary>
    public static string[] Lines(string[] titles, params string[][] rows)
    {
        int[] widths = [.. titles.Select((_, column) => rows.Append(titles).Max(row => row[column].Length))];
        string[] centered =
            [.. titles.Zip(widths, static (title, width) => title.PadLeft((title.Length + width) / 2).PadRight(width))];
        return [Rule("┌┬┐"), Row(centered), Rule("├┼┤"), .. rows.Select(Row), Rule("└┴┘")];

        string Rule(string corners) =>
            corners[0] + string.Join(corners[1], widths.Select(width => new string('─', width + 2))) + corners[2];

        string Row(string[] cells) => $"│ {string.Join(" │ ", cells.Zip(widths, (cell, n) => cell.PadLeft(n)))} │";
    }
}
