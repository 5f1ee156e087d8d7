using System.Net;
using System.Security.Authentication;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Options;
using EtcdNet.Operations.AutoRecovery;
using EtcdNet.Operations.Backups;
using EtcdNet.Storage.WriteAhead;
using Serilog.Events;

namespace EtcdNet.Configuration.Options;

/// <summary>
/// The validated, typed configuration of a member. Unsupported flags have no property, because they accept only their
/// default.
/// </summary>
public sealed record EtcdOptions
{
    /// <summary>
    /// The settings that the member's core acts on. Startup adds the cluster, the backups and the process's hooks.
    /// </summary>
    public required MemberOptions Member { get; init; }

    /// <summary>Name of this member.</summary>
    public string Name => Member.Name;

    /// <summary>Directory of the data; see <see cref="DefaultDataDirectory"/> for the default.</summary>
    public string DataDir => Member.DataDirectory;

    /// <summary>A separate WAL directory; null to keep the WAL in the data directory.</summary>
    public string? WalDir => Member.LogDirectory;

    /// <summary>Keep all memory from being swapped out.</summary>
    public bool MemoryMlock { get; init; }

    /// <summary>The URLs to listen on for clients.</summary>
    public required IReadOnlyList<EtcdUrl> ListenClientUrls { get; init; }

    /// <summary>
    /// The URLs to listen on for HTTP only. If there are any, <see cref="ListenClientUrls"/> serves only gRPC.
    /// </summary>
    public IReadOnlyList<EtcdUrl> ListenClientHttpUrls { get; init; } = [];

    /// <summary>The URLs advertised to clients.</summary>
    public required IReadOnlyList<EtcdUrl> AdvertiseClientUrls { get; init; }

    /// <summary>The URLs to listen on for peers.</summary>
    public required IReadOnlyList<EtcdUrl> ListenPeerUrls { get; init; }

    /// <summary>The URLs advertised to peers.</summary>
    public required IReadOnlyList<EtcdUrl> InitialAdvertisePeerUrls { get; init; }

    /// <summary>
    /// The source address of peer connections (feature gate SetMemberLocalAddr); null lets the system choose.
    /// </summary>
    public IPAddress? PeerLocalAddress => SetsPeerLocalAddress ? LocalAddress.Choose(InitialAdvertisePeerUrls) : null;

    /// <summary>Whether the feature gate SetMemberLocalAddr is on.</summary>
    public bool SetsPeerLocalAddress => FeatureGates.Enabled["SetMemberLocalAddr"];

    /// <summary>Additional URLs that serve metrics and health checks; may be empty.</summary>
    public required IReadOnlyList<EtcdUrl> ListenMetricsUrls { get; init; }

    /// <summary>The v3 discovery settings; null if discovery is not used.</summary>
    public DiscoveryOptions? Discovery { get; init; }

    /// <summary>
    /// The URL of a v2 discovery service; empty for none. Only a member with data can start if it is set.
    /// </summary>
    public string OldDiscoveryUrl { get; init; } = "";

    /// <summary>The DNS domain whose SRV records list the initial members; empty for none.</summary>
    public required string DiscoverySrv { get; init; }

    /// <summary>The suffix of the service name in the SRV records; may be empty.</summary>
    public required string DiscoverySrvName { get; init; }

    /// <summary>
    /// The initial members; only this member if discovery is used. See <see cref="InitialCluster.VerifyMembers"/>.
    /// </summary>
    public required InitialCluster InitialCluster { get; init; }

    /// <summary>Whether <c>--initial-cluster</c> was set explicitly.</summary>
    public bool NamesInitialCluster { get; init; }

    /// <summary>False when the member joins an existing cluster.</summary>
    public required bool IsNewCluster { get; init; }

    /// <summary>Whether the member runs with <c>--etcdnet-role=replica</c>.</summary>
    public bool IsReplica => Member.Consensus.Role == MemberRole.Replica;

    /// <summary>The election timeout in ticks, rounded down as in etcd; at least 5.</summary>
    public int ElectionTicks => (int)(Member.ElectionTimeout / Member.HeartbeatInterval);

    /// <summary>The read timeout of peer connections; at least five seconds.</summary>
    public required TimeSpan RaftReadTimeout { get; init; }

    /// <summary>The write timeout of peer connections; at least five seconds.</summary>
    public required TimeSpan RaftWriteTimeout { get; init; }

    /// <summary>Let other processes listen on the same ports.</summary>
    public bool SocketReusePort { get; init; }

    /// <summary>The OpenTelemetry export settings.</summary>
    public TelemetryOptions Telemetry { get; init; } = new();

