using EtcdNet.Configuration.Options;
using EtcdNet.Core;
using EtcdNet.Core.Options;
using EtcdNet.Hosting.Joining;
using EtcdNet.Platform;
using Serilog;

namespace EtcdNet.Hosting;

/// <summary>
/// The third phase of <see cref="Daemon"/>: starts the member and its listeners, reports readiness, and waits for a
/// signal, a failure or the member's removal.
/// </summary>
internal sealed class ServePhase(
    EtcdOptions options, IMemberHost owner, Task fatal, Action? ready, TimeProvider time, LifecycleLog lifecycle)
{
    private static readonly TimeSpan s_readyTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_rejoinTimeout = TimeSpan.FromMinutes(1);

    // etcd dials a missing peer every 100 ms, and EtcdNet at least every 800 ms.
    private static readonly TimeSpan s_firstCallTimeout = TimeSpan.FromSeconds(1);

    private readonly ILogger _log = lifecycle.Logger;

    /// <summary>Serves until the member must stop. Returns true if it was removed from the cluster.</summary>
    public async Task<bool> RunAsync(
        MemberOptions settings, RunningMember member, Listeners listeners, JoinedMember? joined)
    {
        await listeners.StartPeersAsync(joined).ConfigureAwait(false);
        lifecycle.ServingPeers();
        Task started = member.StartAsync(owner.Token);
        Task removed = WaitRemovedAsync(joined?.WatchAsync(started) ?? member.Removed);
        Task<Task> outcome = Task.WhenAny(started, removed, fatal);
        bool isSlow = await Task.WhenAny(outcome, Task.Delay(s_readyTimeout, time, owner.Token)).ConfigureAwait(false)
            != outcome;
        await Task.WhenAny(outcome, member.AccessReplayed).ConfigureAwait(false);
        WarnIfClusterIsIgnored(settings, member);
        bool servesEarly = isSlow && !outcome.IsCompleted && !owner.Token.IsCancellationRequested
            && MayServeEarly(settings, member);
        if (servesEarly)
        {
            _log.Warning(
                "timed out waiting for the ready notification: no leader after {Timeout}; serving clients anyway, "
                + "writes will fail", s_readyTimeout);
            await listeners.StartClientsAsync().ConfigureAwait(false);
            owner.Serving(member);
        }
        if (isSlow)
            await WaitForClusterAsync(outcome, settings.IsFirstStart).ConfigureAwait(false);
        if (await outcome.ConfigureAwait(false) == started)
        {
            if (started.IsCanceled && owner.Token.IsCancellationRequested)
                lifecycle.Stopping(owner);
            await started.ConfigureAwait(false);
            if (settings.IsFirstStart && member.History.Record.MayBeWiped)
                await WaitForCallersAsync(listeners).ConfigureAwait(false);
            listeners.MarkReady();
            if (!servesEarly)
                await listeners.StartClientsAsync().ConfigureAwait(false);
            AnnounceReady(member);
            await Task.WhenAny(WaitAsync(owner.Token), removed, fatal).ConfigureAwait(false);
        }
        if (fatal.IsCompleted || !removed.IsCompleted)
            return false;
        // The join protocol's watch for a removal can fail.
        await removed.ConfigureAwait(false);
        return true;
    }

    /// <summary>
    /// Gives a cluster that has grown from this member time to call it. With a plaintext peer URL that only this host
    /// reaches, the member is for development, and starts at once.
    /// </summary>
    private async Task WaitForCallersAsync(Listeners listeners)
    {
        if (options.InitialAdvertisePeerUrls.Any(static url => url.IsTls || !url.IsLocal))
            await Task.Delay(s_firstCallTimeout, CancellationToken.None).ConfigureAwait(false);
        await listeners.PendingCallers.WaitAsync(owner.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>
    /// Whether to serve clients although no leader has appeared, so that they get status, local reads and useful
    /// errors. A joining member lacks the data and the users until it has applied its own addition, even if restarted.
    /// </summary>
    private bool MayServeEarly(MemberOptions settings, RunningMember member)
    {
        string? pending = member.MayLackAccessChange
            ? "only a leader can confirm the last change of access in the log; start a majority of the members"
            : member.AwaitsRoot ? "the root password has yet to enable authentication" : null;
        if (pending is not null)
            _log.Warning("not serving clients yet: {Reason:l}", pending);
        return pending is null && settings.Joins is null && !settings.InitialCorruptCheck
            && member.Machine.Members.Members.Any(one => one.Id == member.Status.Current.MemberId);
    }

    /// <summary>
    /// Waits for the outcome of a slow startup. Meanwhile it reports readiness, or systemd would time out the startup
    /// and restart the service indefinitely. A restarted member delays that report, so that a rolling restart does not
    /// stop the next member too early. A new member does not, because its peers may be started only afterwards.
    /// </summary>
    private async Task WaitForClusterAsync(Task outcome, bool isFirstStart)
    {
        if (!isFirstStart && !owner.Token.IsCancellationRequested)
        {
            owner.Notify(ServiceStates.StillStarting);
            owner.Notify(ServiceStates.Rejoining);
            Task limit = outcome.WaitAsync(s_rejoinTimeout - s_readyTimeout, time, owner.Token);
            await limit.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (limit.Exception?.InnerException is TimeoutException)
                _log.Warning("the member has not rejoined its cluster after {Timeout}; still trying", s_rejoinTimeout);
        }
        if (!outcome.IsCompleted && !owner.Token.IsCancellationRequested)
            owner.Notify(ServiceStates.Ready);
        await outcome.ConfigureAwait(false);
        owner.Notify(ServiceStates.NoStatus);
    }

    private void WarnIfClusterIsIgnored(MemberOptions settings, RunningMember member)
    {
        if (settings.IsFirstStart)
            return;
        var previous = new PreviousBootstrap(options, _log);
        var cluster = member.Machine.Members;
        previous.WarnIfIgnored(member.Status.Current.ClusterId, cluster.Members, cluster.Removed);
        previous.WarnIfSchemeChanged(member.Status.Current.MemberId, cluster.Members);
    }

    private void AnnounceReady(RunningMember member)
    {
        lifecycle.Ready();
        owner.Serving(member);
        owner.Notify(ServiceStates.Ready);
        ready?.Invoke();
    }

    /// <summary>
    /// Waits until this member is removed from the cluster, and then for two election timeouts, because peers may need
    /// this member to tell them that the removal is committed.
    /// </summary>
    private async Task WaitRemovedAsync(Task removed)
    {
        await removed.ConfigureAwait(false);
        await Task.Delay(2 * options.Member.ElectionTimeout).ConfigureAwait(false);
    }

    private static async Task WaitAsync(CancellationToken token)
    {
        var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using CancellationTokenRegistration registration =
            token.UnsafeRegister(static state => ((TaskCompletionSource)state!).TrySetResult(), done);
        await done.Task.ConfigureAwait(false);
    }
}
