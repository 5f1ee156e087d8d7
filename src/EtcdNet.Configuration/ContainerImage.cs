using EtcdNet.Configuration.Flags;
using EtcdNet.Core.Logging;
using EtcdNet.Storage.Disk;
using Serilog;
using static EtcdNet.Configuration.DefaultDataDirectory;

namespace EtcdNet.Configuration;

/// <summary>
/// Adapts the configuration of a container that was written for etcd's or Bitnami's image, so that changing the image
/// name loses neither the volume nor an access restriction.
/// </summary>
/// <param name="environment">The container's variables.</param>
/// <param name="root">The root of the container's file system.</param>
/// <param name="mountPoints">The full paths of all mounted file systems.</param>
internal sealed class ContainerImage(
    IReadOnlyDictionary<string, string> environment, string root, IReadOnlyCollection<string> mountPoints)
{
    /// <summary>The variable in which an image states its variant: <c>default</c> or <c>drop-in</c>.</summary>
    private const string Variable = "ETCDNET_IMAGE";

    private const string FileSuffix = "_FILE";

    /// <summary>Whether this is the image that behaves like etcd's.</summary>
    public bool IsDropIn => environment[Variable] == "drop-in";

    private string BitnamiData => Path.Combine(root, "bitnami/etcd/data");

    private string BitnamiFile => Path.Combine(root, "opt/bitnami/etcd/conf/etcd.yaml");

    /// <summary>Returns the image that this process runs in, or null if it is not one of EtcdNet's images.</summary>
    public static ContainerImage? Detect(IReadOnlyDictionary<string, string> environment) =>
        environment.GetValueOrDefault(Variable) is [_, ..] ? new(environment, "/", Directory.GetLogicalDrives()) : null;

    /// <summary>Sets the defaults of the image that the container was written for.</summary>
    public void ApplyDefaults(FlagValues values, bool hasConfigurationFile)
    {
        if (values.Text("data-dir").Length == 0 || values.Origin("data-dir").Name == ImageDefaults.DataDirVariable)
            ChooseDataDirectory(values);
        // Bitnami's image does not start without one of these variables, and listens on all interfaces.
        string[] markers = [RootReader.AllowNoneVariable, RootReader.PasswordVariable, RootReader.PasswordFileVariable];
        if (!IsDropIn || hasConfigurationFile || !markers.Any(name => environment.GetValueOrDefault(name) is [_, ..]))
            return;
        if (!values.IsGiven("listen-client-urls"))
            Set(values, "listen-client-urls", "http://0.0.0.0:2379");
        if (!values.IsGiven("advertise-client-urls"))
            Set(values, "advertise-client-urls", "http://127.0.0.1:2379");
    }

    /// <summary>Reports the settings of Bitnami's image that the member would not follow.</summary>
    /// <exception cref="ConfigurationException">Ignoring one of them could lose data or open access.</exception>
    public void Validate(string dataDirectory, bool hasConfigurationFile, ILogger log)
    {
        bool hasMember = MayHoldMember(dataDirectory);
        bool isOnBitnamiVolume = Paths.IsWithin(Path.GetFullPath(dataDirectory), Path.Combine(root, "bitnami"));
        if (!hasMember && MayHoldMember(BitnamiData))
        {
            throw new ConfigurationException(
                $"the data directory {dataDirectory} is empty, but Bitnami's image left a member in {BitnamiData}; "
                + "set the data directory to that path, or remove that volume to start without data");
        }
        if (!hasMember && RootReader.Switch(environment, "ETCD_START_FROM_SNAPSHOT") == true)
        {
            throw new ConfigurationException(
                "ETCD_START_FROM_SNAPSHOT is not supported, so the member would start without data; run "
                + "'etcdnet snapshot restore FILE' in this container first");
        }
        if (!isOnBitnamiVolume && IsOnVolume(BitnamiData))
        {
            log.With(("data-dir", dataDirectory), ("ignored-data-dir", BitnamiData)).Warning(
                "a volume is mounted for Bitnami's image, but the data is stored elsewhere; unless the data directory "
                + "is on a named volume too, the data is lost when the container is removed");
        }
        if (FindIgnoredSetting(hasConfigurationFile) is { } problem)
            throw new ConfigurationException(problem);
    }

    private static void Set(FlagValues values, string flag, string text) =>
        values.Set(FlagTable.ByName[flag], text, new ValueOrigin(ValueSource.Variable, Variable));

    /// <summary>Prefers a directory that holds a member, and then one for which a volume is mounted.</summary>
    private void ChooseDataDirectory(FlagValues values)
    {
        string name = values.Text("name"), etcdDefault = $"{name}.etcd";
        string own = OptionsReader.DataDirectory(values);
        if (MayHoldMember(own))
            return;
        // Older images of etcd have the working directory /.
        string[] others = [BitnamiData, Path.Combine(root, etcdDefault)];
        string[] earlier = IsDropIn ? [Path.Combine(root, "var/lib/etcd"), .. others] : others;
        string? chosen = Array.Find(earlier, MayHoldMember) ?? Array.Find(others, IsOnVolume)
            ?? (IsDropIn || mountPoints.Contains(Path.GetFullPath(etcdDefault)) ? etcdDefault : null);
        if (chosen is not null)
            Set(values, "data-dir", chosen);
    }

    private bool IsOnVolume(string path) => mountPoints.Any(point => point != root && Paths.IsWithin(path, point));

    /// <summary>Describes a setting that only Bitnami's scripts read. It may be one that enables TLS.</summary>
    private string? FindIgnoredSetting(bool hasConfigurationFile)
    {
        if (!hasConfigurationFile && File.Exists(BitnamiFile))
            return $"only Bitnami's image reads {BitnamiFile} by default; set ETCD_CONFIG_FILE={BitnamiFile}";
        foreach (string name in environment.Keys.Where(name => environment[name].Length > 0))
        {
            string replacement =
                name.StartsWith("ETCD_CFG_", StringComparison.Ordinal) ? "ETCD_" + name["ETCD_CFG_".Length..]
                : name.EndsWith(FileSuffix, StringComparison.Ordinal) ? name[..^FileSuffix.Length]
                : "";
            if (!FlagTable.ByEnvironmentName.ContainsKey(replacement) || FlagTable.ByEnvironmentName.ContainsKey(name))
                continue;
            return $"only Bitnami's image reads {name}; remove it and put the value in "
                + (hasConfigurationFile ? "the configuration file" : replacement);
        }
        return null;
    }
}
