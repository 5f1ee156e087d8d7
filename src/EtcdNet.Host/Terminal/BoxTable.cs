namespace EtcdNet.Host.Terminal;

/// <summary>A table with borders, as etcd's tools print it. Titles are centered and cells are right-aligned.</summary>
internal static class BoxTable
{
    /// <summary>The two lines and the nine corners of etcdctl 3.5.</summary>
    public const string Ascii = "-|+++++++++";

    /// <summary>The same characters in later versions.</summary>
    public const string Unicode = "─│┌┬┐├┼┤└┴┘";

    /// <summary>Returns the lines of a table. The cells must be escaped.</summary>
    public static string[] Lines(string border, string[] titles, params string[][] rows)
    {
        int[] widths = [.. titles.Select((_, column) => rows.Append(titles).Max(row => row[column].Length))];
        string[] centered =
            [.. titles.Zip(widths, static (title, width) => title.PadLeft((title.Length + width) / 2).PadRight(width))];
        return [Rule(2), Row(centered), Rule(5), .. rows.Select(Row), Rule(8)];

        string Rule(int corner) => border[corner]
            + string.Join(border[corner + 1], widths.Select(width => new string(border[0], width + 2)))
            + border[corner + 2];

        string Row(string[] cells) =>
            border[1] + string.Concat(cells.Zip(widths, (cell, width) => $" {cell.PadLeft(width)} {border[1]}"));
    }
}
