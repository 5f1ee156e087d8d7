using EtcdNet.Configuration.Options;
using EtcdNet.Core;
using EtcdNet.Core.Logging;
using EtcdNet.Platform;
using Serilog;

namespace EtcdNet.Hosting;

/// <summary>
/// The last phase of <see cref="Daemon"/>. <see cref="RunAsync"/> runs while the listeners are still open, and disposal
/// closes the member after them.
/// </summary>
internal sealed class StopPhase(
    EtcdOptions options, IMemberHost owner, RunningMember member, Task<Exception> fatal, LifecycleLog lifecycle)
    : IAsyncDisposable
{
    private readonly ILogger _log = lifecycle.Logger;
    private bool _hasFailed;

    /// <summary>Hands over leadership after a signal, or reports the member's removal or failure.</summary>
    public async Task RunAsync(Listeners listeners, bool isRemoved, IStartupMode mode)
    {
        _hasFailed = fatal.IsCompleted || !await LeaveAsync(isRemoved, mode).ConfigureAwait(false);
        if (!_hasFailed)
            return;
        Exception reason = await fatal.ConfigureAwait(false);
        if (reason is MemberKilledException)
            lifecycle.Identified().Warning("killed etcd server");
        else
            _log.With(("error", reason.Message)).Fatal("the member cannot continue; shutting down");
        if (owner.OutlivesMember)
            await listeners.CutAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Closes the member. A failed member is not closed normally, because the state of the thread that died must not be
    /// used or written. If the process outlives the member, <c>AbandonAsync</c> releases it instead.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        if (!_hasFailed)
            await member.DisposeAsync().ConfigureAwait(false);
        else if (owner.OutlivesMember && !await member.AbandonAsync().ConfigureAwait(false))
            _log.Error("a thread of the member did not exit; its memory is leaked");
    }

    /// <summary>Returns false if the member fails meanwhile.</summary>
    private async Task<bool> LeaveAsync(bool isRemoved, IStartupMode mode)
    {
        if (isRemoved && mode.OutlivesRemoval)
            return true;
        owner.Notify(ServiceStates.Stopping);
        if (isRemoved)
        {
            _log.With(("data-dir", options.DataDir)).Warning(
                "this member was removed from the cluster; shutting down. Its data directory cannot be used again and "
                + "should be removed. To join again, add it as a new member and start it with "
                + "--initial-cluster-state=existing");
            lifecycle.Identified().Information("closing etcd server");
            return true;
        }
        lifecycle.Stopping(owner);
        Task leave = member.LeaveLeadershipAsync(CancellationToken.None);
        return await Task.WhenAny(leave, fatal).ConfigureAwait(false) == leave;
    }
}
