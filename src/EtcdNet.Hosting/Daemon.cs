using System.Net.Sockets;
using EtcdNet.Grpc;
using EtcdNet.Hosting.Common;
using EtcdNet.Hosting.Configuration;
using EtcdNet.Hosting.Configuration.Options;
using EtcdNet.Hosting.Joining;
using EtcdNet.Hosting.Logging;
using EtcdNet.Hosting.Observability;
using EtcdNet.Hosting.Platform;
using EtcdNet.Hosting.Policies;
using EtcdNet.Hosting.Tls;
using EtcdNet.Memory;
using EtcdNet.Peer.Bootstrap;
using EtcdNet.Server;
using EtcdNet.Server.Membership;
using EtcdNet.Server.Metrics;
using EtcdNet.Server.Migration;
using EtcdNet.Server.Options;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Progress;
using EtcdNet.Storage.WriteAhead;
using Prometheus;
using Serilog;

namespace EtcdNet.Hosting;

/// <summary>
/// Runs a member: recovers it, opens the listeners, reports readiness, waits for a signal and shuts down gracefully. A
/// failed startup logs one fatal line with the reason and returns exit code 1.
/// </summary>
internal sealed class Daemon(EtcdOptions options, ServerLog serverLog)
{
    private static readonly TimeSpan ReadyTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_rejoinTimeout = TimeSpan.FromMinutes(1);

    private readonly ILogger _log = serverLog.Logger.ForContext<Daemon>();
    private readonly TaskCompletionSource<Exception> _fatal = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly ProgressMeter _progress = new();
    private bool _isStopping;

    /// <summary>Shows an import of etcd's data to the user; null for an embedded member.</summary>
    public IImportObserver? ImportObserver { get; init; }

    /// <summary>The clock of the waits for readiness.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Returns the current heap limit; null if it does not change.</summary>
    public Func<long>? HeapLimit { get; init; }

    /// <inheritdoc cref="MemberOptions.SoftHeapLimit"/>
    public Func<long>? SoftHeapLimit { get; init; }

    /// <inheritdoc cref="MemberOptions.ProcessMemory"/>
    public Func<long?>? ProcessMemory { get; init; }

    /// <summary>The cause of a nonzero exit code.</summary>
    public Exception? Failure { get; private set; }

    /// <summary>Called once, after the member has reported that it is ready. It must return promptly.</summary>
    public Action? Ready { get; init; }

    /// <summary>Stops a running member abruptly, as <c>kill -9</c> would.</summary>
    public void Kill() => _fatal.TrySetResult(new MemberKilledException());

    /// <summary>Runs until the owner stops the member or the member fails. Returns the exit code.</summary>
    public async Task<int> RunAsync(IMemberHost owner)
    {
        using FailureScope failures = owner.OutlivesMember
            ? new FailureScope(ownsProcess: false, error => _fatal.TrySetResult(error))
            : new FailureScope(ownsProcess: true, ExitExhausted);
        try
        {
            using var recovery = new RecoveryLog(_progress, FailureScope.Clock, serverLog.Logger);
            int code = await ServeAsync(owner).ConfigureAwait(false);
            // The shutdown itself can fail, for example in the final checkpoint.
            if (code != 0 || _fatal.Task.IsCompleted)
                return Failed(await _fatal.Task.ConfigureAwait(false));
            Identified().Information("closed etcd server");
            return 0;
        }
        catch (ConfigurationException error)
        {
            CommandLine.Report(error, _log);
            return Failed(error, error.ExitCode);
        }
        catch (Exception error) when (IsExpected(error))
        {
            _log.With(("error", error.Message)).Fatal("failed to start or run etcdnet");
            return Failed(error);
        }
        catch (OperationCanceledException) when (owner.Token.IsCancellationRequested)
        {
            LogStop(owner);
            Identified().Information("closed etcd server");
            return 0;
        }
        catch (Exception error)
        {
            // This is a bug, so log the stack trace.
            _log.Fatal(error, "unexpected error");
            return Failed(error);
        }
    }

