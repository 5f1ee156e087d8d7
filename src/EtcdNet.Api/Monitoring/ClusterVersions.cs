using EtcdNet.Core.Versioning;

namespace EtcdNet.Api.Monitoring;

/// <summary>The version numbers in the <c>/version</c> response that are known only at run time.</summary>
/// <param name="Cluster">Version of the cluster, or null while it is not decided.</param>
/// <param name="Storage">Version of the stored data, or null while it is not known.</param>
public sealed record ClusterVersions(string? Cluster, string? Storage)
{
    /// <summary>The etcd version that the member reports.</summary>
    public string Server => EtcdVersion.ServerIn(Cluster);

    /// <summary>The versions of a member whose cluster has agreed on <paramref name="cluster"/>.</summary>
    public static ClusterVersions Of(string cluster) => new(cluster, EtcdVersion.Storage(cluster));
}
