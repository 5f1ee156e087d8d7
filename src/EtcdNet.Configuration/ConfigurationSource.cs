using EtcdNet.Configuration.Flags;
using Serilog.Core;

namespace EtcdNet.Configuration;

/// <summary>Where a running member got its settings, so that it can read them again as its next start would.</summary>
/// <param name="args">The command line.</param>
/// <param name="environment">The environment variables.</param>
/// <param name="used">The loader that read the settings at startup.</param>
internal sealed class ConfigurationSource(
    IReadOnlyList<string> args, IReadOnlyDictionary<string, string> environment, ConfigurationLoader used)
{
    /// <summary>The full path of the configuration file; empty if there is none.</summary>
    public string File { get; } = used.Path.Length > 0 ? Path.GetFullPath(used.Path) : "";

    /// <summary>Whether all settings came from variables.</summary>
    public bool UsesVariables { get; } = args.Count == 0 && used.Path.Length == 0
        && used.Values.Given.Any(name => used.Values.Origin(name).Source == ValueSource.Variable);

    /// <summary>The command line, for callers that have not authenticated.</summary>
    public IEnumerable<string> RedactedArguments
    {
        get
        {
            // The member has started, so the arguments are valid flags, perhaps followed by "--".
            for (int i = 0; i < args.Count; i++)
            {
                string[] parts = args[i].Split('=', 2);
                Flag? flag = FlagTable.ByName.GetValueOrDefault(parts[0].TrimStart('-'));
                yield return parts is [var name, var text] ? $"{name}={Redact(flag, text)}" : args[i];
                if (parts.Length == 1 && flag is { IsSwitch: false })
                    yield return Redact(flag, args[++i]);
            }

            static string Redact(Flag? flag, string text) =>
                flag is null or { Name: "initial-cluster-token" } ? Redactor.Hidden : Redactor.Of(flag, text);
        }
    }

    /// <summary>The files that the settings named at startup.</summary>
    public IReadOnlyList<string> FilesAtStart => FilesOf(used.Values);

    /// <summary>Returns the configuration file and the files that some settings name.</summary>
    public IReadOnlyList<string> FilesOf(FlagValues values) =>
    [
        .. values.Given.Where(static name => name.EndsWith("-file", StringComparison.Ordinal)).Select(values.Text)
            .Concat(values.List("auth-token").SelectMany(static option => option.Split("-key=", 2).Skip(1)))
            .Append(environment.GetValueOrDefault(RootReader.PasswordFileVariable, "")).Append(File)
            .Where(static path => path.Length > 0),
    ];

    /// <summary>Returns the flags that differ from those at startup, except those that apply only once.</summary>
    public IEnumerable<string> FindChanges(FlagValues values) => values.Given.Union(used.Values.Given)
        .Where(name => values.Text(name) != used.Values.Text(name))
        .Except(["initial-cluster", "initial-cluster-state", "initial-cluster-token", "force-new-cluster"])
        // A running member learns of the others from its cluster, so only switching joins on or off needs a restart.
        .Where(name => name != "etcdnet-join" || values.Text(name).Length == 0 || used.Values.Text(name).Length == 0)
        .Order(StringComparer.Ordinal);

    /// <summary>Creates a loader that logs nothing. Each can be used once.</summary>
    public ConfigurationLoader NewLoader()
    {
        var values = new FlagValues();
        ArgumentParser.Parse(args, values);
        return new ConfigurationLoader(values, environment, Logger.None);
    }
}
