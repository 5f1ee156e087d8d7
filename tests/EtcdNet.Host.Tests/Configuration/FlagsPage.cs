using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;

namespace EtcdNet.Host.Tests.Configuration;

/// <summary>Generates docs/reference/flags.md from <see cref="FlagTable"/>.</summary>
internal static class FlagsPage
{
    public const string UpdateVariable = "UPDATE_FLAGS_PAGE";

    public const string UpdateCommand =
        $"{UpdateVariable}=1 dotnet test --project tests/EtcdNet.Host.Tests -c Release --filter FlagsPageTests";

    private const int LineLengthMax = 120;

    private const string Introduction = $"""
        # Flags

        <!-- Generated from FlagTable. To update it, run:
        {UpdateCommand} -->

        These are all flags of the server. Each except `--version` also has a variable: `ETCD_` and its name in
        capitals, with underscores for dashes and dots. For example, `--data-dir` is `ETCD_DATA_DIR`, and
        `--etcdnet-role` is `ETCD_ETCDNET_ROLE`. [Configuration](configuration.md) explains how flags, variables and
        files combine.

        Flags that begin with `--etcdnet-` or `--backup-` exist only in EtcdNet.
        """;

    private const string DeprecationRules = """
        A deprecated name logs its replacement. If both names are set, the new one wins. Setting a feature gate both in
        `--feature-gates` and by its experimental flag is an error, as in etcd.
        """;

    public static string Render()
    {
        List<string> parts = [Introduction];
        foreach ((FlagGroup group, string title) in Usage.Groups)
        {
            parts.Add($"## {title.TrimEnd(':')}");
            if (group == FlagGroup.Deprecated)
                parts.Add(DeprecationRules);
            parts.Add(Table(FlagTable.All.Where(flag => flag.Group == group && !IsIgnored(flag) && !IsAlias(flag))));
        }

        // The deprecated flags are the last group, so the aliases follow their table.
        parts.Add(Paragraph(
            "These are old names of the same flags without `experimental-`:",
            FlagTable.All.Where(static flag => IsAlias(flag) && !IsIgnored(flag))));
        parts.Add("## Ignored flags");
        parts.Add(Paragraph(
            "These flags are accepted but have no effect. For current flags, `etcdnet --help` gives the reason:",
            FlagTable.All.Where(IsIgnored)));
        parts.Add("## Feature gates");
        parts.Add(FeatureGateTable());
        return string.Join("\n\n", parts) + "\n";
    }

    private static bool IsAlias(Flag flag) => flag.ReplacedBy is { } name && flag.Name == $"experimental-{name}";

    private static bool IsIgnored(Flag flag)
    {
        Flag current = flag.ReplacedBy is { } name ? FlagTable.ByName[name] : flag;
        return current.Status is FlagStatus.Ignored or FlagStatus.Removed;
    }

    private static string Table(IEnumerable<Flag> flags) =>
        "| Flag | Default | Meaning |\n|---|---|---|\n" + string.Join('\n', flags.Select(Row));

    private static string Row(Flag flag)
    {
        string note = flag.Status == FlagStatus.NotBuilt ? " **Unsupported:** only the default is accepted." : "";
        return $"| `--{flag.Name}` | {DefaultOf(flag)} | {Escape(flag.Help)}{note} |";
    }

    private static string DefaultOf(Flag flag) => flag switch
    {
        { Name: "data-dir" } => "`NAME.etcdnet`",
        { Default: "" } => "",
        _ => $"`{flag.Default}`",
    };

    private static string FeatureGateTable()
    {
        List<string> lines = ["| Name in `--feature-gates` | Stage | Default |", "|---|---|---|"];
        foreach ((string name, string stage, bool isOn) in FeatureGates.Known)
            lines.Add($"| `{name}` | {stage} | `{(isOn ? "true" : "false")}` |");
        return string.Join('\n', lines);
    }

    private static string Paragraph(string introduction, IEnumerable<Flag> flags)
    {
        string names = string.Join(", ", flags.Select(static flag => $"`--{flag.Name}`"));
        List<string> lines = [];
        foreach (string word in $"{introduction} {names}.".Split(' '))
        {
            if (lines.Count > 0 && lines[^1].Length + 1 + word.Length <= LineLengthMax)
                lines[^1] = $"{lines[^1]} {word}";
            else
                lines.Add(word);
        }
        return string.Join('\n', lines);
    }

    private static string Escape(string text) =>
        string.Concat(text.Select(static character => @"\|*<".Contains(character) ? $@"\{character}" : $"{character}"));
}
