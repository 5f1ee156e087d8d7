using System.Text.RegularExpressions;

namespace EtcdNet.AspNetCore.Configuration.Flags;

/// <summary>Redacts passwords from values before they are displayed or logged.</summary>
internal static partial class Redactor
{
    /// <summary>The placeholder for a secret.</summary>
    public const string Hidden = "***";

    /// <summary>Redacts the value of a flag.</summary>
    public static string Of(Flag flag, string text) => flag.Name switch
    {
        _ when text.Length == 0 => text,
        "auth-token" => text.Split(',', 2) is [var kind, _] ? $"{Of(kind)},{Hidden}" : Of(text),
        "discovery-user" => text.Split(':', 2) is [var user, _] ? $"{user}:{Hidden}" : Of(text),
        _ when flag.Name.EndsWith("password", StringComparison.Ordinal) => Hidden,
        _ => Of(text),
    };

    /// <summary>Redacts the credentials of addresses in arbitrary text, with or without a URL scheme.</summary>
    public static string Of(string text) => UserInfo().Replace(text, $"{Hidden}@");

    [GeneratedRegex("""(?<=://)((?!://)\S)+@|(?<![^\s,="/])[^\s,="/@]+:[^\s/@]+@""")]
    private static partial Regex UserInfo();
}
