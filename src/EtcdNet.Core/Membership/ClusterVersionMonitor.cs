using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Versioning;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Membershippb;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.V2;
using Serilog;

namespace EtcdNet.Core.Membership;

/// <summary>
/// Determines the cluster version. The leader queries every member's version and proposes the lowest minor version if
/// it is higher than the current one. If no version is set yet and a member does not respond, it proposes "3.0.0".
/// It never proposes 3.7, because that would exclude etcd 3.6 from the cluster.
/// </summary>
internal sealed class ClusterVersionMonitor(
    MembershipStore members, IConsensusStatus status, IProposer proposer, Func<IPeerClient?> client, TimeProvider time, ILogger log)
    : IDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(4);
    private static readonly Version Undecided = new(3, 0);
    private static readonly Version HighestProposed = Minor(EtcdVersion.Server)!;
    private static readonly Version HighestSupported = Minor(EtcdVersion.Cluster)!;
    private static readonly Version OldestPeer = Minor(EtcdVersion.OldestPeer)!;

    private readonly ILogger _log = log.ForContext<ClusterVersionMonitor>();
    private readonly SemaphoreSlim _wake = new(0, 1);
    private long? _downgradeLookedAt;

    /// <summary>Queries the versions that the members run.</summary>
    public PeerVersions Releases { get; } = new(status.Current.MemberId, members, client, time, log);

    /// <summary>Reports peers whose EtcdNet release is too old. It runs as a job of its own.</summary>
    public OldPeerMonitor OldPeers { get; } = new(status.Current.MemberId, members, client, time, log);

    /// <summary>
    /// How often to check whether a downgrade is complete (<c>--downgrade-check-time</c>). With zero, a downgrade never
    /// completes automatically.
    /// </summary>
    public TimeSpan DowngradeInterval { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The v2 state. While it is in use, the leader reports members that cannot apply v2 requests.</summary>
    public V2State? V2 { get; init; }

    /// <summary>Triggers a check without waiting for the next interval. Thread-safe.</summary>
    public void Wake()
    {
        try
        {
            _wake.Release();
        }
        catch (SemaphoreFullException)
        {
            // A check is already pending.
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _wake.Dispose();

    /// <summary>Checks the cluster version every four seconds until cancelled.</summary>
    /// <exception cref="InvalidOperationException">
    /// The cluster version is newer than this release, so the member must stop.
    /// </exception>
    public async Task RunAsync(CancellationToken cancellation)
    {
        while (true)
        {
            await WaitAsync(cancellation).ConfigureAwait(false);
            ThrowIfTooOld();
            if (!status.Current.IsLeader)
                continue;
            await DecideAsync(cancellation).ConfigureAwait(false);
            if (V2 is { IsUsed: true })
                await Releases.ReportMembersWithoutV2Async(cancellation).ConfigureAwait(false);
        }
    }

    private TimeSpan Pause() =>
        members.DowngradeTarget is not null && DowngradeInterval > TimeSpan.Zero && DowngradeInterval < Interval ? DowngradeInterval : Interval;

    /// <summary>
    /// Checks the members' versions once and updates the cluster version if needed. Call on the leader.
    /// </summary>
    public async Task DecideAsync(CancellationToken cancellation)
    {
        Version? agreed = Minor(members.ClusterVersion);
        if (members.DowngradeTarget is { } wanted && Minor(wanted) is { } target)
        {
            await DowngradeAsync(agreed, target, cancellation).ConfigureAwait(false);
            return;
        }
        IReadOnlyList<Version?> releases = await Releases.AskAsync(cancellation).ConfigureAwait(false);
        // The lowest version is unknown (null) if any member did not respond or is too old to be a peer.
        Version? lowest = releases.All(static release => release >= OldestPeer) ? releases.Min() : null;
        if (lowest is null && agreed is null)
            lowest = Undecided;
        if (lowest > HighestProposed)
            lowest = HighestProposed;
        if (lowest is null || (agreed is not null && lowest <= agreed))
            return;
        await ProposeAsync(agreed, lowest, releases, cancellation).ConfigureAwait(false);
    }

    /// <summary>
    /// Lowers the cluster version to the target at once, so that older members can join. Ends the downgrade when all
    /// members run the target version.
    /// </summary>
    private async Task DowngradeAsync(Version? agreed, Version target, CancellationToken cancellation)
    {
        if (agreed is not null && agreed > target)
            await ProposeAsync(agreed, target, [], cancellation).ConfigureAwait(false);
        if (DowngradeInterval <= TimeSpan.Zero || (_downgradeLookedAt is { } before && time.GetElapsedTime(before) < DowngradeInterval))
            return;
        _downgradeLookedAt = time.GetTimestamp();
        IReadOnlyList<Version?> releases = await Releases.AskAsync(cancellation).ConfigureAwait(false);
        if (!releases.All(release => release == target))
            return;
        await TryProposeAsync(new InternalRaftRequest { DowngradeInfoSet = new DowngradeInfoSetRequest() }, cancellation).ConfigureAwait(false);
        _downgradeLookedAt = null;
        _log.Information("the cluster has been downgraded to {Target:l}", $"{target}.0");
    }

    private async Task ProposeAsync(Version? agreed, Version version, IReadOnlyList<Version?> releases, CancellationToken cancellation)
    {
        string text = $"{version}.0";
        if (await TryProposeAsync(Releases.ClusterVersion(text, releases), cancellation).ConfigureAwait(false))
            _log.Information("set the cluster version to {Version:l} (before: {Before:l})", text, agreed is null ? "none" : $"{agreed}.0");
    }

    private async Task<bool> TryProposeAsync(InternalRaftRequest request, CancellationToken cancellation)
    {
        try
        {
            await proposer.ProposeAsync(request, cancellation).ConfigureAwait(false);
            return true;
        }
        catch (EtcdException error)
        {
            _log.Warning("failed to update the cluster version: {Reason}", error.Message);
            return false;
        }
    }

    /// <exception cref="InvalidOperationException">The cluster is newer than this release.</exception>
    public void ThrowIfTooOld()
    {
        if (Minor(members.ClusterVersion) is { } agreed && agreed > HighestSupported)
            throw new InvalidOperationException(
                $"invalid downgrade; server version {EtcdVersion.ServerIn(EtcdVersion.Cluster)} is lower than the "
                + $"determined cluster version {members.ClusterVersion}");
    }

    private async Task WaitAsync(CancellationToken cancellation)
    {
        using var timer = new CancellationTokenSource(Pause(), time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellation, timer.Token);
        try
        {
            await _wake.WaitAsync(either.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            // The interval elapsed without a call to Wake, so the next regular check is due.
        }
    }

    private static Version? Minor(string text) => EtcdVersion.Minor(text);
}