    /// <summary>Exits without a shutdown, which would need memory and threads and could hang.</summary>
    private void ExitExhausted(Exception error)
    {
        const string Reason = "out of memory or threads; raise the memory limit or the task limit";
        try
        {
            GCMemoryInfo heap = GC.GetGCMemoryInfo(GCKind.FullBlocking);
            _log.With(("error", Reason)).ForContext("heap-limit", heap.TotalAvailableMemoryBytes)
                .ForContext("live-bytes", heap.PromotedBytes).ForContext("committed-bytes", heap.TotalCommittedBytes)
                .Fatal(error, "the member cannot continue; shutting down");
            serverLog.FlushAsync().Wait(TimeSpan.FromSeconds(1));
            Environment.Exit(1);
        }
        catch (Exception)
        {
            Environment.FailFast(Reason);
        }
    }

    private int Failed(Exception reason, int exitCode = 1)
    {
        Failure = reason;
        return exitCode;
    }

    private static bool IsExpected(Exception error) =>
        error is DataDirectoryException or WalCorruptedException or GrpcBindException or IOException or UnauthorizedAccessException
            or SocketException or StateMachine.StateCorruptedException or StateMachine.BackendCorruptedException
            or IncompatibleMemberException or Storage.Faster.IncompatibleFasterException;

    private async Task<int> ServeAsync(IMemberHost owner)
    {
        LogStart();
        if (options.MemoryMlock)
            MemoryLock.LockAll(_log);
        // Program makes this call too. It is repeated here for embedded members, which do not run Program.
        HomeDirectory.EnsureKnown();
        // Run all checks before a new member writes any data, so that a failed startup leaves no files.
        MemberTls tls = MemberTls.Load(options, TimeProvider.System, serverLog.Logger);
        MemberPolicy.Validate(options);
        EtcdOptions withKeys =
            options with { AuthToken = TokenKeys.Watch(options.AuthToken, TimeProvider.System, serverLog.Logger) };
        using AutomaticJoin? join = options.Join is null ? null : new(withKeys, tls, Time, serverLog);
        var bootstrap = new Bootstrap(withKeys, serverLog.Logger, tls.ForPeer)
        {
            DiscoveredTlsPeers = tls.RequireDiscoveryDomain,
        };
        while (true)
        {
            try
            {
                int code = await RunMemberAsync(owner, tls, bootstrap, join).ConfigureAwait(false);
                if (join is not { Continues: true } || _fatal.Task.IsCompleted)
                    return code;
            }
            catch (DataDirectoryException error) when (error.IsRemovedMember && join is not null)
            {
                join.SetDataAside();
            }
        }
    }

