using System.Globalization;

namespace EtcdNet.StateMachine.V2;

/// <summary>Converts between Unix nanoseconds and RFC 3339 without loss. 0 corresponds to Go's zero time.</summary>
internal static class StoreTime
{
    private const string Never = "0001-01-01T00:00:00Z";
    private const long Second = 1_000_000_000;
    private const long Day = 86_400 * Second;
    private const int EpochDayNumber = 719_162;

    public static string Format(long time)
    {
        if (time == 0)
            return Never;
        (long days, long rest) = Math.DivRem(time, Day);
        if (rest < 0)
        {
            days--;
            rest += Day;
        }
        DateOnly date = DateOnly.FromDayNumber(EpochDayNumber + (int)days);
        long seconds = rest / Second;
        string fraction = $".{rest % Second:d9}".TrimEnd('0').TrimEnd('.');
        return $"{date:yyyy-MM-dd}T{seconds / 3600:d2}:{seconds / 60 % 60:d2}:{seconds % 60:d2}{fraction}Z";
    }

    /// <exception cref="FormatException">The text is not a timestamp.</exception>
    public static long Parse(string? text)
    {
        if (text is null or Never)
            return 0;
        if (text is not [_, _, _, _, '-', _, _, '-', _, _, 'T', _, _, ':', _, _, ':', _, _, _, ..])
            throw new FormatException("a timestamp is invalid");
        DateOnly date = DateOnly.ParseExact(text[..10], "yyyy-MM-dd", CultureInfo.InvariantCulture);
        long seconds = Number(text[11..13]) * 3600 + Number(text[14..16]) * 60 + Number(text[17..19]);
        string rest = text[19..];
        if (rest is [.., '+' or '-', _, _, ':', _, _])
        {
            seconds -= (rest[^6] == '-' ? -1 : 1) * (Number(rest[^5..^3]) * 3600 + Number(rest[^2..]) * 60);
            rest = rest[..^6] + "Z";
        }
        long nanoseconds = rest switch
        {
            "Z" => 0,
            ['.', _, .., 'Z'] => Number(rest[1..^1].PadRight(9, '0')[..9]),
            _ => throw new FormatException("a timestamp is invalid"),
        };
        Int128 time = (Int128)(date.DayNumber - EpochDayNumber) * Day + seconds * Second + nanoseconds;
        return long.CreateSaturating(time);
    }

    private static long Number(string digits) => long.Parse(digits, NumberStyles.None, CultureInfo.InvariantCulture);
}
