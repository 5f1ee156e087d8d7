using System.Net;
using System.Security.Authentication;
using EtcdNet.AspNetCore.Logging;
using EtcdNet.Core.Auth;
using EtcdNet.Grpc;
using Serilog.Events;

namespace EtcdNet.AspNetCore.Configuration.Options;

/// <summary>
/// The validated, typed configuration of a member. Unsupported flags have no property, because they accept only their
/// default.
/// </summary>
public sealed record EtcdOptions
{
    /// <summary>Name of this member.</summary>
    public required string Name { get; init; }

    /// <summary>Directory of the data; see <see cref="DefaultDataDirectory"/> for the default.</summary>
    public required string DataDir { get; init; }

    /// <summary>A separate WAL directory; null to keep the WAL in the data directory.</summary>
    public string? WalDir { get; init; }

    /// <summary>Keep all memory from being swapped out.</summary>
    public bool MemoryMlock { get; init; }

    /// <summary>Defragment at startup if that frees at least this many megabytes; 0 disables it.</summary>
    public required long BootstrapDefragThresholdMegabytes { get; init; }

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

    /// <summary>Whether to start a single-member cluster from this member's data.</summary>
    public required bool ForceNewCluster { get; init; }

    /// <summary>Whether to reject membership changes that could lose the quorum.</summary>
    public required bool StrictReconfigCheck { get; init; }

    /// <summary>The maximum number of learners in the cluster (<c>--max-learners</c>).</summary>
    public required long MaxLearners { get; init; }

    /// <summary>
    /// The token from which a new cluster's IDs are derived. With <see cref="Discovery"/>, this is the discovery token.
    /// </summary>
    public required string InitialClusterToken { get; init; }

    /// <summary>The heartbeat interval, which is one Raft tick.</summary>
    public required TimeSpan HeartbeatInterval { get; init; }

    /// <summary>Time without a leader until an election.</summary>
    public required TimeSpan ElectionTimeout { get; init; }

    /// <summary>The election timeout in ticks, rounded down as in etcd; at least 5.</summary>
    public int ElectionTicks => (int)(ElectionTimeout / HeartbeatInterval);

    /// <summary>
    /// Whether to shorten the first election timeout after startup, so that a leader is elected sooner.
    /// </summary>
    public required bool InitialElectionTickAdvance { get; init; }

    /// <summary>The number of applied entries after which old entries are dropped from memory.</summary>
    public required ulong SnapshotCount { get; init; }

    /// <summary>The number of log entries kept for slow followers (<c>--snapshot-catchup-entries</c>).</summary>
    public required ulong SnapshotCatchUpEntries { get; init; }

    /// <summary>How often to check whether a downgrade has finished; zero disables the check.</summary>
    public required TimeSpan DowngradeCheckTime { get; init; }

    /// <summary>
    /// The number of revisions compacted per batch. A flag value of 0 is already replaced with the default.
    /// </summary>
    public required long CompactionBatchLimit { get; init; }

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

    /// <summary>The maximum number of operations in a transaction branch.</summary>
    public required long MaxTxnOps { get; init; }

    /// <summary>The maximum request size, in bytes.</summary>
    public required long MaxRequestBytes { get; init; }

    /// <summary>The maximum number of streams per connection.</summary>
    public required uint MaxConcurrentStreams { get; init; }

    /// <summary>The minimum interval between client pings.</summary>
    public required TimeSpan GrpcKeepaliveMinTime { get; init; }

    /// <summary>The interval between server pings; zero disables them.</summary>
    public required TimeSpan GrpcKeepaliveInterval { get; init; }

    /// <summary>How long to wait for a ping response.</summary>
    public required TimeSpan GrpcKeepaliveTimeout { get; init; }

    /// <summary>
    /// The quota as configured: 0 for the default, negative for no limit. See <see cref="EffectiveQuotaBytes"/>.
    /// </summary>
    public required long QuotaBackendBytes { get; init; }

    /// <summary>Size of the store that raises NOSPACE, in bytes; null for no limit.</summary>
    public long? EffectiveQuotaBytes => QuotaBackendBytes switch { 0 => QuotaDefaultBytes, < 0 => null, _ => QuotaBackendBytes };

    /// <summary>
    /// The memory quota in bytes. 0 derives it from the process's memory limit, and a negative value means no quota.
    /// </summary>
    public long MemoryQuotaBytes { get; init; }

