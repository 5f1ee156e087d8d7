using EtcdNet.Host.Configuration;
using EtcdNet.Host.Tls;
using Serilog;
using Serilog.Core;

namespace EtcdNet.Host.Checking;

/// <summary>What a configuration comes to, and what is wrong with it. Made without writing a file, opening a port or asking another machine.</summary>
/// <param name="File">The configuration file; empty when there is none.</param>
/// <param name="Settings">What is in force.</param>
/// <param name="Findings">What is wrong; errors first.</param>
internal sealed record ConfigurationReport(string File, IReadOnlyList<Setting> Settings, IReadOnlyList<Finding> Findings)
{
    /// <summary>Shown even when nobody set them: mistakes are mostly that one of these is not what somebody thinks.</summary>
    private static readonly string[] s_essential =
        ["name", "data-dir", "listen-peer-urls", "listen-client-urls", "initial-advertise-peer-urls", "initial-cluster", "advertise-client-urls"];

    /// <summary>True when the server would not start.</summary>
    public bool HasErrors => Findings.Any(static finding => finding.IsError);

    /// <summary>For scripts: 0 when all is well, 1 when the server would not start, 3 when it would, with warnings; 2 is for flags that cannot be read.</summary>
    public int ExitCode => HasErrors ? 1 : Findings.Count > 0 ? 3 : 0;

    /// <summary>Reads everything as the server does.</summary>
    /// <param name="commandLine">The flags.</param>
    /// <param name="environment">The variables.</param>
    /// <param name="withDefaults">Show all settings that were not given as well.</param>
    public static ConfigurationReport Of(FlagValues commandLine, IReadOnlyDictionary<string, string> environment, bool withDefaults)
    {
        var sink = new FindingSink();
        using Logger log = new LoggerConfiguration().WriteTo.Sink(sink).CreateLogger();
        var loader = new ConfigurationLoader(commandLine, environment, log);
        EtcdOptions? options = null;
        try
        {
            options = loader.Load();
            sink.Findings.AddRange(StartRefusals.Find(options, log));
            sink.Findings.AddRange(PathChecks.Find(options));
            sink.Findings.AddRange([.. ClusterRisks.Find(options), .. NetworkRisks.Find(options), .. TlsRisks.Find(options, TimeProvider.System), .. DiskRisks.Find(options, loader.Path, log)]);
            sink.Findings.AddRange(SharedTrustRisks.Find(options, static () => [.. TrustedAuthorities.OfSystem.All]));
        }
        catch (ConfigurationException error)
        {
            sink.Findings.Add(Finding.Of(error));
        }
        if (loader.Path.Length > 0)
            sink.Findings.AddRange(Outranked(commandLine, environment, loader.Path));
        return new ConfigurationReport(
            ShownValue.Of(loader.Path),
            [.. SettingsOf(loader.Values, options, withDefaults)],
            [.. sink.Findings.Distinct().OrderByDescending(static finding => finding.IsError)]);
    }

    private static IEnumerable<Setting> SettingsOf(FlagValues values, EtcdOptions? options, bool withDefaults)
    {
        HashSet<Flag> idle = [.. values.WithoutEffect()];
        foreach (Flag flag in FlagTable.All.Where(flag => !idle.Contains(flag) && (values.IsGiven(flag.Name) || IsShownAsDefault(flag, options, withDefaults))))
        {
            string text = flag.Name switch
            {
                "data-dir" when options is not null => options.DataDir,
                "initial-cluster" when options is not null => options.InitialCluster.ToString(),
                "initial-advertise-peer-urls" when options is not null =>
                    string.Join(',', options.InitialAdvertisePeerUrls),
                _ => values.Text(flag.Name),
            };
            yield return new Setting(flag.Name, ShownValue.Of(flag, text), values.Origin(flag.Name));
        }
        if (options?.Root is { } root)
            yield return new Setting("first user", $"{root.Name}:{ShownValue.Hidden}", new ValueOrigin(ValueSource.Variable, RootReader.PasswordVariable));
    }

    /// <summary>When the configuration could not be read to its end, nobody knows what would be a default.</summary>
    private static bool IsShownAsDefault(Flag flag, EtcdOptions? options, bool withDefaults) =>
        options is not null && (s_essential.Contains(flag.Name) || (withDefaults && flag is { Status: FlagStatus.Built, Group: not FlagGroup.Deprecated }));

    /// <summary>Nothing else says so: whoever sets a flag beside a file wonders why it does nothing.</summary>
    private static IEnumerable<Finding> Outranked(FlagValues commandLine, IReadOnlyDictionary<string, string> environment, string file)
    {
        const string PathFlag = "config-file";
        IEnumerable<string> flags = commandLine.Given.Where(static name => name != PathFlag).Select(static name => "--" + name);
        IEnumerable<string> variables = environment.Where(static pair => pair.Value.Length > 0 && FlagTable.ByEnvironmentName.GetValueOrDefault(pair.Key) is { Name: not (PathFlag or "version") })
            .Select(static pair => pair.Key);
        return flags.Concat(variables).Order(StringComparer.Ordinal).Select(name => Finding.Warning($"{name} is ignored, because the configuration file {file} is in force; set it there"));
    }
}
