using System.Net.Sockets;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Core;
using EtcdNet.Core.Logging;
using EtcdNet.Core.Membership;
using EtcdNet.Core.Metrics;
using EtcdNet.Core.Options;
using EtcdNet.Hosting.Inspection;
using EtcdNet.Hosting.Joining;
using EtcdNet.Hosting.Policies;
using EtcdNet.Observability;
using EtcdNet.Operations.Backups;
using EtcdNet.Peer.Bootstrap;
using EtcdNet.Platform;
using EtcdNet.Runtime;
using EtcdNet.Storage;
using EtcdNet.Storage.Progress;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Tls;
using EtcdNet.Transport;
using Prometheus;
using Serilog;

namespace EtcdNet.Hosting;

/// <summary>
/// Runs a member in four phases: prepare (<see cref="IStartupMode"/>), <see cref="OpenPhase"/>,
/// <see cref="ServePhase"/> and <see cref="StopPhase"/>. A failed startup logs one fatal line with the reason and
/// returns exit code 1.
/// </summary>
internal sealed class Daemon(EtcdOptions options, ServerLog serverLog)
{
    private readonly ILogger _log = serverLog.Logger.ForContext<Daemon>();
    private readonly TaskCompletionSource<Exception> _fatal = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly ProgressMeter _progress = new();
    private readonly LifecycleLog _lifecycle = new(options, serverLog.Logger.ForContext<Daemon>());

    /// <summary>Shows an import of etcd's data to the user; null for an embedded member.</summary>
    public IImportObserver? ImportObserver { get; init; }

