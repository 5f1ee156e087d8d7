using EtcdNet.Api;
using EtcdNet.Api.Gateway;
using EtcdNet.Api.Http;
using EtcdNet.Api.Monitoring;
using EtcdNet.Api.Rpc;
using EtcdNet.Api.V2;
using EtcdNet.Api.WebConsole;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Core;
using EtcdNet.Core.Metrics;
using EtcdNet.Hosting.Inspection;
using EtcdNet.Hosting.Joining;
using EtcdNet.Hosting.Policies;
using EtcdNet.Memory;
using EtcdNet.Observability;
using EtcdNet.Observability.Logging;
using EtcdNet.Operations.Backups;
using EtcdNet.Peer.Bootstrap;
using EtcdNet.Platform;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Tls;
using EtcdNet.Tls.Validation;
using EtcdNet.Transport;
using Microsoft.AspNetCore.Http;
using Prometheus;
using Serilog;
using GrpcMethod = EtcdNet.Transport.GrpcMethod;

namespace EtcdNet.Hosting;

/// <summary>Runs the client, peer and metrics servers on the <see cref="ListenAddresses"/>.</summary>
internal sealed class Listeners : IAsyncDisposable
{
    // How far a gRPC message may exceed --max-request-bytes. etcd allows the same overhead.
    private const int ReceiveOverheadBytes = 512 << 10;

    // As in etcd (reservedInternalFDNum), keep file descriptors for the WAL and the store. The .NET runtime needs some
    // too, and aborts the process if it cannot get one.
    private const int ReservedDescriptors = 150;
    private const int ConnectionsMin = 16;
    private const int ProbeBudgetBytes = 16 << 20;

    private readonly List<GrpcHost> _clients = [];
    private readonly List<GrpcHost> _others = [];
    private readonly PeerNetwork _peers;
    private readonly PeerListener _peerListener;
    private readonly V2Endpoints? _v2;
    private readonly MemberPolicy? _policy;
    private readonly Lazy<InspectionService> _inspection;
    private readonly CancellationTokenSource _stopping = new();

    /// <param name="options">The options.</param>
    /// <param name="addresses">The bound addresses. The listeners close the ones that they serve.</param>
    /// <param name="peerListener">From <see cref="ForPeers"/>; it may be running already.</param>
    /// <param name="connections">From <see cref="ConnectionsMax"/>.</param>
    /// <param name="tls">The certificates and the TLS settings of peer connections.</param>
    /// <param name="member">The member to serve.</param>
    /// <param name="settings">Reports the member's settings and files.</param>
    /// <param name="backups">Lists the member's backups.</param>
    /// <param name="registry">The registry of all metrics.</param>
    /// <param name="metrics">The etcd metrics.</param>
    /// <param name="tracing">Creates spans for calls; null disables tracing.</param>
    /// <param name="serverLog">The log of the process.</param>
    public Listeners(
        EtcdOptions options, ListenAddresses addresses, PeerListener peerListener, int connections,
        MemberTls tls, RunningMember member, SettingsReporter settings,
        BackupListing backups, CollectorRegistry registry, ServerMetrics metrics, CallTracing? tracing,
        ServerLog serverLog)
    {
        addresses.ListenForPeers();
        ILogger log = serverLog.Logger;
        LimitReporter limits = serverLog.Limits;
        limits.Bind(registry, member.Memory);
        _policy = MemberPolicy.Start(options, member, registry, limits, log);
        var gate = new CallGate(metrics, member, TimeProvider.System)
        {
            RequestTimeout = member.Options.Proposals.RequestTimeout,
            Options = options.Member.Consensus,
            CertificatesAreUsers = options.ClientTls.ClientCertAuth,
            Limits = _policy is null ? null : new LimitGate(_policy.Clients, options.ClientTls.ClientCertAuth),
        };
        var clients = new ClientRegistry(gate.CertificatesAreUsers, TimeProvider.System);
        IReadOnlyList<GrpcMethod> methods = new RpcTable(gate, member.Memory).Build(member.Services);
        AccessControl access = AccessControlOf(options, tls, log);
        var http = new HttpEndpoints(
            access, registry, metrics, new HealthProbe(member),
            () => ClusterVersions.Of(member.Machine.Members.ClusterVersion), log);
        if (options.EnableGrpcGateway)
            http.Add(new JsonGateway(methods, member.Lanes, log) { Limits = limits });
        var reporter = new LocalReporter(options, member, settings, registry);
        _inspection = new Lazy<InspectionService>(() => new InspectionService(
            options.Name, member,
            new OverviewCollector(member, reporter, _peers!.Transport, TimeProvider.System, _stopping.Token),
            settings, backups, clients, metrics.Disk, TimeProvider.System));
        methods = [.. methods, .. InspectionMethods.Of(gate, member, _inspection)];
        if (options.EnableConsole)
            http.Add(new ConsoleEndpoint(methods, member.Lanes, log));
        if (options.EnableGrpcReflection)
            methods = [.. methods, .. ReflectionMethods.Of(gate, methods)];
        http.Add(new DebugVars(() => member.Status.Current, settings.Arguments));
        http.Add(new LogLevelEndpoint(serverLog.Level, member.Administration, log));
        if (options.Member.EnableV2)
            http.Add(_v2 = new V2Endpoints(
                options, member, _policy?.Clients, new V2HttpMetrics(registry.Factory()), TimeProvider.System, limits,
                log, _stopping.Token)
            { DrainIfRedirecting = gate.DrainIfRedirecting });
        _peers = new PeerNetwork(
            options, tls.ForPeer, member, http.PeerVersionJson, registry, _v2?.PeerObserver, reporter.ReportAsync, log);
        var slow = new SlowCalls(
            options.Member.SlowApply, options.WarningUnaryRequestDuration, metrics.Consensus.SlowReads,
            FailureScope.Clock, log);
        var observer = new CallObserver(
            methods, registry, metrics, options.ExtensiveMetrics, slow, clients, tracing, limits, log);
        GrpcServerOptions client = ClientOptions(options, connections - (connections / 4), observer, serverLog);

        _clients.Add(new GrpcHost(
            client with { Memory = member.Memory, Lanes = member.Lanes, OverBudgetStatus = gate.OverBudget },
            addresses.Clients, methods, http.HandleClientAsync));
        _peerListener = peerListener;
        if (addresses.Metrics.Count > 0)
        {
            GrpcServerOptions monitoring =
                HttpOptions(options, connections, Limit.MetricsConnections, serverLog) with { Memory = member.Memory };
            _others.Add(new GrpcHost(monitoring, addresses.Metrics, [], access.ForMonitoring(http.HandleMetricsAsync)));
        }
    }

