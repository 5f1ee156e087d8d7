using System.Globalization;
using EtcdNet.Hosting.Common;

namespace EtcdNet.Host.Commands;

/// <summary>Parses <c>--to-time</c>. The zone is never guessed, because hosts and operators often differ.</summary>
internal static class RestoreTime
{
    private const int FractionDigitsMax = 7;
    private const int OffsetMinutesMax = 14 * 60;

    /// <summary>Parses a date and time with a zone, <c>@UNIX_SECONDS</c>, or a duration followed by "ago".</summary>
    /// <exception cref="ConfigurationException">The text is invalid or has no zone.</exception>
    public static DateTimeOffset Parse(string text, DateTimeOffset now)
    {
        string rest = text.Trim();
        if (rest.EndsWith("ago", StringComparison.Ordinal) && GoValue.TryParseDuration(rest[..^3].Trim(), out var age)
            && age >= TimeSpan.Zero && age <= now - DateTimeOffset.UnixEpoch)
        {
            return now - age;
        }
        if (rest.StartsWith('@')
            && uint.TryParse(rest.AsSpan(1), NumberStyles.None, CultureInfo.InvariantCulture, out uint seconds))
        {
            return DateTimeOffset.FromUnixTimeSeconds(seconds);
        }
        rest = rest.ToUpperInvariant();
        if (ParseLocal(rest) is not null || ParseLocal(rest + " 00:00") is not null)
            throw Invalid(text, "has no time zone; give a time followed by Z for UTC or by an offset such as +01:00");
        return ParseWithZone(rest) ?? throw Invalid(
            text, "is not a time like 2026-12-20T03:15:00Z, \"2026-12-20 04:15 +01:00\", @1797736500 or \"15m ago\"");
    }

    private static ConfigurationException Invalid(string text, string reason) =>
        new($"--to-time \"{text}\" {reason}", exitCode: 2);

    private static DateTimeOffset? ParseWithZone(string text)
    {
        int suffix = text switch { [.., 'Z'] => 1, [.., 'U', 'T', 'C'] or [.., 'G', 'M', 'T'] => 3, _ => 0 };
        text = text[..^suffix].TrimEnd();
        if (suffix > 0 && ParseLocal(text) is { } utc)
            return new DateTimeOffset(utc, TimeSpan.Zero);
        int sign = text.AsSpan().LastIndexOfAny('+', '-');
        if (sign < 0 || ParseOffset(text[(sign + 1)..]) is not { } minutes || (suffix > 0 && minutes != 0)
            || ParseLocal(text[..sign].TrimEnd()) is not { } local)
        {
            return null;
        }
        return new DateTimeOffset(local, TimeSpan.FromMinutes(text[sign] == '-' ? -minutes : minutes));
    }

    /// <summary>Parses HH, HHMM or HH:MM as minutes.</summary>
    private static int? ParseOffset(string text)
    {
        string digits = text switch { [_, _] => text + "00", [_, _, ':', _, _] => text.Remove(2, 1), _ => text };
        if (digits.Length != 4 || !int.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out int value))
            return null;
        int minutes = (value / 100 * 60) + (value % 100);
        return value % 100 < 60 && minutes <= OffsetMinutesMax ? minutes : null;
    }

    private static DateTime? ParseLocal(string text)
    {
        // Truncate nanoseconds. Rounding could move the time forward.
        int dot = text.IndexOf('.', StringComparison.Ordinal);
        if (dot >= 0 && !text.AsSpan(dot + 1).ContainsAnyExceptInRange('0', '9'))
            text = text[..Math.Min(text.Length, dot + 1 + FractionDigitsMax)];
        string[] formats = ["yyyy-MM-dd H:mm:ss.FFFFFFF", "yyyy-MM-dd H:mm:ss", "yyyy-MM-dd H:mm", "yyyyMMdd HHmmss"];
        bool isValid = DateTime.TryParseExact(
            text.Replace('T', ' '), formats, CultureInfo.InvariantCulture, DateTimeStyles.None, out DateTime time);
        return isValid && time.Year is >= 1970 and < 9999 ? time : null;
    }
}