    /// <summary>Where the options came from; null for an embedded member.</summary>
    public ConfigurationSource? Source { get; init; }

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
        await using OtlpExport? export = options.Telemetry.Any ? new OtlpExport(options.Telemetry, serverLog) : null;
        try
        {
            export?.Start(options, ownsProcess: !owner.OutlivesMember);
            using var recovery = new RecoveryLog(_progress, FailureScope.Clock, serverLog.Logger);
            await RunMembersAsync(owner, export).ConfigureAwait(false);
            // The shutdown itself can fail, for example in the final checkpoint.
            if (_fatal.Task.IsCompleted)
                return Failed(await _fatal.Task.ConfigureAwait(false));
            _lifecycle.Identified().Information("closed etcd server");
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
            _lifecycle.Stopping(owner);
            _lifecycle.Identified().Information("closed etcd server");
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
        error is DataDirectoryException or WalCorruptedException or GrpcBindException or IOException
            or UnauthorizedAccessException or SocketException
            or StateMachine.StateCorruptedException or StateMachine.BackendCorruptedException
            or IncompatibleMemberException or Storage.Faster.IncompatibleFasterException
            or StateMachine.UnknownEntryException;

    /// <summary>Prepares the process, and runs one member after another while the startup mode asks for it.</summary>
    private async Task RunMembersAsync(IMemberHost owner, OtlpExport? export)
    {
        _lifecycle.Starting();
        if (options.MemoryMlock)
            MemoryLock.LockAll(_log);
        // Program makes this call too. It is repeated here for embedded members, which do not run Program.
        HomeDirectory.EnsureKnown();
        // Run all checks before a new member writes any data, so that a failed startup leaves no files.
        MemberTls tls = MemberTls.Load(options, TimeProvider.System, serverLog.Logger);
        MemberPolicy.Validate(options);
        var token = TokenKeys.Watch(options.Member.AuthToken, TimeProvider.System, serverLog.Logger);
        EtcdOptions withKeys = options with { Member = options.Member with { AuthToken = token } };
        using AutomaticJoin? join = options.Join is null ? null : new(withKeys, tls, Time, serverLog);
        IStartupMode mode = join is not null ? join : new Bootstrap(withKeys, serverLog.Logger, tls.ForPeer)
        {
            DiscoveredTlsPeers = tls.RequireDiscoveryDomain,
            NewWait = host => new WaitPhase(withKeys, tls, host, Time, serverLog),
        };
        while (true)
        {
            try
            {
                await RunMemberAsync(owner, withKeys, tls, mode, export).ConfigureAwait(false);
                if (!mode.Continues || _fatal.Task.IsCompleted)
                    return;
            }
            catch (DataDirectoryException error) when (error.IsRemovedMember)
            {
                if (!mode.TrySetDataAside())
                    throw;
            }
        }
    }

    /// <summary>Runs the phases of one member. Its resources are released in the reverse order.</summary>
    private async Task RunMemberAsync(
        IMemberHost owner, EtcdOptions withKeys, MemberTls tls, IStartupMode mode, OtlpExport? export)
    {
        await mode.WaitAsync(owner, _progress).ConfigureAwait(false);
        using var addresses = ListenAddresses.Bind(options, tls);
        int connections = Listeners.ConnectionsMax();
        await using PeerListener peers = Listeners.ForPeers(options, addresses, connections, serverLog);
        using var states = new StateDownload(
            options.PeerLocalAddress, tls.ForPeer, peers.ServeAsync,
            new(options.Member.ElectionTimeout, TimeProvider.System), owner.Token);
        MemberOptions settings = WithHooks(await mode.PrepareAsync(owner.Token).ConfigureAwait(false), states, owner);
        var features = new MemberFeatures(options, serverLog.Logger);
        (CollectorRegistry registry, ServerMetrics metrics) = NewMetrics();
        using var expiry = new ExpiryMonitor(tls.Files, registry, FailureScope.Clock, serverLog.Logger);
        export?.Attach(registry);

        RunningMember member = new OpenPhase(options, owner, serverLog.Logger)
            .Run(settings, addresses, metrics, error => _fatal.TrySetResult(error));
        await using var stop = new StopPhase(options, owner, member, _fatal.Task, _lifecycle);
        BackupListing backups = features.AttachTo(member);
        if (!await mode.MayStartAsync(member, owner.Token).ConfigureAwait(false))
            return;
        using IdleHeapTrimmer? trimmer = owner.OutlivesMember
            ? null
            : new(new RuntimeHeap(), () => member.Machine.Store.HeapBytes, options.Member.ElectionTimeout,
                FailureScope.Clock);
        // The threads of an embedded member cannot be told from those of its application.
        using SaturationMonitor? saturation = owner.OutlivesMember
            ? null
            : SaturationMonitor.Start(registry, FailureScope.Clock, serverLog.Logger);
        MemberMetrics.Bind(registry, metrics, member);
        options.FeatureGates.PublishTo(metrics.Consensus.FeatureEnabled);

        using var files = new SettingsReporter(withKeys, Source, tls, member, registry, serverLog.Logger);
        await using var listeners = new Listeners(
            options, addresses, peers, connections, tls, member, files, backups, registry, metrics,
            export?.Tracing, serverLog);
        await using JoinedMember? joined = mode.Attach(member, registry);
        bool isRemoved = await new ServePhase(options, owner, _fatal.Task, Ready, Time, _lifecycle)
            .RunAsync(settings, member, listeners, joined).ConfigureAwait(false);

        await stop.RunAsync(listeners, isRemoved, mode).ConfigureAwait(false);
    }

    private MemberOptions WithHooks(MemberOptions settings, StateDownload states, IMemberHost owner) => settings with
    {
        Stopping = owner.Token,
        States = states,
        Progress = _progress,
        ImportObserver = ImportObserver,
        HeapLimit = HeapLimit ?? settings.HeapLimit,
        SoftHeapLimit = SoftHeapLimit,
        ProcessMemory = ProcessMemory ?? settings.ProcessMemory,
        SessionScale = GrpcHost.SessionScale,
        ProposalDropped = serverLog.Limits.ReportDroppedProposal,
        TokensDropped = serverLog.Limits.ReportDroppedTokens,
        AuditOutput = serverLog.Audit is { } audit ? audit.Write : null,
    };

    private (CollectorRegistry Registry, ServerMetrics Metrics) NewMetrics()
    {
        var registry = new CollectorRegistry();
        var metrics = new ServerMetrics(registry.Factory());
        ProcessMetrics.Define(registry);
        registry.CounterFrom(
            "etcdnet_log_dropped_lines_total", "Log lines that were dropped because an output was blocked or failed.",
            () => serverLog.Dropped);
        registry.GaugeFrom(
            "etcdnet_audit_log_enabled", "Whether the member has an audit log.", () => serverLog.Audit is null ? 0 : 1);
        registry.CounterFrom(
            "etcdnet_audit_log_dropped_lines_total",
            "Audit lines that were dropped because the output was blocked or failed.",
            () => serverLog.Audit?.Dropped ?? 0);
        PlaceholderMetrics.Define(registry.Factory());
        return (registry, metrics);
    }
}
