using EtcdNet.Configuration.Options;
using EtcdNet.Operations.Backups;
using EtcdNet.Operations.Joining;
using EtcdNet.Peer.Bootstrap;
using EtcdNet.Protocol.Etcdnetpb;
using Microsoft.AspNetCore.Http;
using Serilog;

namespace EtcdNet.Hosting.Joining;

/// <summary>
/// Holds back a member without data and without <c>--etcdnet-join</c> until <see cref="EmptyStart"/> allows a new
/// history, a running cluster lists the member, or its data appears.
/// </summary>
/// <param name="options">The options.</param>
/// <param name="clusterId">The ID of the cluster that the flags describe.</param>
/// <param name="isInRunningCluster">Asks the other members.</param>
/// <param name="log">The process log.</param>
internal sealed class LostDataGuard(
    EtcdOptions options, ulong clusterId, Func<CancellationToken, Task<bool>> isInRunningCluster, ILogger log)
    : IDisposable
{
    private static readonly TimeSpan s_pause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_listingLifetime = TimeSpan.FromSeconds(10);

    // An ordinary first start must not report readiness to systemd early, so it gets this long before the wait begins.
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(5);

    private readonly BackupPlan? _backups = BackupTargets.Plan(options.Name, options.Backups, log);
    private readonly CancellationTokenSource _ended = new();
    private Task<JoinStep.Wait?>? _listing;
    private volatile JoinStep.Wait _reason = EmptyStart.Listing;
    private long _listedAt;

    /// <summary>Returns whether the member may start without waiting.</summary>
    public async Task<bool> AllowsStartAsync(CancellationToken cancellation) =>
        _backups is null || await IsFreeAsync(s_patience, cancellation).ConfigureAwait(false);

    /// <summary>Waits until the member may start.</summary>
    public async Task WaitAsync(WaitReporter reporter, CancellationToken cancellation)
    {
        while (!await RestoreWatch.HasMemberAsync(options.DataDir, reporter.Report, cancellation).ConfigureAwait(false))
        {
            reporter.Report(_reason);
            await Task.Delay(s_pause, cancellation).ConfigureAwait(false);
            if (await IsFreeAsync(s_pause, cancellation).ConfigureAwait(false))
                return;
        }
    }

    /// <summary>Handles a request on the peer port.</summary>
    public async Task HandleAsync(HttpContext context)
    {
        if (_reason.Kind != "choice" || !await WaitingCard.TryRespondAsync(context).ConfigureAwait(false))
            await WaitReporter.RejectAsync(context).ConfigureAwait(false);
    }

    public void Dispose()
    {
        _ended.Cancel();
        _ended.Dispose();
        foreach (IBackupTarget target in _backups?.Targets ?? [])
            target.Dispose();
    }

    private async Task<bool> IsFreeAsync(TimeSpan limit, CancellationToken cancellation)
    {
        if (_listing is null && (_listedAt == 0 || TimeProvider.System.GetElapsedTime(_listedAt) >= s_listingLifetime))
        {
            IEnumerable<string> names = options.InitialCluster.Members.Keys.Append(options.Name);
            JoinStep.Bootstrap cluster = new(clusterId, [.. names.Select(static name => new JoinCard { Name = name })]);
            CancellationToken ended = _ended.Token;
            // A destination may hang, which must not delay a restore or a shutdown.
            _listing = Task.Run(() => EmptyStart.CheckAsync(cluster, options.Recovery, _backups!, ended), ended);
        }
        if (_listing is { } listing)
        {
            await ((Task)listing).WaitAsync(limit, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellation.ThrowIfCancellationRequested();
            if (listing.IsCompleted)
            {
                if (await listing.ConfigureAwait(false) is not { } reason)
                    return true;
                (_reason, _listing, _listedAt) = (reason, null, TimeProvider.System.GetTimestamp());
            }
        }
        return await isInRunningCluster(cancellation).ConfigureAwait(false);
    }
}
