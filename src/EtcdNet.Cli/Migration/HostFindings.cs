namespace EtcdNet.Cli.Migration;

/// <summary>The result of checking the local host before its member is stopped.</summary>
internal sealed class HostFindings
{
    /// <summary>Why the migration or its rollback would fail.</summary>
    public List<string> Blockers { get; } = [];

    /// <summary>What the operator should know, including what could not be checked.</summary>
    public List<string> Warnings { get; } = [];

    /// <summary>The release of the etcd that the migration would start; null if it was not found.</summary>
    public Version? EtcdRelease { get; set; }

    /// <summary>The running member's <c>--listen-client-urls</c>; empty if they are unknown.</summary>
    public List<EtcdUrl> ClientListeners { get; } = [];

    /// <summary>The running member's <c>--listen-peer-urls</c>; empty if they are unknown.</summary>
    public List<EtcdUrl> PeerListeners { get; } = [];
}
