using EtcdNet.Configuration.Flags;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Runtime;

namespace EtcdNet.Cli.Migration;

/// <summary>
/// Writes the running member's settings for the other program. It uses variables, because a configuration file cannot
/// express every flag, revocation lists among them.
/// </summary>
internal sealed class SettingsWriter
{
    private const string Heading = "# Written by etcdnet migrate config from the settings of the running member.\n";

    private readonly SortedDictionary<string, string> _variables = new(StringComparer.Ordinal);
    private readonly Version? _release;

    /// <param name="running">The settings of the running member.</param>
    /// <param name="etcdRelease">The release of etcd that will run; null for EtcdNet.</param>
    /// <exception cref="MigrationException">An access restriction would be lost.</exception>
    public SettingsWriter(FlagValues running, Version? etcdRelease)
    {
        _release = etcdRelease;
        // With "existing", a member that has lost its data does not bootstrap a new cluster.
        _variables["ETCD_INITIAL_CLUSTER_STATE"] = "existing";
        _variables["ETCD_CONFIG_FILE"] = "";
        // Variables, unlike a file, must name the advertised URLs together with the listeners.
        foreach (string name in running.Given.Union(["advertise-client-urls"]).Order(StringComparer.Ordinal))
        {
            if (name is "initial-cluster-state" or "force-new-cluster" or "config-file"
                || name.StartsWith("discovery", StringComparison.Ordinal) || running.Text(name).Length == 0)
                continue;
            Flag? flag = etcdRelease is null
                ? FlagTable.ByName[name]
                : FlagTable.All.Where(other => other.ReplacedBy == name && other.ReplacementValue is null)
                    .Prepend(FlagTable.ByName[name]).FirstOrDefault(f => SettingsRules.IsKnownTo(f, etcdRelease));
            if (flag is not null)
                _variables[flag.EnvironmentName] = running.Text(name);
            else if (SettingsRules.IsSet(running, name))
                Omitted.Add(name);
        }
        if (Omitted.Intersect(SettingsRules.TlsRestrictions).FirstOrDefault() is { } lost)
            throw new MigrationException($"etcd has no variable for --{lost}; write its configuration file yourself");
    }

    /// <summary>The flags that the target does not have.</summary>
    public List<string> Omitted { get; } = [];

    /// <summary>A warning for each of <see cref="Omitted"/>.</summary>
    public IEnumerable<string> Warnings => Omitted.Select(name => $"Warning: etcd {_release} has no --{name}; skipped");

    /// <summary>Returns a file for <c>EnvironmentFile=</c>, which a shell can also read.</summary>
    public string EnvironmentFile() => "# Written by etcdnet from the settings of the member.\n"
        + string.Concat(_variables.Select(static pair => $"{pair.Key}={ShellCommand.Quote(pair.Value)}\n"));

    /// <summary>Returns a drop-in that replaces the user, arguments and environment of a unit.</summary>
    public string DropIn(ServerLaunch running, string executable) =>
        $"{Heading}# It replaces the unit's own configuration and environment files, so change settings here.\n"
        + $"[Service]\nUser={running.User}\nGroup={running.Group}\n"
        + $"WorkingDirectory={running.Directory.Replace("%", "%%", StringComparison.Ordinal)}\n"
        + $"ExecStart=\nExecStart={Quote(executable)}\nEnvironmentFile=\nEnvironment=\n"
        + string.Concat(_variables.Select(static pair => $"Environment={Quote($"{pair.Key}={pair.Value}")}\n"));

    // systemd reads the same escapes as Go, and expands specifiers that begin with %.
    private static string Quote(string text) => TerminalText.Quote(text.Replace("%", "%%", StringComparison.Ordinal));
}