    private async Task<int> RunMemberAsync(IMemberHost owner, MemberTls tls, Bootstrap bootstrap, AutomaticJoin? join)
    {
        MemberOptions? settings = join is null ? null : await join.PrepareAsync(owner, _progress).ConfigureAwait(false);
        using var addresses = ListenAddresses.Bind(options, tls);
        int connections = Listeners.ConnectionsMax();
        await using PeerListener peers = Listeners.ForPeers(options, addresses, connections, serverLog);
        using var states = new StateDownload(
            options.PeerLocalAddress, tls.ForPeer, peers.ServeAsync,
            new(options.ElectionTimeout, TimeProvider.System), owner.Token);
        settings ??= await bootstrap.PrepareAsync(owner.Token).ConfigureAwait(false);
        (CollectorRegistry registry, ServerMetrics metrics) = NewMetrics();
        using var expiry = new ExpiryMonitor(tls.Files, registry, FailureScope.Clock, serverLog.Logger);
        await using OtlpExport? export =
            options.Telemetry.Any ? new OtlpExport(options.Telemetry, registry, serverLog) : null;
        RunningMember member = OpenWithStartupKeepAlive(settings with { States = states }, addresses, metrics, owner);
        bool hasFailed = false;
        try
        {
            if (join is not null && !await join.Identity.PassesAsync(member, owner.Token).ConfigureAwait(false))
                return 0;
            MemberMetrics.Bind(registry, metrics, member);
            options.FeatureGates.PublishTo(metrics.Consensus.FeatureEnabled);
            await using var listeners = new Listeners(
                options, addresses, peers, connections, tls.ForPeer, member, registry, metrics,
                export?.Tracing, serverLog);
            await using JoinedMember? joined = join?.Attach(member, registry);
            await listeners.StartPeersAsync(joined).ConfigureAwait(false);
            LogPeers();
            Task started = member.StartAsync(owner.Token);
            Task removed = WaitRemovedAsync(joined?.WatchAsync(started) ?? member.Removed);
            Task patience = Task.Delay(ReadyTimeout, Time, owner.Token);
            Task first = await FirstAsync(started, removed, _fatal.Task, patience).ConfigureAwait(false);
            WarnIfClusterIsIgnored(settings, member);
            bool early = first == patience && MayServeEarly(settings, member) && !owner.Token.IsCancellationRequested;
            if (early)
            {
                _log.Warning("timed out waiting for the ready notification: no leader after {Timeout}; serving clients anyway, writes will fail", ReadyTimeout);
                await listeners.StartClientsAsync().ConfigureAwait(false);
                owner.Serving(member);
            }
            if (first == patience)
            {
                Task<Task> outcome = FirstAsync(started, removed, _fatal.Task);
                first = await WaitForClusterAsync(outcome, settings.IsFirstStart, owner).ConfigureAwait(false);
            }
            if (first == started)
            {
                if (started.IsCanceled && owner.Token.IsCancellationRequested)
                    LogStop(owner);
                await started.ConfigureAwait(false);
                listeners.MarkReady();
                if (!early)
                    await listeners.StartClientsAsync().ConfigureAwait(false);
                AnnounceReady(owner, member);
                first = await FirstAsync(WaitAsync(owner.Token), removed, _fatal.Task).ConfigureAwait(false);
            }
            hasFailed = first == _fatal.Task || !await LeaveAsync(member, removed, owner).ConfigureAwait(false);
            return hasFailed ? await FailAsync(listeners, owner).ConfigureAwait(false) : 0;
        }
        finally
        {
            await EndAsync(member, hasFailed, owner).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Whether to serve clients although no leader has appeared, so that they get status, local reads and useful
    /// errors. A joining member lacks the data and the users until it has applied its own addition, even if restarted.
    /// </summary>
    private static bool MayServeEarly(MemberOptions settings, RunningMember member) =>
        settings.Joins is null && !settings.InitialCorruptCheck && !member.AwaitsRoot
        && member.Machine.Members.Members.Any(one => one.Id == member.Status.Current.MemberId);

    /// <summary>
    /// Waits for the outcome of a slow startup. Meanwhile it reports readiness, or systemd would time out the startup
    /// and restart the service indefinitely. A restarted member delays that report, so that a rolling restart does not
    /// stop the next member too early. A new member does not, because its peers may be started only afterwards.
    /// </summary>
    private async Task<Task> WaitForClusterAsync(Task<Task> outcome, bool isFirstStart, IMemberHost owner)
    {
        if (!isFirstStart && !owner.Token.IsCancellationRequested)
        {
            owner.Notify(SystemdNotifier.StillStarting);
            owner.Notify(SystemdNotifier.Rejoining);
            Task limit = ((Task)outcome).WaitAsync(s_rejoinTimeout - ReadyTimeout, Time, owner.Token);
            await limit.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (limit.Exception?.InnerException is TimeoutException)
                _log.Warning("the member has not rejoined its cluster after {Timeout}; still trying", s_rejoinTimeout);
        }
        if (!outcome.IsCompleted && !owner.Token.IsCancellationRequested)
            owner.Notify(SystemdNotifier.Ready);
        Task first = await outcome.ConfigureAwait(false);
        owner.Notify(SystemdNotifier.NoStatus);
        return first;
    }

    private async Task<int> FailAsync(Listeners listeners, IMemberHost owner)
    {
        Exception reason = await _fatal.Task.ConfigureAwait(false);
        if (reason is MemberKilledException)
            Identified().Warning("killed etcd server");
        else
            _log.With(("error", reason.Message)).Fatal("the member cannot continue; shutting down");
        if (owner.OutlivesMember)
            await listeners.CutAsync().ConfigureAwait(false);
        return 1;
    }

    /// <summary>
    /// Closes the member. A failed member is not closed normally, because the state of the thread that died must not be
    /// used or written. If the process outlives the member, <c>AbandonAsync</c> releases it instead.
    /// </summary>
    private async Task EndAsync(RunningMember member, bool hasFailed, IMemberHost owner)
    {
        if (!hasFailed)
            await member.DisposeAsync().ConfigureAwait(false);
        else if (owner.OutlivesMember && !await member.AbandonAsync().ConfigureAwait(false))
            _log.Error("a thread of the member did not exit; its memory is leaked");
    }

    /// <summary>
    /// Prepares for shutdown after a removal or a signal. Returns false if the member fails meanwhile.
    /// </summary>
    private async Task<bool> LeaveAsync(RunningMember member, Task removed, IMemberHost owner)
    {
        if (removed.IsCompleted && options.Join is not null)
        {
            // The process continues without this member, unless the task has failed.
            await removed.ConfigureAwait(false);
            return true;
        }
        owner.Notify(SystemdNotifier.Stopping);
        if (removed.IsCompleted)
        {
            _log.With(("data-dir", options.DataDir)).Warning("this member was removed from the cluster; shutting down. Its data directory cannot be used again and should be removed. "
                + "To join again, add it as a new member and start it with --initial-cluster-state=existing");
            Identified().Information("closing etcd server");
            return true;
        }
        LogStop(owner);
        Task leave = member.LeaveLeadershipAsync(CancellationToken.None);
        return await FirstAsync(leave, _fatal.Task).ConfigureAwait(false) == leave;
    }

    /// <summary>
    /// Opens the member while extending systemd's startup timeout. Importing etcd's data or fetching a peer's state can
    /// take minutes, and a restart would begin it again.
    /// </summary>
    private RunningMember OpenWithStartupKeepAlive(MemberOptions settings, ListenAddresses addresses, ServerMetrics metrics, IMemberHost owner)
    {
        using var patience = new Timer(_ => owner.Notify(SystemdNotifier.StillStarting), null, TimeSpan.FromSeconds(10), TimeSpan.FromSeconds(10));
        settings = settings with
        {
            Progress = _progress,
            ImportObserver = ImportObserver,
            HeapLimit = HeapLimit ?? settings.HeapLimit,
            SoftHeapLimit = SoftHeapLimit,
            ProcessMemory = ProcessMemory ?? settings.ProcessMemory,
            ProposalDropped = serverLog.Limits.ReportDroppedProposal,
        };
        EtcdImporter.RunIfDue(settings, FileDisk.Create, TimeProvider.System, serverLog.Logger, owner.Token);
        return Open(settings, addresses, metrics);
    }

    private RunningMember Open(MemberOptions settings, ListenAddresses addresses, ServerMetrics metrics)
    {
        if (settings.IsFirstStart)
            addresses.Listen();
        foreach (string directory in new[] { options.DataDir, Path.Combine(options.DataDir, "member"), options.WalDir ?? options.DataDir }.Distinct())
            DirectoryMode.WarnIfPermissive(directory, _log);
        RunningMember member = RunningMember.Open(
            settings, error => _fatal.TrySetResult(error), FailureScope.Clock, serverLog.Logger,
            MemberMetrics.WalObserver(metrics.Disk));
        UpdateDirectoryLayout();
        return member;
    }

    private void WarnIfClusterIsIgnored(MemberOptions settings, RunningMember member)
    {
        if (settings.IsFirstStart)
            return;
        var previous = new PreviousBootstrap(options, serverLog.Logger);
        var cluster = member.Machine.Members;
        previous.WarnIfIgnored(member.Status.Current.ClusterId, cluster.Members, cluster.Removed);
        previous.WarnIfSchemeChanged(member.Status.Current.MemberId, cluster.Members);
    }

    /// <summary>
    /// Creates the files that stop etcd from opening the data directory, and migrates the layout of older releases. A
    /// failure only logs a warning, because a full disk must not prevent startup.
    /// </summary>
    private void UpdateDirectoryLayout()
    {
        try
        {
            DirectoryLayout.Update(FileDisk.Create(), options.DataDir, options.WalDir);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            _log.ForContext("data-dir", options.DataDir).ForContext("error", error.Message)
                .Warning("cannot mark the data directory as one that etcd must not open, or cannot migrate its hidden "
                    + "files; never start etcd on it, since it would delete the data");
        }
    }

    private (CollectorRegistry Registry, ServerMetrics Metrics) NewMetrics()
    {
        var registry = new CollectorRegistry();
        var metrics = new ServerMetrics(registry.Factory());
        ProcessMetrics.Define(registry);
        registry.CounterFrom(
            "etcdnet_log_dropped_lines_total", "Log lines that were dropped because an output was blocked or failed.",
            () => serverLog.Dropped);
        PlaceholderMetrics.Define(registry.Factory());
        return (registry, metrics);
    }

    private static async Task<Task> FirstAsync(params Task[] tasks) => await Task.WhenAny(tasks).ConfigureAwait(false);

    /// <summary>
    /// Waits until this member is removed from the cluster, and then for two election timeouts, because peers may need
    /// this member to tell them that the removal is committed.
    /// </summary>
    private async Task WaitRemovedAsync(Task removed)
    {
        await removed.ConfigureAwait(false);
        await Task.Delay(2 * options.ElectionTimeout).ConfigureAwait(false);
    }

    private static async Task WaitAsync(CancellationToken token)
    {
        var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using CancellationTokenRegistration registration = token.UnsafeRegister(static state => ((TaskCompletionSource)state!).TrySetResult(), done);
        await done.Task.ConfigureAwait(false);
    }

    /// <summary>Logs the shutdown once, at whatever stage of startup it occurs.</summary>
    private void LogStop(IMemberHost owner)
    {
        if (_isStopping)
            return;
        _isStopping = true;
        _log.With(("signal", owner.Received)).Information("received signal; shutting down");
        Identified().Information("closing etcd server");
    }

    /// <summary>Returns a logger whose lines identify this member in a log shared by several members.</summary>
    private ILogger Identified() => _log.With(
        ("name", options.Name), ("data-dir", options.DataDir),
        ("advertise-peer-urls", Texts(options.InitialAdvertisePeerUrls)), ("advertise-client-urls", Texts(options.AdvertiseClientUrls)));

    private static string[] Texts(IEnumerable<EtcdUrl> urls) => [.. urls.Select(static url => url.Text)];

    private void LogStart()
    {
        LogSettings();
        if (!options.SetsPeerLocalAddress)
            return;
        ILogger line = _log.With(("advertise-peer-urls", Texts(options.InitialAdvertisePeerUrls)));
        if (options.PeerLocalAddress is { } local)
            line.With(("local-addr", local.ToString())).Information("setting member local address");
        else
            line.Warning("unable to set a member local address due to lack of suitable local addresses");
    }

    private void LogSettings() => _log
        .With([("etcd-version", Versions.Etcd), ("etcdnet-version", Versions.EtcdNet), .. EffectiveSettings.Of(options)])
        .Information("starting an etcd server");

    private void LogPeers()
    {
        foreach (EtcdUrl url in options.ListenPeerUrls)
            _log.With(("address", url.Text)).Information("serving peer traffic");
    }

    private void AnnounceReady(IMemberHost owner, RunningMember member)
    {
        // Scripts and Testcontainers modules wait for one of these lines of etcd.
        Identified().Information("now serving peer/client/metrics");
        _log.Information("ready to serve client requests");
        _log.With(("service", ""), ("status", "SERVING")).Information("grpc service status changed");
        foreach (EtcdUrl url in options.ListenClientUrls)
        {
            _log.ForContext("address", url.Text)
                .Information(url.IsTls ? "serving client traffic securely" : "serving client traffic insecurely; this is strongly discouraged!");
        }
        owner.Serving(member);
        owner.Notify(SystemdNotifier.Ready);
        Ready?.Invoke();
    }
}
