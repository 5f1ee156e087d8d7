using EtcdNet.AspNetCore.Configuration.Flags;
using EtcdNet.AspNetCore.Configuration.Options;

namespace EtcdNet.Host.Tests.Configuration;

/// <summary>Generates docs/reference/flags.md from <see cref="FlagTable"/>.</summary>
internal static class FlagsPage
{
    public const string UpdateVariable = "UPDATE_FLAGS_PAGE";

    public const string UpdateCommand =
        $"{UpdateVariable}=1 dotnet test tests/EtcdNet.Host.Tests -c Release --filter FlagsPageTests";

    private const string Introduction = $"""
        # Flags

        <!-- Generated from FlagTable. To update it, run:
        {UpdateCommand} -->

        These are all flags of the server. [Configuration](configuration.md) explains how flags, variables
        and files combine, and [Command line](cli.md) covers the commands. Flags that etcd has
        replaced or removed are under [Deprecated flags](#deprecated-flags).

        | Label | Meaning |
        |---|---|
        | **Ignored** | The flag is accepted, but has no effect |
        | **Unsupported** | Only the default is accepted |
        | **EtcdNet only** | etcd has no such flag |
        """;

    public static string Render()
    {
        List<string> lines = [Introduction];
        foreach ((FlagGroup group, string title) in Usage.Groups)
        {
            lines.Add($"\n## {title.TrimEnd(':')}\n\n| Flag and variable | Default | Meaning |\n|---|---|---|");
            lines.AddRange(FlagTable.All.Where(flag => flag.Group == group).Select(Row));
        }
        lines.Add("\n## Feature gates\n\n| Name in `--feature-gates` | Stage | Default |\n|---|---|---|");
        foreach ((string name, string stage, bool isOn) in FeatureGates.Known)
            lines.Add($"| `{name}` | {stage} | `{(isOn ? "true" : "false")}` |");
        return string.Join('\n', lines) + "\n";
    }

    private static string Row(Flag flag)
    {
        // Container images set ETCD_VERSION, so the server does not read it.
        string variable = flag.Name == "version" ? "" : $"<br>`{flag.EnvironmentName}`";
        return $"| `--{flag.Name}`{variable} | {DefaultOf(flag)} | {string.Join(' ', MeaningOf(flag))} |";
    }

    private static string DefaultOf(Flag flag) => flag switch
    {
        { Name: "data-dir" } => "`NAME.etcdnet`",
        { Default: "" } => "",
        _ => $"`{flag.Default}`",
    };

    private static IEnumerable<string> MeaningOf(Flag flag)
    {
        Flag current = flag.ReplacedBy is { } name ? FlagTable.ByName[name] : flag;
        if (current.Status is FlagStatus.Ignored or FlagStatus.Removed)
            yield return "**Ignored.**";
        if (current.Status == FlagStatus.NotBuilt)
            yield return "**Unsupported.**";
        if (flag.Versions == "EtcdNet")
            yield return "**EtcdNet only.**";
        yield return Escape(flag.Help);
    }

    private static string Escape(string text) =>
        string.Concat(text.Select(static character => @"\|*<".Contains(character) ? $@"\{character}" : $"{character}"));
}
