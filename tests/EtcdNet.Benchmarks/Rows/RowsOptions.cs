using System.Globalization;

namespace EtcdNet.Benchmarks.Rows;

/// <summary>The command-line options of the <c>rows</c> command.</summary>
internal sealed record RowsOptions(IReadOnlyList<Row> Rows, int Rounds, string? Json, string? Svg, bool IsQuick)
{
    /// <summary>The usage line.</summary>
    public const string Usage = "rows [ROW...] [--rounds N] [--json FILE] [--svg FILE] [--quick]";

    /// <summary>Parses the arguments. Prints an error and returns null if they are invalid.</summary>
    public static RowsOptions? Read(string[] args, TextWriter error)
    {
        var options = new RowsOptions([], 5, null, null, false);
        var words = new List<string>();
        for (int i = 0; i < args.Length; i++)
        {
            string? value = i + 1 < args.Length ? args[i + 1] : null;
            switch (args[i])
            {
                case "--quick":
                    options = options with { IsQuick = true };
                    continue;
                case "--rounds" when int.TryParse(value, NumberStyles.None, CultureInfo.InvariantCulture, out int rounds) && rounds > 0:
                    options = options with { Rounds = rounds };
                    break;
                case "--json" when value is not null:
                    options = options with { Json = value };
                    break;
                case "--svg" when value is not null:
                    options = options with { Svg = value };
                    break;
                case var word when !word.StartsWith('-') && RowList.All.Any(row => row.Word.StartsWith(word, StringComparison.Ordinal)):
                    words.Add(word);
                    continue;
                default:
                    error.WriteLine($"{args[i]} is no row and no option with its value\nusage: {Usage}\n"
                        + "rows, or what several begin with: "
                        + string.Join(' ', RowList.All.Select(static row => row.Word)));
                    return null;
            }

            i++;
        }

        return options with
        {
            Rows = [.. RowList.All.Where(row => words.Count == 0 || words.Any(word => IsMeant(row, word)))],
        };
    }

    private static bool IsMeant(Row row, string word) =>
        RowList.All.Any(other => other.Word == word) ? row.Word == word : row.Word.StartsWith(word, StringComparison.Ordinal);
}
