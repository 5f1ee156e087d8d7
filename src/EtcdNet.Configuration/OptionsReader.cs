using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using Serilog.Events;

namespace EtcdNet.Configuration;

/// <summary>
/// Converts flag values to <see cref="EtcdOptions"/>. <see cref="MemberOptionsReader"/> reads the core's flags.
/// </summary>
public static class OptionsReader
{
    private const string DefaultName = "default";
    private static readonly TimeSpan RaftTimeoutMin = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The upper bound of the peer read and write timeouts. It leaves a margin below the 49 days that timers support,
    /// because other timeouts are added to these.
    /// </summary>
    private static readonly TimeSpan RaftTimeoutMax = TimeSpan.FromDays(30);

    /// <summary>
    /// Reads <paramref name="values"/>, in which deprecated names must already be resolved.
    /// <see cref="OptionsValidator"/> checks the combinations.
    /// </summary>
    /// <exception cref="ConfigurationException">A value is invalid.</exception>
    public static EtcdOptions Read(FlagValues values)
    {
        return ReadCore(values) with
        {
            ClientTls = TlsReader.Client(values),
            PeerTls = TlsReader.Peer(values),
            TlsVersions = TlsReader.Versions(values),
            CipherSuites = values.List("cipher-suites"),
            SelfSignedCertValidity = values.Integer("self-signed-cert-validity"),
            EnableGrpcGateway = values.Bool("enable-grpc-gateway"),
            AutoRecovery = AutoRecoveryReader.Read(values),
            EnableConsole = IsConsoleEnabled(values),
            EnableGrpcReflection = values.Bool("etcdnet-grpc-reflection"),
            PolicyFile = values.Text("etcdnet-policy-file"),
            Audit = AuditReader.Read(values),
        };
    }

    /// <summary>
    /// Whether the web console is served. Its API reads and writes keys over HTTP, so by default it is off if the JSON
    /// gateway is.
    /// </summary>
    public static bool IsConsoleEnabled(FlagValues values) =>
        values.Bool(values.IsGiven("etcdnet-console") ? "etcdnet-console" : "enable-grpc-gateway");

    /// <summary>Returns the value of <c>--data-dir</c>, or else the default directory.</summary>
    internal static string DataDirectory(FlagValues values) =>
        values.Text("data-dir") is { Length: > 0 } given ? given : DefaultDataDirectory.Choose(values.Text("name"));

    private static EtcdOptions ReadCore(FlagValues values)
    {
        var name = values.Text("name");
        var advertisePeer = AdvertisedPeerUrls(values, name);
        var discovery = DiscoveryReader.Read(values);
        return new EtcdOptions
        {
            MemoryMlock = values.Bool("memory-mlock"),
            ListenClientUrls = values.Urls("listen-client-urls"),
            ListenClientHttpUrls = values.Urls("listen-client-http-urls"),
            AdvertiseClientUrls = values.Urls("advertise-client-urls"),
            ListenPeerUrls = values.Urls("listen-peer-urls"),
            InitialAdvertisePeerUrls = advertisePeer,
            ListenMetricsUrls = values.Urls("listen-metrics-urls"),
            Discovery = discovery,
            OldDiscoveryUrl = values.Text("discovery"),
            DiscoverySrv = values.Text("discovery-srv"),
            DiscoverySrvName = values.Text("discovery-srv-name"),
            InitialCluster = InitialCluster.Parse(
                discovery is null ? InitialClusterText(values, name, advertisePeer) : OnlyMember(name, advertisePeer)),
            NamesInitialCluster = values.IsGiven("initial-cluster") && values.Text("initial-cluster").Length > 0,
            IsNewCluster = values.Text("initial-cluster-state") == "new",
            RaftReadTimeout = RaftTimeout(values.Duration("raft-read-timeout")),
            RaftWriteTimeout = RaftTimeout(values.Duration("raft-write-timeout")),
            SocketReusePort = values.Bool("socket-reuse-port"),
            Telemetry = Telemetry(values),
            LogRotation = values.Bool("enable-log-rotation")
                ? LogRotation.Parse(values.Text("log-rotation-config-json"))
                : null,
            Member = MemberOptionsReader.Read(values, advertisePeer, discovery, out FeatureGates gates),
            MaxConcurrentStreams = (uint)values.Integer("max-concurrent-streams"),
            GrpcKeepaliveMinTime = values.Duration("grpc-keepalive-min-time"),
            GrpcKeepaliveInterval = values.Duration("grpc-keepalive-interval"),
            GrpcKeepaliveTimeout = values.Duration("grpc-keepalive-timeout"),
            CompactHashCheckTime = values.Duration("compact-hash-check-time"),
            WarningUnaryRequestDuration = values.Duration("warning-unary-request-duration"),
            ExtensiveMetrics = values.Text("metrics") == "extensive",
            Cors = values.List("cors").ToHashSet(StringComparer.Ordinal),
            HostWhitelist = values.List("host-whitelist").ToHashSet(StringComparer.Ordinal),
            LogLevel = Level(values),
            LogFormat = values.Text("log-format") == "console" ? LogFormat.Console : LogFormat.Json,
            LogOutputs = values.List("log-outputs"),
            FeatureGates = gates,
            Backups = BackupReader.Read(values),
        };
    }

    private static IReadOnlyList<EtcdUrl> AdvertisedPeerUrls(FlagValues values, string name)
    {
        const string Flag = "initial-advertise-peer-urls";
        return values.Bool("etcdnet-infer-peer-urls") && !values.IsGiven(Flag)
            && InitialCluster.Parse(values.Text("initial-cluster")).Members.TryGetValue(name, out var listed)
            ? listed
            : values.Urls(Flag);
    }

    private static LogEventLevel Level(FlagValues values) =>
        ZapLevel.TryParse(values.Text("log-level").ToLowerInvariant(), out var level)
            ? level
            : throw new FormatException("log-level");

    /// <summary>
    /// As in etcd, a custom name with the default initial cluster means a single-member cluster at the advertised URLs.
    /// An empty name gives an empty cluster, with which only a member that has data can start.
    /// </summary>
    private static string InitialClusterText(FlagValues values, string name, IReadOnlyList<EtcdUrl> advertised)
    {
        var given = values.Text("initial-cluster");
        if (name == DefaultName || given != FlagTable.ByName["initial-cluster"].Default) return given;
        return name.Length == 0 ? "" : OnlyMember(name, advertised);
    }

    private static string OnlyMember(string name, IReadOnlyList<EtcdUrl> advertised) =>
        string.Join(',', advertised.Select(url => $"{name}={url}"));

    private static TelemetryOptions Telemetry(FlagValues values) => new()
    {
        Traces = values.Bool("enable-distributed-tracing"),
        Address = values.IsGiven("distributed-tracing-address") ? values.Text("distributed-tracing-address") : null,
        ServiceName = values.Text("distributed-tracing-service-name"),
        InstanceId = values.Text("distributed-tracing-instance-id"),
        SamplesPerMillion =
            (int)Math.Clamp(values.Integer("distributed-tracing-sampling-rate"), int.MinValue, int.MaxValue),
        Metrics = values.Bool("etcdnet-otlp-metrics"),
        MetricsInterval = values.Duration("etcdnet-otlp-metrics-interval"),
        Logs = values.Bool("etcdnet-otlp-logs"),
    };

    /// <summary>Clamps the timeout silently, as etcd does.</summary>
    private static TimeSpan RaftTimeout(TimeSpan value) =>
        TimeSpan.FromTicks(Math.Clamp(value.Ticks, RaftTimeoutMin.Ticks, RaftTimeoutMax.Ticks));
}
