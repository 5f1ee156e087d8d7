using EtcdNet.Configuration.Files;
using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Auth;
using EtcdNet.Core.Logging;
using Serilog;

namespace EtcdNet.Configuration;

/// <summary>
/// Builds validated options from flags, environment variables and the configuration file, for both the server and
/// <c>etcdnet config check</c>. It reads the files that they name, but changes nothing.
/// </summary>
/// <param name="commandLine">The flags from the command line.</param>
/// <param name="environment">The environment variables.</param>
/// <param name="log">Receives warnings about unknown, ignored and risky settings.</param>
internal sealed class ConfigurationLoader(
    FlagValues commandLine, IReadOnlyDictionary<string, string> environment, ILogger log)
{
    private IReadOnlyList<IgnoredSetting> _ignoredKeys = [];

    /// <summary>
    /// The configuration file, which replaces flags and environment variables; empty if there is none.
    /// </summary>
    public string Path { get; } = commandLine.Text("config-file") is { Length: > 0 } path
        ? path
        : environment.GetValueOrDefault("ETCD_CONFIG_FILE", "");

    /// <summary>The values that <see cref="Load"/> has read, even if it failed partway.</summary>
    public FlagValues Values { get => field ?? commandLine; private set; }

    /// <summary>The flags and variables that have no effect, because there is a configuration file.</summary>
    public IEnumerable<string> Ignored => Path.Length == 0 ? [] : commandLine.Given.Select(static name => "--" + name)
        .Concat(environment.Where(static pair => pair.Value.Length > 0).Select(static pair => pair.Key)
            .Where(FlagTable.ByEnvironmentName.ContainsKey))
        .Except(["--config-file", "ETCD_CONFIG_FILE", "ETCD_VERSION"]).Order(StringComparer.Ordinal);

    /// <summary>The container image that the server runs in, if any.</summary>
    public ContainerImage? Image { get; init; } = ContainerImage.Detect(environment);

    /// <summary>The account of an embedded member, which replaces that of the environment variables.</summary>
    public RootAccount? Root { get; init; }

    /// <summary>Reads and validates the configuration.</summary>
    /// <exception cref="ConfigurationException">The configuration is invalid.</exception>
    public EtcdOptions Load()
    {
        Read();
        // The default of --advertise-client-urls is an address that the server may not listen on. As in etcd, this
        // check does not apply to configuration files.
        if (Path.Length == 0 && Values.IsGiven("listen-client-urls") && !Values.IsGiven("advertise-client-urls"))
        {
            throw new ConfigurationException(
                "--advertise-client-urls is required when --listen-client-urls is set explicitly");
        }
        RenamedFlags.Resolve(Values, log);
        StrayValidator.CheckFlags(Values, OptionsReader.DataDirectory(Values), log);
        new FlagAdjuster(Values, log).Run(OperatingSystem.IsLinux());
        foreach (var flag in Values.WithoutEffect())
            log.With(("flag-name", flag.Name), ("reason", flag.Help)).Warning("flag is no longer supported - ignoring");
        if (Values.NotBuilt() is [var notBuilt, ..])
        {
            throw new ConfigurationException(
                $"--{notBuilt.Name}={Values.Text(notBuilt.Name)} is not supported; {notBuilt.Instead}");
        }
        EtcdOptions options = JoinReader.Apply(OptionsReader.Read(Values), Values, log);
        Image?.Validate(options.DataDir, hasConfigurationFile: Path.Length > 0, log);
        IgnoredSetting[] ignored = [.. _ignoredKeys, .. IgnoredFlagsAndVariables()];
        RestrictionValidator.CheckIgnored(ignored, Values, Path);
        RootAccount? root = Root ?? RootReader.Read(environment, log);
        if (root is null && RootReader.Switch(environment, RootReader.AllowNoneVariable) != true)
            RestrictionValidator.CheckRootPassword(ignored);
        options = options with { Member = options.Member with { Root = root } };
        options = OptionsAdjuster.Adjust(options, Values, log);
        OptionsValidator.Validate(options, log);
        RestrictionValidator.CheckPorts(options, Values);
        DataDirectoryProbe.ThrowIfDataMoved(Values, options);
        StrayValidator.ThrowIfDataHasStrayName(Values, options.DataDir);
        StrayValidator.CheckRoot(options, log);
        WarnAboutValues(options);
        return options;
    }

    /// <summary>Reads the values from all sources, without the checks that involve several values.</summary>
    /// <exception cref="ConfigurationException">A value or the configuration file is invalid.</exception>
    public FlagValues Read()
    {
        if (Path.Length > 0)
        {
            Values = new FlagValues();
            _ignoredKeys = ConfigurationFile.Read(Path, Values, log);
            log.With(("path", Path)).Information("loaded server configuration, other configuration command line "
                + "flags and environment variables will be ignored if provided");
        }
        else
        {
            EnvironmentReader.Read(environment, Values, log);
            ImageDefaults.Apply(environment, Values, log);
        }
        Image?.ApplyDefaults(Values, hasConfigurationFile: Path.Length > 0);
        return Values;
    }

    private IEnumerable<IgnoredSetting> IgnoredFlagsAndVariables()
    {
        string cause = Path.Length > 0 ? "there is a configuration file" : "no variable has that name";
        foreach (string flag in Path.Length > 0 ? commandLine.Given : [])
            yield return new IgnoredSetting(flag, _ => commandLine.Text(flag), "--" + flag, cause);
        foreach ((string variable, string text) in environment.OrderBy(static pair => pair.Key, StringComparer.Ordinal))
        {
            // ETCDNET_NAME is an easy mistake for ETCD_ETCDNET_NAME.
            if (variable.Split('_')[0] is "ETCD" or "ETCDNET"
                && (Path.Length > 0 || !FlagTable.ByEnvironmentName.ContainsKey(variable)))
                yield return new IgnoredSetting(variable, _ => text, variable, cause);
        }
    }

    private void WarnAboutValues(EtcdOptions options)
    {
        DiscoveryReader.WarnAboutUnused(Values, options.Discovery, log);
        if (Values.Text("data-dir").Length == 0)
            log.With(("data-dir", options.DataDir)).Warning("'data-dir' was empty; using default");
        if (Values.Text("data-dir").Length == 0)
            DefaultDataDirectory.Warn(options.Name, log);
        else
            DataDirectoryProbe.WarnIfLost(options.DataDir, log);
        if (Values.Text("metrics") is not ("basic" or "extensive") and var metrics)
            log.With(("metrics", metrics)).Warning("unknown value of --metrics; using 'basic'");
        if (Values.Text("auto-compaction-mode").Length == 0 && Values.Text("auto-compaction-retention") != "0")
        {
            log.With(("auto-compaction-retention", Values.Text("auto-compaction-retention"))).Warning(
                "automatic compaction is off because --auto-compaction-mode is empty; "
                + "set it to 'periodic' or 'revision'");
        }
    }
}
