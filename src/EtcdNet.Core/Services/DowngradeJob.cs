using System.Globalization;
using System.Text.RegularExpressions;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Versioning;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Membershippb;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Services;

/// <summary>
/// Manages the downgrade of a cluster by one minor version, as in etcd 3.6. The downgrade state is replicated through
/// the Raft log. Only one downgrade can be in progress.
/// </summary>
internal sealed class DowngradeJob(MembershipStore members, IProposer proposer, IReadIndexGate reads)
{
    /// <summary>The downgrade state that the Status RPC reports.</summary>
    public DowngradeInfo Info => members.DowngradeTarget is { } target
        ? new DowngradeInfo { Enabled = true, TargetVersion = target }
        : new DowngradeInfo();

    /// <summary>Validates, enables or cancels a downgrade.</summary>
    /// <returns>The cluster version, major and minor.</returns>
    /// <exception cref="EtcdException">
    /// WrongDowngradeVersionFormat, InvalidDowngradeTargetVersion, DowngradeInProcess, NoInflightDowngrade,
    /// ClusterVersionUnavailable.
    /// </exception>
    public async ValueTask<string> RunAsync(DowngradeRequest request, CancellationToken cancellation)
    {
        switch (request.Action)
        {
            case DowngradeRequest.Types.DowngradeAction.Validate:
                await ValidateAsync(request.Version, cancellation).ConfigureAwait(false);
                break;
            case DowngradeRequest.Types.DowngradeAction.Enable:
                Version target = await ValidateAsync(request.Version, cancellation).ConfigureAwait(false);
                await ProposeAsync(new DowngradeInfoSetRequest { Enabled = true, Ver = $"{target}.0" }, cancellation).ConfigureAwait(false);
                break;
            case DowngradeRequest.Types.DowngradeAction.Cancel:
                await reads.WaitAsync(cancellation).ConfigureAwait(false);
                if (members.DowngradeTarget is null)
                    throw EtcdError.NoInflightDowngrade.ToException();
                await ProposeAsync(new DowngradeInfoSetRequest(), cancellation).ConfigureAwait(false);
                break;
            default:
                throw new EtcdException(GrpcStatus.Unknown, "etcdserver: unknown method");
        }
        return ClusterVersion().ToString();
    }

    /// <summary>
    /// Returns the target version if the cluster can downgrade to it now. It must be exactly one minor version lower.
    /// </summary>
    private async ValueTask<Version> ValidateAsync(string text, CancellationToken cancellation)
    {
        Version target = Parse(text) ?? throw EtcdError.WrongDowngradeVersionFormat.ToException();
        await reads.WaitAsync(cancellation).ConfigureAwait(false);
        Version cluster = ClusterVersion();
        // The target cannot be older than the oldest etcd version that this release can run with.
        if (target.Major != cluster.Major || target.Minor != cluster.Minor - 1 || target < EtcdVersion.Minor(EtcdVersion.OldestPeer))
            throw EtcdError.InvalidDowngradeTargetVersion.ToException();
        if (members.DowngradeTarget is not null)
            throw EtcdError.DowngradeInProcess.ToException();
        return target;
    }

    private Version ClusterVersion() => Parse(members.ClusterVersion) ?? throw EtcdError.ClusterVersionUnavailable.ToException();

    private async ValueTask ProposeAsync(DowngradeInfoSetRequest change, CancellationToken cancellation) =>
        await proposer.ProposeAsync(new InternalRaftRequest { DowngradeInfoSet = change }, cancellation).ConfigureAwait(false);

    /// <summary>
    /// Parses the major and minor version from X.Y or a semantic version. Returns null for other input.
    /// </summary>
    private static Version? Parse(string text)
    {
        Match match = SemanticVersion.Match(text);
        return match.Success && TryNumber(match, 1, out int major) && TryNumber(match, 2, out int minor) ? new Version(major, minor) : null;
    }

    private static bool TryNumber(Match match, int group, out int number) =>
        int.TryParse(match.Groups[group].ValueSpan, NumberStyles.None, CultureInfo.InvariantCulture, out number);

    private static Regex SemanticVersion => field ??= new(
        @"\A([0-9]+)\.([0-9]+)(\.[0-9]+(-[0-9A-Za-z.-]+)?(\+[0-9A-Za-z.-]+)?)?\z");
}
