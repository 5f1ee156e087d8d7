using EtcdNet.Api.Monitoring;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Core;
using EtcdNet.Hosting;
using EtcdNet.Observability;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Embedded.Running;

/// <summary>Runs the daemon inside the application's process, from one startup to the following shutdown.</summary>
internal sealed class MemberRun : IMemberHost, IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly TaskCompletionSource<RunningMember> _serving = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly string _name;
    private readonly IReadOnlyList<ReservedPort> _ports;
    private readonly EtcdOptions _options;
    private readonly ServerLog _log;
    private readonly Daemon _daemon;

    private MemberRun(ResolvedMemberOptions plan, EtcdOptions options, ServerLog log)
    {
        (_name, _ports, _options, _log) = (plan.Name, plan.Ports, options, log);
        _daemon = new Daemon(options, log);
        Completion = Start();
        // Mark the exception as observed. It is also logged, so callers need not await the task.
        _ = Completion.ContinueWith(static ended => _ = ended.Exception, CancellationToken.None, TaskContinuationOptions.OnlyOnFaulted, TaskScheduler.Default);
    }

    /// <summary>Fails when the member could not start, or could not continue.</summary>
    public Task Completion { get; }

    public string ClientUrl => _options.AdvertiseClientUrls[0].Text;

    public string PeerUrl => _options.InitialAdvertisePeerUrls[0].Text;

    public bool IsLeader => !Completion.IsCompleted && _serving.Task.Result.Status.Current.IsLeader;

    /// <inheritdoc/>
    CancellationToken IMemberHost.Token => _stop.Token;

    /// <inheritdoc/>
    string? IMemberHost.Received => "stop";

    /// <inheritdoc/>
    bool IMemberHost.OutlivesMember => true;

    /// <summary>Starts a member and completes when it serves clients.</summary>
    /// <exception cref="EtcdMemberException">The member could not start.</exception>
    /// <exception cref="OperationCanceledException">The startup was cancelled, and the member has stopped.</exception>
    public static async Task<MemberRun> StartAsync(ResolvedMemberOptions plan, CancellationToken cancellation)
    {
        cancellation.ThrowIfCancellationRequested();
        var sink = new LoggerSink(plan.Loggers, plan.Name);
        EtcdOptions options = Load(plan, sink);
        var run = new MemberRun(plan, options, ServerLog.ToSink(sink, options));
        await using (cancellation.UnsafeRegister(static stop => ((CancellationTokenSource)stop!).Cancel(), run._stop))
        {
            await Task.WhenAny(run._serving.Task, run.Completion).ConfigureAwait(false);
            if (run._serving.Task.IsCompletedSuccessfully)
                await run.KeepPeerUrlAsync(plan, run._serving.Task.Result).ConfigureAwait(false);
        }
        await run._log.FlushAsync().WaitAsync(ServerLog.DrainTimeout, cancellation)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        bool isServing = run._serving.Task.IsCompletedSuccessfully;
        bool isOpen = isServing && plan.RootPassword is not null && !run._serving.Task.Result.Machine.Auth.View.Enabled;
        if (isServing && !isOpen && !cancellation.IsCancellationRequested)
            return run;
        // The token may have been cancelled after the registration above was disposed.
        await run._stop.CancelAsync().ConfigureAwait(false);
        await run.Completion.ConfigureAwait(false);
        cancellation.ThrowIfCancellationRequested();
        throw new EtcdMemberException(isOpen
            ? $"member {plan.Name} cannot start: {nameof(plan.RootPassword)} is set, but an administrator has disabled "
                + "authentication. Start it without the option, and run 'etcdnet auth enable'"
            : $"member {plan.Name} stopped during startup: it was removed from its cluster");
    }

    /// <summary>Stops the member gracefully.</summary>
    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        await Completion.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
    }

    /// <summary>Stops the member abruptly, like <c>kill -9</c>.</summary>
    public async Task KillAsync()
    {
        _daemon.Kill();
        await Completion.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Returns the error that <c>/readyz</c> would report, or null if the member is ready.</summary>
    public async ValueTask<string?> FindFaultAsync(CancellationToken cancellation)
    {
        if (Completion.IsCompleted)
            return Completion.Exception?.InnerException?.Message ?? $"member {_name} has ended";
        var probe = new HealthProbe(await _serving.Task.ConfigureAwait(false));
        return probe.Alarms.Contains("CORRUPT") ? "alarm activated: CORRUPT" : await HealthChecks.ReadErrorAsync(probe.ReadLinearizableAsync, cancellation).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    void IMemberHost.Notify(string state)
    {
        // Do nothing: in an embedded member, notifying systemd is the application's job.
    }

    /// <inheritdoc/>
    void IMemberHost.Serving(RunningMember member) => _serving.TrySetResult(member);

    /// <summary>Keeps the member list true: a sole member stores its new URL, and any other notes its port.</summary>
    private async Task KeepPeerUrlAsync(ResolvedMemberOptions plan, RunningMember member)
    {
        try
        {
            plan.SavePeerPort();
            if (plan.StartsAlone && member.LatestMembers.Members is [var only] && !only.PeerUrls.Contains(PeerUrl))
                await member.MoveAsync([PeerUrl], _stop.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is EtcdException or IOException or OperationCanceledException)
        {
            _log.Logger.Warning("cannot store the peer URL until the next start: {Reason:l}", error.Message);
        }
    }

    private static EtcdOptions Load(ResolvedMemberOptions plan, LoggerSink sink)
    {
        using ServerLog log = ServerLog.ToSink(sink, options: null);
        try
        {
            return MemberConfiguration.Load(plan, log.Logger);
        }
        catch (ConfigurationException error)
        {
            throw Failed(plan.Name, "cannot start", error);
        }
    }

    private static EtcdMemberException Failed(string name, string what, Exception reason) => new(
        $"member {name} {what}: {Redactor.Of(reason.Message)}",
        // Applications log inner exceptions too.
        Redactor.Of(reason.Message) is var safe && safe == reason.Message ? reason : new ConfigurationException(safe));

    /// <summary>
    /// Starts the daemon without the caller's execution context, so that it does not inherit ambient state such as the
    /// current activity.
    /// </summary>
    private Task Start()
    {
        if (ExecutionContext.IsFlowSuppressed())
            return Task.Run(RunAsync);
        using (ExecutionContext.SuppressFlow())
            return Task.Run(RunAsync);
    }

    private async Task RunAsync()
    {
        foreach (ReservedPort port in _ports)
            port.Lend();
        await _daemon.RunAsync(this).ConfigureAwait(false);
        foreach (ReservedPort port in _ports)
            port.Reclaim();
        await _log.CloseAsync().WaitAsync(ServerLog.DrainTimeout)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (_daemon.Failure is { } reason and not MemberKilledException)
            throw Failed(_name, _serving.Task.IsCompleted ? "could not continue" : "cannot start", reason);
    }
}
