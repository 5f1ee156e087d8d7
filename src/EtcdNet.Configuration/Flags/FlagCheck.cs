namespace EtcdNet.Configuration.Flags;

/// <summary>Validates a flag's value against its type, with the error messages of Go's flag package.</summary>
public static class FlagCheck
{
    /// <summary>Returns the error if <paramref name="text"/> is invalid for <paramref name="flag"/>, or null.</summary>
    public static string? Error(Flag flag, string text) =>
        (text.Length > 0 || !flag.EmptyIsDefault) && TypeError(flag, text) is { } error
            ? error + StrayCharacters.Hint(text)
            : null;

    private static string? TypeError(Flag flag, string text) => flag.Kind switch
    {
        FlagKind.Bool => GoValue.TryParseBool(text, out _) ? null : "parse error",
        FlagKind.Int => Integer(text, long.MinValue, long.MaxValue),
        FlagKind.UInt => Integer(text, 0, ulong.MaxValue),
        FlagKind.UInt32 => Integer(text, 0, uint.MaxValue),
        FlagKind.Duration => GoValue.TryParseDuration(text, out _) ? null : "parse error",
        FlagKind.Urls => EtcdUrl.TryParseList(text, out _),
        FlagKind.Choice => flag.Choices.Contains(text, flag.IgnoresCase ? StringComparer.OrdinalIgnoreCase : StringComparer.Ordinal)
            ? null : $"invalid value; it must be one of {string.Join(", ", flag.Choices.Where(static choice => choice.Length > 0))}",
        _ => null,
    };

    /// <summary>Whether the value is equivalent to the default, in any notation.</summary>
    public static bool IsDefault(Flag flag, string text) =>
        text == flag.Default || (text.Length == 0 && flag.EmptyIsDefault) || (Error(flag, text) is null && Canonical(flag, text).Equals(Canonical(flag, flag.Default)));

    private static string? Integer(string text, Int128 min, Int128 max)
    {
        if (!GoValue.TryParseInteger(text, out var value)) return "parse error";
        if (value < 0 && min == 0) return "parse error";
        return value < min || value > max ? "value out of range" : null;
    }

    private static object Canonical(Flag flag, string text) => flag.Kind switch
    {
        FlagKind.Bool => GoValue.Bool(text),
        FlagKind.Int or FlagKind.UInt or FlagKind.UInt32 => GoValue.Integer(text),
        FlagKind.Duration => GoValue.Duration(text),
        _ => text,
    };
}
