using System.Text;
using EtcdNet.Configuration.Options;

namespace EtcdNet.Configuration.Flags;

/// <summary>The texts of <c>--help</c> and of a usage error.</summary>
public static class Usage
{
    /// <summary>The headings, in order.</summary>
    internal static readonly (FlagGroup Group, string Title)[] Groups =
    [
        (FlagGroup.Member, "Member:"),
        (FlagGroup.Clustering, "Clustering:"),
        (FlagGroup.Security, "Security:"),
        (FlagGroup.Auth, "Auth:"),
        (FlagGroup.Monitoring, "Profiling and Monitoring:"),
        (FlagGroup.Logging, "Logging:"),
        (FlagGroup.Tracing, "Distributed tracing:"),
        (FlagGroup.Backup, "Backups:"),
        (FlagGroup.Features, "Features and limits:"),
        (FlagGroup.Unsafe, "Unsafe feature:"),
        (FlagGroup.Deprecated, "Deprecated flags:"),
    ];

    /// <summary>The synopsis, which is also printed after a usage error.</summary>
    public const string Synopsis = """
        Usage:

          etcdnet [flags]
            Start a server.

          etcdnet --version
            Show the version.

          etcdnet -h | --help
            Show all commands and flags.

          etcdnet --config-file
            Path of a configuration file. All other flags and their variables are then ignored.

          etcdnet config check [flags]
            Check the configuration a server would start with.

        """;

    /// <summary>All flags with their defaults, by group.</summary>
    /// <param name="introduction">The text before the flags.</param>
    public static string Full(string introduction = Synopsis)
    {
        var text = new StringBuilder(introduction).Append("\nFlags of the server\n");
        foreach (var (group, title) in Groups)
        {
            text.Append('\n').Append(title).Append('\n');
            foreach (var flag in FlagTable.All)
            {
                if (flag.Group != group || flag.Status == FlagStatus.Removed) continue;
                var value = flag.Name == "data-dir" ? "${name}.etcdnet" : flag.Default;
                text.Append("  --").Append(flag.Name).Append(" '").Append(value).Append("'\n    ").Append(HelpOf(flag)).Append('\n');
                if (flag.Name == "feature-gates")
                {
                    foreach (var gate in FeatureGates.Known)
                        text.Append("    ").Append(gate.Name).Append("=true|false (").Append(gate.Stage).Append(" - default=").Append(gate.Default ? "true" : "false").Append(")\n");
                }
            }
        }
        return text.ToString();
    }

    /// <summary>Returns a flag's help text, with a note if the flag is unsupported or ignored.</summary>
    internal static string HelpOf(Flag flag) => flag.Status switch
    {
        FlagStatus.NotBuilt => flag.Help + " (Not supported: only the default is accepted.)",
        FlagStatus.Ignored when flag.Group != FlagGroup.Deprecated => flag.Help + " (No effect.)",
        _ => flag.Help,
    };
}
