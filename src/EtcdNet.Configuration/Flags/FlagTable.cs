using System.Collections.Frozen;
using EtcdNet.Configuration.Options;

namespace EtcdNet.Configuration.Flags;

/// <summary>
/// Defines every flag of etcd 3.4 to 3.8, including deprecated and ignored ones, and EtcdNet's own flags. The command
/// line, environment, configuration file, help and validation all use this table.
/// </summary>
/// <remarks>
/// To support a flag, set its status to Built, add a property to <see cref="EtcdOptions"/> and read it in
/// <see cref="OptionsReader"/>.
/// </remarks>
public static partial class FlagTable
{
    /// <summary>All rows, in the order of <c>--help</c> within a group.</summary>
    public static IReadOnlyList<Flag> All { get; } =
        [.. MemberFlags, .. ClusteringFlags, .. SecurityFlags, .. ObservingFlags, .. BackupFlags, .. OwnFlags, .. OldFlags];

    /// <summary>Rows by name.</summary>
    public static FrozenDictionary<string, Flag> ByName { get; } = All.ToFrozenDictionary(flag => flag.Name);

    /// <summary>Rows by name of the environment variable.</summary>
    public static FrozenDictionary<string, Flag> ByEnvironmentName { get; } = All.ToFrozenDictionary(flag => flag.EnvironmentName);

    /// <summary>Rows by case-insensitive path in a configuration file.</summary>
    public static FrozenDictionary<string, Flag> ByYamlPath { get; } =
        All.Where(flag => flag.YamlPath is not null).ToFrozenDictionary(flag => flag.YamlPath!, StringComparer.OrdinalIgnoreCase);
}
