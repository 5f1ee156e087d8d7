using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Cli.Migration;

/// <summary>The server that responds at a URL. Its cluster ID and member count are 0 if they are unknown.</summary>
internal sealed record Responder(ulong MemberId, ulong ClusterId, int MemberCount);

/// <summary>The calls that a migration makes to the cluster.</summary>
internal interface IMigrationCluster
{
    /// <summary>Adds client URLs to those that the operator gave.</summary>
    void AddEndpoints(IEnumerable<string> urls);

    /// <summary>Returns the status of all members.</summary>
    Task<ClusterReport> ObserveAsync();

    /// <summary>Asks the server at a URL who it is, without logging in; null if none tells.</summary>
    Task<Responder?> IdentifyAsync(string url);

    /// <summary>Returns whether a member serves v2 keys or requires a v2 login.</summary>
    Task<bool> HasV2DataAsync(ClusterReport report);

    /// <summary>
    /// Takes or confirms the cluster-wide lock for a member, and commits a Raft entry in doing so. Returns false if
    /// another member's migration has the lock.
    /// </summary>
    Task<bool> TryLockAsync(ClusterReport report, ulong memberId);

    /// <summary>Releases the member's lock, even if an earlier run took it. A lock that remains expires.</summary>
    Task UnlockAsync(ulong memberId);

    /// <summary>Saves and verifies a snapshot, and returns its path.</summary>
    /// <exception cref="MigrationException">etcd and EtcdNet members cannot share its users and roles.</exception>
    Task<string> BackUpAsync(MemberReport source);

    /// <summary>Transfers leadership.</summary>
    Task MoveLeaderAsync(MemberReport leader, ulong successorId);

    /// <summary>Hashes a member's store at a revision, or at its current revision for 0.</summary>
    Task<HashKVResponse> HashAsync(MemberReport member, long revision);
}
