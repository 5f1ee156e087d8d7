using System.Globalization;
using System.Text.RegularExpressions;
using EtcdNet.Configuration;
using EtcdNet.Runtime;

namespace EtcdNet.Cli.Commands;

/// <summary>
/// Parses <c>--to-time</c>. A zone is required, because hosts and operators often differ. The exception is the default
/// format of journalctl, which is always in the zone of the host.
/// </summary>
internal static class RestoreTime
{
    private const int FractionDigitsMax = 7;
    private const int OffsetMinutesMax = 14 * 60;
    private const string Months = "JAN|FEB|MAR|APR|MAY|JUN|JUL|AUG|SEP|OCT|NOV|DEC";
    private const string UseOffset = "give a time followed by Z for UTC or by an offset such as +01:00";

    /// <summary>Parses a date and time, Unix seconds, or a duration followed by "ago".</summary>
    /// <param name="text">The value of the flag.</param>
    /// <param name="now">The current time.</param>
    /// <param name="zone">The zone of this host.</param>
    /// <exception cref="ConfigurationException">The text is invalid or ambiguous.</exception>
    public static DateTimeOffset Parse(string text, DateTimeOffset now, TimeZoneInfo zone)
    {
        string rest = string.Join(' ', text.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries));
        if (ParseAge(rest) is { } age && age <= WallClock.Between(DateTimeOffset.UnixEpoch, now).TotalSeconds)
            return now.AddSeconds(-age);
        if (UnixTime.Match(rest) is { Success: true } unix && uint.TryParse(unix.Groups[1].Value, out uint seconds))
            return DateTimeOffset.FromUnixTimeSeconds(seconds);
        rest = Weekday.Replace(rest.ToUpperInvariant(), "").Replace(',', '.');
        if (NamedMonth.Match(rest) is { Success: true } named)
        {
            rest = ToNumericDate(named, TimeZoneInfo.ConvertTime(now, zone).DateTime);
            if (!named.Groups["year"].Success && ParseLocal(rest) is { } journal)
            {
                return OffsetsAt(journal, zone) is [var offset] ? new DateTimeOffset(journal, offset) : throw Invalid(
                    text, $"is ambiguous or does not exist in the time zone of this host; {UseOffset}");
            }
        }
        if (ParseLocal(rest) is not null || ParseLocal(rest + " 00:00") is not null)
            throw Invalid(text, $"has no time zone; {UseOffset}");
        Match parts = Zone.Match(rest);
        if (ParseLocal(parts.Groups["local"].Value) is not { } local)
        {
            throw Invalid(text, "is not a time like 2026-12-20T03:15:00Z, \"2026-12-20 04:15 +01:00\", @1797736500, "
                + "\"5 minutes ago\" or the output of date or journalctl");
        }
        return OffsetOf(parts, local, zone) is { } found
            ? new DateTimeOffset(local, found)
            : throw Invalid(text, $"has an unknown or ambiguous time zone; {UseOffset}");
    }

    private static ConfigurationException Invalid(string text, string reason) =>
        new($"--to-time \"{text}\" {reason}", exitCode: 2);

    /// <summary>Parses "1h30m ago" or "1 day 2 hours ago" as seconds.</summary>
    private static double? ParseAge(string text)
    {
        if (!text.EndsWith("ago", StringComparison.OrdinalIgnoreCase))
            return null;
        text = text[..^3].Trim();
        if (GoValue.TryParseDuration(text, out TimeSpan duration))
            return duration >= TimeSpan.Zero ? duration.TotalSeconds : null;
        if (Duration.Match(text) is not { Success: true } match)
            return null;
        return match.Groups["count"].Captures.Zip(match.Groups["unit"].Captures, static (count, unit) =>
            (double.TryParse(count.Value, out double number) ? number : 1) * char.ToUpperInvariant(unit.Value[0]) switch
            {
                'W' => 7 * TimeSpan.SecondsPerDay,
                'D' => TimeSpan.SecondsPerDay,
                'H' => TimeSpan.SecondsPerHour,
                'M' => TimeSpan.SecondsPerMinute,
                _ => 1,
            }).Sum();
    }

    /// <summary>Rewrites a date with a named month. Without a year, it is the most recent such date.</summary>
    private static string ToNumericDate(Match match, DateTime now)
    {
        int Number(string group) => int.Parse(match.Groups[group].Value, CultureInfo.InvariantCulture);
        int month = (Months.IndexOf(match.Groups["month"].Value, StringComparison.Ordinal) / 4) + 1;
        (int day, int hour) = (Number("day"), Number("hour"));
        if (match.Groups["half"].Success)
            hour = hour is >= 1 and <= 12 ? (hour % 12) + (match.Groups["half"].Value == "PM" ? 12 : 0) : 99;
        // Allow for a host whose zone is already in the next day.
        DateTime latest = now.AddDays(1);
        int year = match.Groups["year"].Success
            ? Number("year")
            : latest.Year - ((month * 100) + day > (latest.Month * 100) + latest.Day ? 1 : 0);
        return $"{year:d4}-{month:d2}-{day:d2} {hour}{match.Groups["rest"].Value}{match.Groups["zone"].Value}";
    }

    private static TimeSpan[] OffsetsAt(DateTime local, TimeZoneInfo zone)
    {
        if (zone.IsAmbiguousTime(local))
            return zone.GetAmbiguousTimeOffsets(local);
        return zone.IsInvalidTime(local) ? [] : [zone.GetUtcOffset(local)];
    }

    private static TimeSpan? OffsetOf(Match parts, DateTime local, TimeZoneInfo zone)
    {
        string name = parts.Groups["name"].Value;
        if (parts.Groups["offset"] is not { Success: true, Value: var offset })
            return HoursOf(name) is { } hours ? TimeSpan.FromHours(hours) : LocalOffset(name, local, zone);
        // Go prints the name after the offset. In "UTC+1", the sign depends on the tool, so that form is not matched.
        return ParseOffset(offset[1..]) is { } minutes && (minutes == 0 || HoursOf(name) != 0)
            ? TimeSpan.FromMinutes(offset[0] == '-' ? -minutes : minutes)
            : null;
    }

    /// <summary>Resolves a name that several zones use, such as CST or IST, if it is that of this host.</summary>
    private static TimeSpan? LocalOffset(string name, DateTime local, TimeZoneInfo zone) =>
        OffsetsAt(local, zone) switch
        {
            [var offset] when name == (zone.IsDaylightSavingTime(local) ? zone.DaylightName : zone.StandardName) =>
                offset,
            _ => null,
        };

    /// <summary>The offsets of the common names that have only one meaning in the time zone database.</summary>
    private static double? HoursOf(string name) => name switch
    {
        "Z" or "UTC" or "GMT" or "WET" => 0,
        "CET" or "BST" or "WEST" or "WAT" => 1,
        "CEST" or "EET" or "SAST" => 2,
        "EEST" or "MSK" or "EAT" => 3,
        "HKT" or "AWST" => 8,
        "JST" or "KST" => 9,
        "AEST" => 10,
        "AEDT" => 11,
        "NZST" => 12,
        "NZDT" => 13,
        "EDT" => -4,
        "EST" => -5,
        "MDT" => -6,
        "MST" or "PDT" => -7,
        _ => null,
    };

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

    private static Regex Duration => field ??= new(
        @"^(?: ?(?<count>[0-9]+(?:\.[0-9]+)?|an?(?= )) ?"
        + "(?<unit>(?:week|day|hour|hr|minute|min|second|sec)s?|[wdhms]),?)+$",
        RegexOptions.IgnoreCase);

    // Without the @, only the ten digits that date +%s and journalctl print are accepted, and no date such as 20261220.
    private static Regex UnixTime => field ??= new(@"^(?:@|(?=1[0-9]{9}(?:\.|$)))([0-9]+)(?:\.[0-9]+)?$");

    private static Regex Weekday => field ??= new("^(?:MON|TUE|WED|THU|FRI|SAT|SUN),? ");

    private static Regex NamedMonth => field ??= new(
        "^(?:(?<month>" + Months + ") (?<day>[0-9]{1,2})|(?<day>[0-9]{1,2}) (?<month>" + Months + "))"
        + @"(?: (?<year>[0-9]{4}))? (?<hour>[0-9]{1,2})(?<rest>:[0-9:.]+)(?: (?<half>[AP]M))?"
        + "(?<zone> [A-Z]+| [+-][0-9:]+)?(?: (?<year>[0-9]{4}))?$");

    private static Regex Zone => field ??= new(
        "^(?<local>.+?) ?(?:(?<offset>[+-][0-9:]+)(?: ?(?<name>[A-Z]+))?|(?<name>[A-Z]+))$");
}
