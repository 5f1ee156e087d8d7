namespace EtcdNet.Cli.Terminal;

/// <summary>A table with borders, as etcd's tools print it. Titles are centered and cells are right-aligned.</summary>
internal static class BoxTable
{
    /// <summary>Returns the lines of a table. The cells must be escaped.</summary>
    public static string[] Lines(bool isAscii, string[] titles, params string[][] rows)
    {
        int[] widths = [.. titles.Select((_, column) => rows.Append(titles).Max(row => row[column].Length))];
        string[] centered =
            [.. titles.Zip(widths, static (title, width) => title.PadLeft((title.Length + width) / 2).PadRight(width))];
        (char across, char down) = isAscii ? ('-', '|') : ('─', '│');
        string[] corners = isAscii ? ["+++", "+++", "+++"] : ["┌┬┐", "├┼┤", "└┴┘"];
        return [Rule(corners[0]), Row(centered), Rule(corners[1]), .. rows.Select(Row), Rule(corners[2])];

        string Rule(string joints) =>
            joints[0] + string.Join(joints[1], widths.Select(width => new string(across, width + 2))) + joints[2];

        string Row(string[] cells) =>
            $"{down} {string.Join($" {down} ", cells.Zip(widths, (cell, n) => cell.PadLeft(n)))} {down}";
    }
}