    /// <summary>
    /// Creates the HTTP server for the peer URLs. It is created separately, because a member with a damaged store needs
    /// it to obtain a snapshot before the member is open.
    /// </summary>
    public static PeerListener ForPeers(
        EtcdOptions options, ListenAddresses addresses, int connections, ServerLog log) => new(
        addresses.Peers,
        HttpOptions(options, connections, Limit.PeerConnections, log) with
        {
            ReadTimeout = options.RaftReadTimeout,
            SendsInline = true,
        },
        AccessControl.ForPeers(log.Logger));

    /// <summary>Creates the server for the client and metrics URLs of a member that waits to join.</summary>
    public static GrpcHost ForProbes(
        EtcdOptions options, ListenAddresses addresses, MemberTls tls, int connections, ServerLog log,
        RequestDelegate handler) => new(
        HttpOptions(options, connections, Limit.ClientConnections, log) with
        {
            Memory = new MemoryBudget(ProbeBudgetBytes, requiresVerification: static () => false, FailureScope.Clock),
        },
        [.. addresses.Clients, .. addresses.Metrics], [],
        AccessControlOf(options, tls, log.Logger).ForMonitoring(handler));

    /// <inheritdoc cref="PeerNetwork.PendingCallers"/>
    public Task PendingCallers => _peers.PendingCallers;

    /// <summary>
    /// Starts the peer and metrics listeners. They run before the member is ready, because it needs its peers to become
    /// ready.
    /// </summary>
    public async Task StartPeersAsync(JoinedMember? joined)
    {
        await _peerListener.ServeAsync(context => joined is not null && context.Request.Path.Value == JoinChannel.Path
            ? joined.HandleAsync(context)
            : _peers.HandleAsync(context)).ConfigureAwait(false);
        foreach (GrpcHost host in _others)
            await host.StartAsync().ConfigureAwait(false);
    }

    public async Task StartClientsAsync()
    {
        foreach (GrpcHost host in _clients)
            await host.StartAsync().ConfigureAwait(false);
    }

    /// <summary>Reports that the member has joined a quorum and applied its log.</summary>
    public void MarkReady() => _v2?.MarkReady();

    /// <summary>Aborts all connections, for use when the member can no longer respond.</summary>
    public Task CutAsync() => Task.WhenAll(_clients.Concat(_others)
        .Select(static host => host.StopAsync(new CancellationToken(canceled: true)))
        .Append(_peerListener.StopAsync(new CancellationToken(canceled: true))));