    /// <summary>The rotation settings of the file in <see cref="LogOutputs"/>; null disables rotation.</summary>
    public LogRotation? LogRotation { get; init; }

    /// <summary>The maximum number of streams per connection.</summary>
    public required uint MaxConcurrentStreams { get; init; }

    /// <summary>The minimum interval between client pings.</summary>
    public required TimeSpan GrpcKeepaliveMinTime { get; init; }

    /// <summary>The interval between server pings; zero disables them.</summary>
    public required TimeSpan GrpcKeepaliveInterval { get; init; }

    /// <summary>How long to wait for a ping response.</summary>
    public required TimeSpan GrpcKeepaliveTimeout { get; init; }

    /// <summary>Size of the store that raises NOSPACE, in bytes; null for no limit.</summary>
    public long? EffectiveQuotaBytes =>
        Member.QuotaBytes switch { 0 => QuotaDefaultBytes, < 0 => null, var bytes => bytes };

    /// <summary>Automatic promotion and disarming; null if both are off.</summary>
    public AutoRecoveryOptions? AutoRecovery { get; init; }

    /// <summary>Automatic joining; null if it is off.</summary>
    public JoinOptions? Join { get; init; }

    /// <summary>What the cluster starts with if all members are empty.</summary>
    public Operations.Joining.RecoveryChoice Recovery { get; init; } = new();

    /// <summary>2 GiB, the quota when none is given.</summary>
    public const long QuotaDefaultBytes = 2L * 1024 * 1024 * 1024;

    /// <summary>
    /// The interval between comparisons of the members' compaction hashes (<c>--compact-hash-check-time</c>).
    /// </summary>
    public required TimeSpan CompactHashCheckTime { get; init; }

    /// <summary>A unary request logs a warning if it takes longer than this.</summary>
    public required TimeSpan WarningUnaryRequestDuration { get; init; }

    /// <summary>TLS of the listeners for clients and for metrics.</summary>
    public TlsOptions ClientTls { get; init; } = new();

    /// <summary>TLS between members.</summary>
    public TlsOptions PeerTls { get; init; } = new();

    /// <summary>The enabled TLS versions.</summary>
    public SslProtocols TlsVersions { get; init; } = SslProtocols.Tls12 | SslProtocols.Tls13;

    /// <summary>The names of the TLS 1.2 cipher suites; empty for the platform's defaults.</summary>
    public IReadOnlyList<string> CipherSuites { get; init; } = [];

    /// <summary>The validity of self-signed certificates, in years.</summary>
    public long SelfSignedCertValidity { get; init; } = 1;

    /// <summary>Whether to record a latency histogram for each RPC.</summary>
    public required bool ExtensiveMetrics { get; init; }

    /// <summary>Serve the methods as JSON under <c>/v3/</c>.</summary>
    public bool EnableGrpcGateway { get; init; } = true;

    /// <summary>Whether to serve the web console under <c>/console/</c>.</summary>
    public bool EnableConsole { get; init; } = true;

    /// <summary>Whether to serve gRPC reflection.</summary>
    public bool EnableGrpcReflection { get; init; }

    /// <summary>The path of the file with client limits and prefix quotas; empty for none.</summary>
    public string PolicyFile { get; init; } = "";

    /// <summary>The other origins whose pages may use the member; contains <c>*</c> to allow all.</summary>
    public required IReadOnlySet<string> Cors { get; init; }

    /// <summary>The accepted host names; empty for the default rule, and contains <c>*</c> to allow all.</summary>
    public required IReadOnlySet<string> HostWhitelist { get; init; }

    /// <summary>The minimum log level.</summary>
    public required LogEventLevel LogLevel { get; init; }

    /// <summary>The log format.</summary>
    public required LogFormat LogFormat { get; init; }

    /// <summary>The log destinations: default, stderr, stdout, systemd/journal or file paths.</summary>
    public required IReadOnlyList<string> LogOutputs { get; init; }

    /// <summary>The output of the audit of key changes; null for none.</summary>
    public AuditOptions? Audit { get; init; }

    /// <summary>The settings of automatic backups.</summary>
    public required BackupOptions Backups { get; init; }

    /// <summary>Feature gates.</summary>
    public required FeatureGates FeatureGates { get; init; }

    /// <summary>Completes <see cref="Member"/> with what is known only at startup.</summary>
    /// <param name="cluster">The initial members.</param>
    /// <param name="joins">The member and cluster IDs when joining; null for a restart or a new cluster.</param>
    public MemberOptions MemberOf(InitialCluster cluster, WalMetadata? joins) => Member with
    {
        Joins = joins,
        InitialCluster = [.. cluster.Members.Values.Select(MemberOptionsReader.Texts)],
    };
}