    /// <summary>The memory budget in bytes. 0 derives it from the heap limit, and a negative value lifts it.</summary>
    public long MemoryBudgetBytes { get; init; }

    /// <summary>Automatic promotion and disarming; null if both are off.</summary>
    public Core.AutoRecovery.AutoRecoveryOptions? AutoRecovery { get; init; }

    /// <summary>Automatic joining; null if it is off.</summary>
    public JoinOptions? Join { get; init; }

    /// <summary>What automatic compaction keeps.</summary>
    public required CompactionRetention AutoCompaction { get; init; }

    /// <summary>2 GiB, the quota when none is given.</summary>
    public const long QuotaDefaultBytes = 2L * 1024 * 1024 * 1024;

    /// <summary>The interval between corruption checks; zero disables them.</summary>
    public required TimeSpan CorruptCheckTime { get; init; }

    /// <summary>
    /// The interval between comparisons of the members' compaction hashes (<c>--compact-hash-check-time</c>).
    /// </summary>
    public required TimeSpan CompactHashCheckTime { get; init; }

    /// <summary>The interval between comparisons of state summaries; zero disables them.</summary>
    public required TimeSpan StateCheckInterval { get; init; }

    /// <summary>A leader hands over to a healthy member with a higher value.</summary>
    public sbyte LeaderPriority { get; init; }

    /// <summary>Whether a stalled or isolated member sends Go clients and their watches elsewhere at once.</summary>
    public bool RedirectsEarly { get; init; }

    /// <summary>Time between progress notifications of an idle watch.</summary>
    public required TimeSpan WatchProgressNotifyInterval { get; init; }

    /// <summary>Applying an entry logs a warning if it takes longer than this.</summary>
    public required TimeSpan WarningApplyDuration { get; init; }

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

    /// <summary>The type and settings of auth tokens.</summary>
    public required TokenOptions AuthToken { get; init; }

    /// <summary>The first user of a fresh cluster; null for none.</summary>
    public RootAccount? Root { get; init; }

    /// <summary>The bcrypt cost, which is the base-2 logarithm of the number of rounds.</summary>
    public required long BcryptCost { get; init; }

    /// <summary>Whether to skip fsync.</summary>
    public required bool UnsafeNoFsync { get; init; }

    /// <summary>Whether to run a pre-vote phase before elections.</summary>
    public required bool PreVote { get; init; }

    /// <summary>Whether to record a latency histogram for each RPC.</summary>
    public required bool ExtensiveMetrics { get; init; }

    /// <summary>Serve the methods as JSON under <c>/v3/</c>.</summary>
    public bool EnableGrpcGateway { get; init; } = true;

    /// <summary>Whether to serve the web console under <c>/console/</c>.</summary>
    public bool EnableConsole { get; init; } = true;

    /// <summary>Serve the v2 API under <c>/v2/</c>.</summary>
    public bool EnableV2 { get; init; }

    /// <summary>The implementation of sockets and HTTP/2, for all listeners and for connections to peers.</summary>
    public GrpcTransport Transport { get; init; } = GrpcTransport.Kestrel;

    /// <summary>Whether the configuration sets <see cref="Transport"/>.</summary>
    public bool HasExplicitTransport { get; init; }

    /// <summary>Whether to serve gRPC reflection.</summary>
    public bool EnableGrpcReflection { get; init; }

    /// <summary>The path of the file with client limits and prefix quotas; empty for none.</summary>
    public string PolicyFile { get; init; } = "";

    /// <summary>The allowed CORS origins; contains <c>*</c> to allow all.</summary>
    public required IReadOnlySet<string> Cors { get; init; }

    /// <summary>The host names accepted without TLS; contains <c>*</c> to allow all.</summary>
    public required IReadOnlySet<string> HostWhitelist { get; init; }

    /// <summary>The minimum log level.</summary>
    public required LogEventLevel LogLevel { get; init; }

    /// <summary>The log format.</summary>
    public required LogFormat LogFormat { get; init; }

    /// <summary>The log destinations: default, stderr, stdout, systemd/journal or file paths.</summary>
    public required IReadOnlyList<string> LogOutputs { get; init; }

    /// <summary>The settings of automatic backups.</summary>
    public required BackupOptions Backups { get; init; }

    /// <summary>Feature gates.</summary>
    public required FeatureGates FeatureGates { get; init; }
}
