namespace EtcdNet.Core.Versioning;

/// <summary>
/// The etcd version that EtcdNet reports, which clients use to select features, and checks of peer versions.
/// </summary>
public static class EtcdVersion
{
    /// <summary>The version that a member reports unless its cluster is at 3.7. See <see cref="ServerIn"/>.</summary>
    public const string Server = "3.6.14";

    /// <summary>The highest cluster version that this release supports.</summary>
    public const string Cluster = "3.7.0";

    /// <summary>
    /// The oldest etcd version that can be a peer. Older versions crash permanently on entries that newer ones write,
    /// such as ClusterMemberAttrSet.
    /// </summary>
    public const string OldestPeer = "3.5.0";

    private const string Server37 = "3.7.1";

    private static readonly Version s_37 = new(3, 7);

    // Since these versions, a put in a transaction needs permission on its lease's keys, and read permission for
    // prev_kv.
    private static readonly Version s_strict35 = new(3, 5, 30);
    private static readonly Version s_strict36 = new(3, 6, 11);

    /// <summary>Returns whether a cluster version is 3.7 or later.</summary>
    public static bool IsAtLeast37(string? clusterVersion) => Minor(clusterVersion) >= s_37;

    /// <summary>
    /// Returns the version that a member reports to clients and peers: 3.7 in a 3.7 cluster, and 3.6 otherwise. A
    /// leader raises the cluster version to the lowest reported version, so always reporting 3.7 would lock out etcd
    /// 3.6. In a 3.7 cluster, a member must report 3.7, because an etcd leader does not start a downgrade while a
    /// member reports an older version.
    /// </summary>
    public static string ServerIn(string? clusterVersion) => IsAtLeast37(clusterVersion) ? Server37 : Server;

    /// <summary>The storage version that a member reports. As in etcd, it follows the cluster version.</summary>
    public static string Storage(string clusterVersion) =>
        EtcdNet.Storage.Bolt.EtcdDatabase.SchemaVersion(clusterVersion);

    /// <summary>
    /// Parses the major and minor version, which determine compatibility between members. Returns null for invalid
    /// input.
    /// </summary>
    public static Version? Minor(string? text) =>
        Version.TryParse(text?.Split('-', '+')[0], out Version? version) ? new Version(version.Major, version.Minor) : null;

    /// <summary>
    /// Returns the version of an etcd database if it is newer than this release supports, and null otherwise.
    /// </summary>
    public static string? FindLater(EtcdNet.Storage.Bolt.EtcdState state)
    {
        ArgumentNullException.ThrowIfNull(state);
        return Array.Find([state.StorageVersion, state.Small.ClusterVersion], static version => Minor(version) > Minor(Cluster));
    }

    /// <summary>
    /// Returns whether an etcd version is too old to be a peer. Returns false if the version is unknown.
    /// </summary>
    public static bool IsTooOld(string? release) => Minor(release) is { } version && version < Minor(OldestPeer);

    /// <summary>
    /// Returns whether an etcd version accepts transactions that EtcdNet rejects for lack of permissions. Such a
    /// transaction would make the members' data diverge.
    /// </summary>
    public static bool IsLenient(string? release) => Version.TryParse(release?.Split('-', '+')[0], out Version? version)
        && (version < s_strict35 || (version.Minor == s_strict36.Minor && version < s_strict36));
}
