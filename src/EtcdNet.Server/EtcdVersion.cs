namespace EtcdNet.Server;

/// <summary>The etcd release that clients take us for; they choose features by it.</summary>
public static class EtcdVersion
{
    /// <summary>Reported by Status and /version.</summary>
    public const string Server = "3.6.14";

    /// <summary>Version the cluster agrees on.</summary>
    public const string Cluster = "3.6.0";

    /// <summary>
    /// Oldest release that can be a member beside this one: earlier ones end for good at entries that later ones write, such as
    /// ClusterMemberAttrSet.
    /// </summary>
    public const string OldestPeer = "3.5.0";

    // From these on a put in a transaction needs the rights to its lease's keys, and to read for prev_kv.
    private static readonly Version s_strict35 = new(3, 5, 30);
    private static readonly Version s_strict36 = new(3, 6, 11);

    /// <summary>The storage version that a member reports. As in etcd, it follows the cluster version.</summary>
    public static string Storage(string clusterVersion) =>
        EtcdNet.Storage.Bolt.EtcdDatabase.SchemaVersion(clusterVersion);

    /// <summary>Major and minor of a version, which is what decides between members; null when it is none.</summary>
    public static Version? Minor(string? text) =>
        Version.TryParse(text?.Split('-', '+')[0], out Version? version) ? new Version(version.Major, version.Minor) : null;

    /// <summary>The release of an etcd's data if it is later than this one knows; null if not.</summary>
    public static string? FindLater(EtcdNet.Storage.Bolt.EtcdState state)
    {
        ArgumentNullException.ThrowIfNull(state);
        return Array.Find([state.StorageVersion, state.Small.ClusterVersion], static version => Minor(version) > Minor(Cluster));
    }

    /// <summary>Whether a member that runs this release cannot be in a cluster with this one; false when it is not known.</summary>
    public static bool IsTooOld(string? release) => Minor(release) is { } version && version < Minor(OldestPeer);

    /// <summary>
    /// Whether a member that runs this release allows transactions that this one refuses when users have limited rights: their data would
    /// differ from then on.
    /// </summary>
    public static bool IsLenient(string? release) => Version.TryParse(release?.Split('-', '+')[0], out Version? version)
        && (version < s_strict35 || (version.Minor == s_strict36.Minor && version < s_strict36));
}