    public async ValueTask DisposeAsync()
    {
        _policy?.Dispose();
        await _stopping.CancelAsync().ConfigureAwait(false);
        foreach (GrpcHost host in _clients)
            await host.DisposeAsync().ConfigureAwait(false);
        if (_inspection.IsValueCreated)
            await _inspection.Value.DrainAsync().ConfigureAwait(false);
        await _peers.DisposeAsync().ConfigureAwait(false);
        await _peerListener.DisposeAsync().ConfigureAwait(false);
        foreach (GrpcHost host in _others)
            await host.DisposeAsync().ConfigureAwait(false);
        _stopping.Dispose();
    }

    private static AccessControl AccessControlOf(EtcdOptions options, MemberTls tls, ILogger log) => new(
        options.Cors, options.HostWhitelist,
        host => options.AdvertiseClientUrls.Concat(options.InitialAdvertisePeerUrls)
                .Any(url => DnsName.Matches(url.Host.TrimEnd('.'), host))
            || tls.Ports.Any(port => port.Security.Certificate is { } own && CertificateNames.Covers(own, host)),
        log);

    private static GrpcServerOptions ClientOptions(
        EtcdOptions options, int maxConnections, CallObserver observer, ServerLog log) => new()
        {
            TimeProvider = FailureScope.Clock,
            MaxReceiveMessageSize = options.Member.Proposals.RequestBytesMax + ReceiveOverheadBytes,
            MaxConnections = maxConnections,
            ConnectionLimitReached = detail => log.Limits.Report(Limit.ClientConnections, detail),
            Http2LimitReached = detail => log.Limits.Report(Limit.Http2, detail),
            ProtocolErrorOccurred = ProtocolErrorLog(log),
            MaxConcurrentStreams = (int)Math.Min(options.MaxConcurrentStreams, 1_000_000),
            KeepaliveMinTime = options.GrpcKeepaliveMinTime,
            KeepaliveInterval = options.GrpcKeepaliveInterval,
            KeepaliveTimeout = options.GrpcKeepaliveTimeout,
            ShutdownMessage = EtcdError.Stopped.Message,
            Observer = observer,
            LoggerFactory = new FrameworkLog(log.Logger),
            TranslateError = error =>
            {
                log.Limits.Report((error as EtcdException)?.Limit);
                return ErrorTranslation.Translate(error);
            },
        };

    /// <summary>
    /// Returns how many connections the file descriptor limit allows, after subtracting the descriptors in use and
    /// those reserved for the WAL, the store and the runtime.
    /// </summary>
    /// <exception cref="ConfigurationException">The limit is too low.</exception>
    public static int ConnectionsMax()
    {
        double limit = ProcFile.FileDescriptorLimit();
        if (limit == 0 || limit >= int.MaxValue)
            return int.MaxValue;
        int used = ProcFile.OpenFileDescriptors();
        int left = (int)limit - used - ReservedDescriptors;
        if (left < ConnectionsMin)
            throw new ConfigurationException(
                $"file descriptor limit of etcdnet process is too low: it is {limit}, {used} are in use and "
                + $"{ReservedDescriptors} are reserved for the WAL and the store; raise it (ulimit -n, LimitNOFILE=) "
                + $"to {used + ReservedDescriptors + ConnectionsMin} at least");
        return left;
    }

    private static GrpcServerOptions HttpOptions(EtcdOptions options, int connections, Limit limit, ServerLog log) =>
        new()
        {
            TimeProvider = FailureScope.Clock,
            MaxConnections = connections / 8,
            ConnectionLimitReached = detail => log.Limits.Report(limit, detail),
            Http2LimitReached = detail => log.Limits.Report(Limit.Http2, detail),
            ProtocolErrorOccurred = ProtocolErrorLog(log),
            LoggerFactory = new FrameworkLog(log.Logger),
        };

    /// <summary>Logs a server's protocol errors. Rejected requests cannot crowd out closed connections.</summary>
    private static Action<ProtocolError> ProtocolErrorLog(ServerLog serverLog)
    {
        ILogger log = serverLog.Logger.ForContext<Listeners>();
        var connections = new RejectionLogger("closed connection after an HTTP/2 error", TimeProvider.System, log);
        var requests = new RejectionLogger("rejected request after an HTTP/2 error", TimeProvider.System, log);
        return error => (error.ClosesConnection ? connections : requests).Write(error.Client, error.Reason);
    }
}
