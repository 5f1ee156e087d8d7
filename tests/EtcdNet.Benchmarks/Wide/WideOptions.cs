using System.Globalization;

namespace EtcdNet.Benchmarks.Wide;

/// <summary>The command-line options of the <c>wide</c> command.</summary>
internal sealed record WideOptions(IReadOnlyList<WideRow> Rows, int Seed, string? Json, bool IsQuick)
{
    /// <summary>The usage line.</summary>
    public const string Usage = "wide [ROW...] [--seed N] [--json FILE] [--quick]";

    /// <summary>Parses the arguments. Prints an error and returns null if they are invalid.</summary>
    public static WideOptions? Read(string[] args, IReadOnlyList<WideRow> all, TextWriter error)
    {
        var options = new WideOptions(all, 1, null, false);
        var chosen = new HashSet<WideRow>();
        for (int i = 0; i < args.Length; i++)
        {
            switch (args[i..])
            {
                case ["--quick", ..]:
                    options = options with { IsQuick = true };
                    break;
                case ["--seed", var text, ..] when int.TryParse(text, CultureInfo.InvariantCulture, out int seed):
                    (options, i) = (options with { Seed = seed }, i + 1);
                    break;
                case ["--json", var file, ..]:
                    (options, i) = (options with { Json = file }, i + 1);
                    break;
                case [var word, ..] when Select(all, word) is { Length: > 0 } rows:
                    chosen.UnionWith(rows);
                    break;
                default:
                    error.WriteLine($"{args[i]} is neither a row nor an option with its value\nusage: {Usage}");
                    error.WriteLine($"rows: {string.Join(' ', all.Select(static row => row.Name))}");
                    return null;
            }
        }

        return chosen.Count == 0 ? options : options with { Rows = [.. all.Where(chosen.Contains)] };
    }

    /// <summary>Returns the row with this name, or else all rows with this prefix.</summary>
    private static WideRow[] Select(IReadOnlyList<WideRow> all, string word) =>
        all.FirstOrDefault(row => row.Name == word) is { } named
            ? [named]
            : [.. all.Where(row => row.Name.StartsWith(word, StringComparison.Ordinal))];
}
