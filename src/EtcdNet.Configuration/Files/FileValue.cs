using System.Globalization;
using EtcdNet.Configuration.Flags;

namespace EtcdNet.Configuration.Files;

/// <summary>
/// Converts YAML values to flag syntax. Handles numbers as templates print them (<c>4.294967296e+09</c>), YAML
/// booleans, durations in nanoseconds, and lists.
/// </summary>
internal static class FileValue
{
    /// <summary>Returns the unvalidated flag text, or null if the flag cannot take this kind of node.</summary>
    public static string? Text(Flag flag, FileNode node) => node switch
    {
        FileScalar scalar => Text(flag.Kind, scalar.Text),
        FileList list when flag.Kind is FlagKind.List or FlagKind.Urls && list.Items.All(static item => item is FileScalar) =>
            string.Join(',', list.Items.Select(static item => ((FileScalar)item).Text)),
        _ => null,
    };

    /// <summary>Whether the node is a duration without a unit, which means nanoseconds.</summary>
    public static bool IsNanoseconds(Flag flag, FileNode node, out Int128 nanoseconds)
    {
        nanoseconds = 0;
        return flag.Kind == FlagKind.Duration && node is FileScalar scalar
            && TryParseInteger(scalar.Text, out nanoseconds);
    }

    /// <summary>Parses a whole number in any notation that a file may use.</summary>
    public static bool TryParseInteger(string text, out Int128 value) =>
        GoValue.TryParseInteger(AsInteger(text), out value);

    /// <summary>Returns advice on how to write a valid value.</summary>
    public static string Instead(Flag flag) => flag.Kind switch
    {
        FlagKind.Bool => "write true or false",
        FlagKind.Int or FlagKind.UInt or FlagKind.UInt32 => "write a whole number with digits only",
        FlagKind.Duration => "write a number with a unit, like 100ms, 30s or 24h",
        FlagKind.Urls => "write URLs like http://127.0.0.1:2379, separated by commas",
        FlagKind.List => "write strings separated by commas",
        FlagKind.Choice => $"write {string.Join(" or ", flag.Choices.Where(static choice => choice.Length > 0))}",
        _ => "write one string, in quotes if it has brackets",
    };

    private static string Text(FlagKind kind, string text) => kind switch
    {
        FlagKind.Int or FlagKind.UInt or FlagKind.UInt32 => AsInteger(text),
        FlagKind.Duration when TryParseInteger(text, out Int128 nanoseconds) =>
            string.Create(CultureInfo.InvariantCulture, $"{nanoseconds}ns"),
        FlagKind.Bool => text.ToLowerInvariant() switch
        {
            "yes" or "on" or "y" => "true",
            "no" or "off" or "n" => "false",
            _ => text,
        },
        _ => text,
    };

    /// <summary>
    /// Rewrites an integer that has an exponent or ends in <c>.0</c> as plain digits. Other text is unchanged, so that
    /// <c>50.000</c>, whose point may separate thousands, is not taken for 50.
    /// </summary>
    private static string AsInteger(string text) =>
        !GoValue.TryParseInteger(text, out _)
            && (text.Split('.') is [_] or [_, "0"] || text.AsSpan().ContainsAny('e', 'E'))
            && decimal.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out decimal number)
            && decimal.Truncate(number) == number
            ? number.ToString("0", CultureInfo.InvariantCulture)
            : text;
}
