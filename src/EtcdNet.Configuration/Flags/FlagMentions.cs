using System.Text.RegularExpressions;
using EtcdNet.Operations.Diagnostics;

namespace EtcdNet.Configuration.Flags;

/// <summary>
/// Finds the server's flags in a message. Messages name settings as flags, which a member with a configuration file
/// ignores.
/// </summary>
internal sealed partial class FlagMentions : ISettingNames
{
    /// <summary>Returns the flags that a text names and that a configuration file can set.</summary>
    public static IEnumerable<Flag> Find(string text) => Mention().Matches(text).Select(FlagOf).OfType<Flag>();

    /// <summary>Replaces each of those flags with another name of the same setting.</summary>
    public static string Replace(string text, Func<Flag, string> name) =>
        Mention().Replace(text, found => FlagOf(found) is { } flag ? name(flag) : found.Value);

    /// <summary>Names the keys that replace the flags of a text in a configuration file; null if it has none.</summary>
    public static string? KeysHint(string text, string file) =>
        Find(text).Distinct().Select(static flag => $"--{flag.Name} is the key {flag.YamlPath}").ToArray()
            is [_, ..] keys
            ? $"in {file}, {string.Join(", and ", keys)}"
            : null;

    string ISettingNames.AsKeys(string text) => Replace(text, static flag => flag.YamlPath!);

    string ISettingNames.AsVariables(string text) => Replace(text, static flag => flag.EnvironmentName);

    string? ISettingNames.KeysHint(string text, string file) => KeysHint(text, file);

    // Nobody should be invited to put --force-new-cluster into a file, where it would apply at every start.
    private static Flag? FlagOf(Match found) => FlagTable.ByName.GetValueOrDefault(found.Value[2..])
        is { YamlPath: not null, Name: not "force-new-cluster" } flag ? flag : null;

    [GeneratedRegex(@"(?<![\w-])--[a-z][a-z0-9-]*")]
    private static partial Regex Mention();
}
