using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Hosting.Inspection;
using Serilog;
using Serilog.Core;

namespace EtcdNet.Cli.ConfigCheck;

/// <summary>
/// The effective settings of a configuration and its problems. Creating a report writes no files, opens no ports and
/// contacts no other machine.
/// </summary>
/// <param name="File">The configuration file; empty if there is none.</param>
/// <param name="Settings">The effective settings.</param>
/// <param name="Findings">The problems, errors first.</param>
internal sealed record ConfigurationReport(
    string File, IReadOnlyList<Setting> Settings, IReadOnlyList<Finding> Findings)
{
    /// <summary>Settings that are shown even when not set, because their defaults cause most mistakes.</summary>
    private static readonly string[] s_essential =
    [
        "name", "data-dir", "listen-peer-urls", "listen-client-urls", "initial-advertise-peer-urls", "initial-cluster",
        "advertise-client-urls",
    ];

    /// <summary>True when the server would not start.</summary>
    public bool HasErrors => Findings.Any(static finding => finding.IsError);

    /// <summary>
    /// The exit code: 0 for no problems, 1 for errors, 3 for only warnings. Code 2 is reserved for invalid flags.
    /// </summary>
    public int ExitCode => HasErrors ? 1 : Findings.Count > 0 ? 3 : 0;

    /// <summary>Loads the configuration as the server does, and checks it.</summary>
    /// <param name="commandLine">The flags.</param>
    /// <param name="environment">The environment variables.</param>
    /// <param name="withDefaults">Whether to include the settings that were left at their defaults.</param>
    public static ConfigurationReport Of(
        FlagValues commandLine, IReadOnlyDictionary<string, string> environment, bool withDefaults)
    {
        var sink = new FindingSink();
        using Logger log = new LoggerConfiguration().WriteTo.Sink(sink).CreateLogger();
        var loader = new ConfigurationLoader(commandLine, environment, log);
        EtcdOptions? options = null;
        Setting[] quotas = [];
        try
        {
            options = loader.Load();
            sink.Findings.AddRange(StartupChecks.Find(options, log).Select(Finding.Error));
            sink.Findings.AddRange(ImportChecks.Find(options));
            sink.Findings.AddRange(PathChecks.Find(options));
            sink.Findings.AddRange([.. ClusterRisks.Find(options), .. NetworkRisks.Find(options),
                .. TlsRisks.Find(options, TimeProvider.System), .. DiskRisks.Find(options, loader.Path, log)]);
            sink.Findings.AddRange(V2Risks.Find(options));
            sink.Findings.AddRange(RootPasswordRisks.Find(options));
            quotas = PolicySettings.Read(options.PolicyFile, log);
        }
        catch (ConfigurationException error)
        {
            sink.Findings.Add(Finding.Error(StartupChecks.Describe(error)));
        }
        IEnumerable<Finding> findings = sink.Findings.Select(finding => WithKeys(finding, loader.Path)).Concat(
            loader.Ignored.Select(name => Finding.Warning(
                $"{name} is ignored, because the configuration file {loader.Path} takes precedence; set it there")));
        return new ConfigurationReport(
            Redactor.Of(loader.Path),
            [.. SettingsOf(loader.Values, options, withDefaults), .. quotas],
            [.. findings.Distinct().OrderByDescending(static finding => finding.IsError)]);
    }

    private static IEnumerable<Setting> SettingsOf(FlagValues values, EtcdOptions? options, bool withDefaults)
    {
        HashSet<Flag> idle = [.. values.WithoutEffect()];
        foreach (Flag flag in FlagTable.All.Where(flag => !idle.Contains(flag)
            && (values.IsGiven(flag.Name) || IsShownAsDefault(flag, options, withDefaults))))
        {
            string text = flag.Name switch
            {
                "data-dir" when options is not null => options.DataDir,
                // A joining member does not use the list, but a restore does.
                "initial-cluster" when options is not null && (options.Join is null || !values.IsGiven(flag.Name)) =>
                    options.InitialCluster.ToString(),
                "initial-advertise-peer-urls" when options is not null =>
                    string.Join(',', options.InitialAdvertisePeerUrls),
                _ => values.Text(flag.Name),
            };
            yield return new Setting(flag.Name, Redactor.Of(flag, text), values.Origin(flag.Name));
        }
        if (options?.Member.Root is { } root)
            yield return new Setting(
                "first user", $"{root.Name}:{Redactor.Hidden}", new ValueOrigin(ValueSource.Variable, root.Source));
    }

    /// <summary>
    /// Whether to show a flag that was not set. No such flag is shown if the configuration failed to load, because the
    /// defaults are then unknown.
    /// </summary>
    private static bool IsShownAsDefault(Flag flag, EtcdOptions? options, bool withDefaults) =>
        options is not null && (s_essential.Contains(flag.Name)
            || (withDefaults && flag is { Status: FlagStatus.Built, Group: not FlagGroup.Deprecated }));

    private static Finding WithKeys(Finding finding, string file) =>
        file.Length > 0 && FlagMentions.KeysHint(finding.Text, Redactor.Of(file)) is { } hint
            ? finding with { Text = $"{finding.Text} ({hint})" }
            : finding;
}
