namespace EtcdNet.Configuration;

/// <summary>Suggests a correction for a mistyped name.</summary>
internal static class DidYouMean
{
    private const int ChangesMax = 2;

    /// <summary>Returns a name that starts with the text or is within two edits of it; null if there is none.</summary>
    public static string? Find(string text, IEnumerable<string> names)
    {
        (string? name, int changes) = names.Select(name => (name, name.StartsWith(text, StringComparison.OrdinalIgnoreCase) ? 0 : Distance(text, name)))
            .DefaultIfEmpty().MinBy(static pair => pair.Item2);
        return changes <= Math.Min(ChangesMax, text.Length - 1) ? name : null;
    }

    /// <summary>Returns a "Did you mean" sentence to append to an error; empty if no name is close.</summary>
    public static string Hint(string text, IEnumerable<string> names, string before) =>
        Find(text, names) is { } name ? $". Did you mean {before}{name}?" : "";

    /// <summary>Computes the case-insensitive Levenshtein distance, which is exact up to the limit.</summary>
    private static int Distance(string a, string b)
    {
        if (Math.Abs(a.Length - b.Length) > ChangesMax)
            return ChangesMax + 1;
        int[] row = [.. Enumerable.Range(0, b.Length + 1)];
        for (int i = 1; i <= a.Length; i++)
        {
            int diagonal = row[0], least = i;
            row[0] = i;
            for (int j = 1; j <= b.Length; j++)
            {
                int replaced = diagonal + (char.ToLowerInvariant(a[i - 1]) == char.ToLowerInvariant(b[j - 1]) ? 0 : 1);
                diagonal = row[j];
                row[j] = Math.Min(replaced, Math.Min(row[j], row[j - 1]) + 1);
                least = Math.Min(least, row[j]);
            }
            if (least > ChangesMax)
                return least;
        }
        return row[b.Length];
    }
}
