namespace EtcdNet.StateMachine.Errors;

/// <summary>A limit that is logged and counted when it is reached.</summary>
/// <param name="Name">The value of the <c>limit</c> label and log field.</param>
/// <param name="Remedy">What an operator can do.</param>
public sealed record Limit(string Name, string Remedy)
{
    private const string MoreBudget =
        "give the member more memory and raise --etcdnet-memory-budget-bytes if it is set";
    private const string MoreDescriptors =
        "close unused connections, or raise the file descriptor limit (ulimit -n, LimitNOFILE=)";

    public static readonly Limit ClientConnections = new("client-connections", MoreDescriptors);
    public static readonly Limit PeerConnections = new("peer-connections", MoreDescriptors);
    public static readonly Limit MetricsConnections = new("metrics-connections", MoreDescriptors);
    public static readonly Limit Http2 = new(
        "http2",
        "spread the calls over more connections, or correct the client; after too_many_pings, make it ping only during "
        + "calls and no more often than --grpc-keepalive-min-time");
    public static readonly Limit MemoryWait =
        new("memory-wait", $"if requests are too slow, {MoreBudget}");
    public static readonly Limit MemoryBudget =
        new("memory-budget", $"reduce the concurrent requests and connections, or {MoreBudget}");
    public static readonly Limit PasswordQueue =
        new("password-queue", "let clients reuse their tokens, lower --bcrypt-cost, or add CPUs");
    public static readonly Limit Tokens = new(
        "tokens", "let clients reuse their tokens, lower --auth-token-ttl, or give the member more memory");
    public static readonly Limit AuthMemory =
        new("auth-memory", "delete users, roles or permissions, or give the member more memory");
    public static readonly Limit ProposalBacklog =
        new("proposal-backlog", "reduce the write rate, and check the disks and the followers");
    public static readonly Limit SpaceReclaim = new("space-reclaim", "compact more often, or add disk space or quota");
    public static readonly Limit RequestSize =
        new("request-size", "send smaller requests, or raise --max-request-bytes");
    public static readonly Limit TxnOperations =
        new("txn-operations", "send smaller transactions, or raise --max-txn-ops");
    public static readonly Limit ResponseSize =
        new("response-size", "read or delete fewer keys per request, or give the member more memory");
    public static readonly Limit UsageScans = new("usage-scans", "request fewer usage reports or searches at a time");
    public static readonly Limit V2Watchers = new("v2-watchers", "spread the waiting v2 clients over more members");
    public static readonly Limit TelemetryQueue =
        new("telemetry-queue", "check the collector, or lower --distributed-tracing-sampling-rate");

    /// <summary>The limits that exist without a policy file.</summary>
    public static IReadOnlyList<Limit> BuiltIn { get; } =
    [
        ClientConnections, PeerConnections, MetricsConnections, Http2, MemoryWait, MemoryBudget, PasswordQueue,
        ProposalBacklog, SpaceReclaim, RequestSize, TxnOperations, ResponseSize, UsageScans, V2Watchers, TelemetryQueue,
        Tokens, AuthMemory,
    ];

    /// <summary>Returns a limit of the policy file, for the client entry or prefix that has reached it.</summary>
    public static Limit OfPolicy(string name, string entry) =>
        new($"policy-{name}", $"raise the limit of \"{entry}\" in the policy file, or reduce the usage");
}
