using System.Text.RegularExpressions;

namespace EtcdNet.Configuration.Flags;

/// <summary>Redacts secrets from values before they are displayed or logged.</summary>
internal static partial class Redactor
{
    /// <summary>The placeholder for a secret.</summary>
    public const string Hidden = "***";

    /// <summary>Whether a value of the flag may be a secret, in whole or in part.</summary>
    public static bool IsSecret(Flag flag) => flag.Name.EndsWith("password", StringComparison.Ordinal)
        || flag.Name is "auth-token" or "discovery" or "discovery-token" or "discovery-user";

    /// <summary>Redacts the value of a flag.</summary>
    public static string Of(Flag flag, string text) => (flag.Name, text.Split([',', ':'], 2)) switch
    {
        ("etcdnet-join-token-file", _) when text.Length > 0 && !IsPath(text) => Hidden,
        _ when text.Length == 0 || !IsSecret(flag) => OfValue(text),
        ("auth-token", ["simple" or "jwt"]) or ("discovery-user", [_]) => Of(text),
        ("auth-token", ["simple" or "jwt", _]) or ("discovery-user", _) =>
            text[..(text.IndexOfAny([',', ':']) + 1)] + Hidden,
        _ => Hidden,
    };

    /// <summary>Redacts a single value, in which a password may contain spaces.</summary>
    public static string OfValue(string text) => Of(UserInfoOfValue().Replace(text, $"{Hidden}@"));

    /// <summary>
    /// Whether a value that should name a secret's file is not the secret itself: the file exists, or else its
    /// folder, unless that is the root.
    /// </summary>
    public static bool IsPath(string text) => Path.Exists(text) || (Path.GetDirectoryName(text) is { } folder
        && folder != Path.GetPathRoot(text) && Directory.Exists(folder));

    /// <summary>
    /// Redacts private keys, the queries of URLs, and the credentials of addresses with or without a URL scheme, in
    /// arbitrary text.
    /// </summary>
    public static string Of(string text) => KeyOrQuery().Replace(UserInfo().Replace(text, $"{Hidden}@"), Hidden);

    [GeneratedRegex("""(?<=://)((?!://)\S)+@|(?<![^\s,="/])[^\s,="/@]+:[^\s/@]+@""")]
    private static partial Regex UserInfo();

    [GeneratedRegex("(?<=://)((?!://).)+@|^[^/@:]+:(?!/)((?!://).)*@", RegexOptions.Singleline)]
    private static partial Regex UserInfoOfValue();

    [GeneratedRegex("""-----BEGIN [A-Z ]*PRIVATE KEY-----[^-]*(-----END [A-Z ]*-----)?|(?<=://[^\s?]*\?)[^\s"]+""")]
    private static partial Regex KeyOrQuery();
}
