using System.Text.RegularExpressions;

namespace EtcdNet.Configuration.Flags;

/// <summary>Finds characters that an editor or an environment file has probably left on a value.</summary>
internal static partial class StrayCharacters
{
    /// <summary>Describes such a character without quoting the value. Returns null for a clean value.</summary>
    public static string? Find(string text) => FindInvisible(text)
        ?? (Quoted().IsMatch(text) ? $"is enclosed in quotes ({text[0]})"
            : Comment().IsMatch(text) ? "ends with a comment (#)"
            : null);

    /// <summary>Like <see cref="Find"/>, but only for control characters and for white space at either end.</summary>
    public static string? FindInvisible(string text)
    {
        if (Invisible().Match(text) is not { Success: true, Index: var index })
            return null;
        string place = index == text.Length - 1 ? "ends with" : index == 0 ? "begins with" : "contains";
        string name = text[index] switch
        {
            '\r' => "a carriage return",
            '\n' => "a line break",
            '\t' => "a tab",
            ' ' => "a space",
            _ => "an invisible character",
        };
        return $"{place} {name} (U+{(int)text[index]:X4})";
    }

    /// <summary>Returns an addition to an error whose quoted value would hide a control character.</summary>
    public static string Hint(string text) => text.Any(char.IsControl) ? $"; the value {FindInvisible(text)}" : "";

    [GeneratedRegex(@"\p{Cc}|^[\s\p{Cf}]|[\s\p{Cf}]\z")]
    private static partial Regex Invisible();

    [GeneratedRegex("""^["'„‚\p{Pi}\p{Pf}].*["'\p{Pi}\p{Pf}]\z""")]
    private static partial Regex Quoted();

    // A folder in the middle of a path, as in "/mnt/disk #2/etcd", is not a comment.
    [GeneratedRegex(@"\s#(\s|[^/\\]*\z)")]
    private static partial Regex Comment();
}
