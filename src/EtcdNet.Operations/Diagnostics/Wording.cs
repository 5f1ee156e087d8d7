namespace EtcdNet.Operations.Diagnostics;

/// <summary>Formats quantities and lists for findings and the status table.</summary>
internal static class Wording
{
    /// <summary>Formats a size in binary units, in which quotas are round numbers.</summary>
    public static string Size(double bytes)
    {
        string[] units = ["B", "KiB", "MiB", "GiB", "TiB"];
        int unit = 0;
        for (; bytes >= 1024 && unit < units.Length - 1; unit++)
            bytes /= 1024;
        return bytes < 10 ? $"{bytes:0.#} {units[unit]}" : $"{bytes:0} {units[unit]}";
    }

    /// <summary>Formats a duration in the largest unit that suits it.</summary>
    public static string Duration(double seconds) => seconds switch
    {
        < 0.01 => $"{Math.Max(seconds, 0) * 1000:0.#} ms",
        < 1 => $"{seconds * 1000:0} ms",
        < 120 => $"{seconds:0} s",
        < 2 * 3600 => $"{seconds / 60:0} minutes",
        < 2 * 86400 => $"{seconds / 3600:0} hours",
        _ => $"{seconds / 86400:0} days",
    };

    /// <summary>Says when something expires or has expired.</summary>
    public static string Expiry(double secondsLeft) =>
        secondsLeft > 0 ? $"expires in {Duration(secondsLeft)}" : $"expired {Duration(-secondsLeft)} ago";

    /// <summary>Formats a ratio as a percentage, rounded down.</summary>
    public static string Percent(double part, double whole) => $"{Math.Floor(part * 100 / whole):0}%";

    /// <summary>Formats a number with a regular noun, such as "1 member" or "3 members".</summary>
    public static string Count(double number, string noun) => $"{number:N0} {noun}{(number == 1 ? "" : "s")}";

    /// <summary>Joins the names of members in alphabetical order.</summary>
    public static string Names(IEnumerable<MemberReport> members) =>
        string.Join(", ", members.Select(MemberFacts.Name).Order(StringComparer.Ordinal));

    /// <summary>Ends a text with exactly one period.</summary>
    public static string Sentence(string text) => text.TrimEnd('.', ' ') + ".";
}
