using EtcdNet.Configuration.Flags;
using EtcdNet.Core.Logging;
using Serilog;

namespace EtcdNet.Configuration;

/// <summary>
/// Defaults that a container image or a Compose file sets in <c>ETCDNET_DEFAULT_*</c> variables. Unlike <c>ETCD_*</c>
/// variables they never conflict with a flag, so command lines written for etcd's image work unchanged.
/// </summary>
internal static class ImageDefaults
{
    public const string DataDirVariable = "ETCDNET_DEFAULT_DATA_DIR";

    private const string Prefix = "ETCDNET_DEFAULT_";
    private const string DataDirFlag = "data-dir";

    private static readonly (string Flag, string Variable)[] s_variables =
    [
        (DataDirFlag, DataDirVariable),
        ("listen-client-urls", "ETCDNET_DEFAULT_LISTEN_CLIENT_URLS"),
        ("advertise-client-urls", "ETCDNET_DEFAULT_ADVERTISE_CLIENT_URLS"),
    ];

    /// <summary>
    /// Sets the flags that neither the command line nor the environment mentions. An empty <c>ETCD_*</c> variable
    /// selects the built-in default instead of the image's. An unknown variable logs a warning.
    /// </summary>
    /// <exception cref="ConfigurationException">A value is invalid.</exception>
    public static void Apply(IReadOnlyDictionary<string, string> environment, FlagValues values, ILogger log)
    {
        IEnumerable<string> given = environment.Keys.Where(static v => v.StartsWith(Prefix, StringComparison.Ordinal));
        foreach (string unknown in given.Except(s_variables.Select(static known => known.Variable)))
            log.With(("environment-variable", unknown)).Warning("unrecognized environment variable");
        foreach ((string name, string variable) in s_variables)
        {
            Flag flag = FlagTable.ByName[name];
            string text = environment.GetValueOrDefault(variable, "");
            if (text.Length == 0 || values.IsGiven(name) || environment.ContainsKey(flag.EnvironmentName))
                continue;
            if (FlagCheck.Error(flag, text) is { } error)
                throw new ConfigurationException(Redactor.Of($"invalid value \"{text}\" for {variable}: {error}"));
            if (name == DataDirFlag && FindEtcdDirectory(text, values.Text("name")) is { } existing)
                text = existing;
            values.Set(flag, text, new ValueOrigin(ValueSource.Variable, variable));
        }
    }

    /// <summary>
    /// Returns the volume's <c>NAME.etcd</c> subdirectory if it holds a member and the volume's root does not;
    /// otherwise null. etcd's image keeps its data there when it runs without --data-dir.
    /// </summary>
    private static string? FindEtcdDirectory(string volume, string memberName)
    {
        string directory = Path.Combine(volume, $"{memberName}.etcd");
        return HasMemberDirectory(directory) && !HasMemberDirectory(volume) ? directory : null;
    }

    private static bool HasMemberDirectory(string directory) =>
        Directory.Exists(Path.Combine(directory, "member")) || DataDirectoryProbe.IsIn(directory);
}
