using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Testing.Matrix;

/// <summary>A row in progress.</summary>
/// <param name="Row">The row.</param>
/// <param name="Cluster">The cluster.</param>
/// <param name="Load">The clients.</param>
/// <param name="Victim">The member that the fault affects.</param>
/// <param name="Neighbor">A follower other than the victim.</param>
public sealed record MatrixRun(MatrixRow Row, ProcessCluster Cluster, MatrixLoad Load, int Victim, int Neighbor)
{
    /// <summary>The victim's WAL disk.</summary>
    internal LoopDisk WalDisk => Cluster.Members[Victim].WalDisk!;

    /// <summary>Both directions of the victim's links to its peers.</summary>
    internal (int From, int To)[] Links =>
    [
        .. Enumerable.Range(0, FaultMatrix.Size).Where(peer => peer != Victim)
            .SelectMany(peer => new[] { (Victim, peer), (peer, Victim) }),
    ];

    /// <summary>Delays each sync that the victim makes on its WAL disk.</summary>
    internal Task SlowWalAsync(int milliseconds) => Cluster.Syncs.SetAsync(Victim, milliseconds, WalDisk.DataDirectory);

    /// <summary>Returns the expectation for a member while the fault lasts.</summary>
    public Verdict VerdictOf(int member) =>
        Row.Scope == FaultScope.All || member == Victim || (member == Neighbor && Row.AffectsNeighbor)
            ? Row.Verdict
            : Verdict.Works;
}

/// <summary>What the clients experienced during a row.</summary>
/// <param name="Duration">The length of the fault.</param>
/// <param name="Outage">See <see cref="Testing.Load.CallLog.Outage"/>.</param>
/// <param name="LostLeases">Leases that expired, or that their clients gave up.</param>
/// <param name="LostWatches">Watches that a client library would not have resumed.</param>
/// <param name="LostWithLeader">Those lost watches that ended with another error than <c>no leader</c>.</param>
/// <param name="LostEarlier">Leases and watches that were lost before the fault, and are not counted above.</param>
/// <param name="Rejections">Attempts and streams that members rejected during the fault.</param>
/// <param name="Terms">The number of new Raft terms, including those after the fault.</param>
public sealed record MatrixResult(
    TimeSpan Duration,
    (TimeSpan Length, bool IsUnfinished) Outage,
    int LostLeases,
    int LostWatches,
    int LostWithLeader,
    int LostEarlier,
    int Rejections,
    int Terms);
