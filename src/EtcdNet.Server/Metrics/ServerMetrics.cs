using System.Collections.Concurrent;
using Prometheus;

namespace EtcdNet.Server.Metrics;

/// <summary>
/// etcd's metrics that the server itself counts, with zeros from the start. Counters and histograms are called where the
/// thing happens; what somebody knows anyway is best read before each scrape (<see cref="MemberMetrics"/>), which costs nothing between.
/// </summary>
public sealed class ServerMetrics(IMetricFactory factory)
{
    /// <summary>Most values of client-api-version that get a series; clients choose that text.</summary>
    private const int ClientVersionsMax = 64;

    private const int ClientVersionLengthMax = 32;

    private readonly ConcurrentDictionary<string, ClientCounters> clients = new(StringComparer.Ordinal);
    private volatile ClientCounters? lastClient;

    /// <summary>Raft, apply and requests.</summary>
    public ConsensusMetrics Consensus { get; } = new(factory);

    /// <summary>Health checks and the network.</summary>
    public HealthMetrics Health { get; } = new(factory);

    /// <summary>Write-ahead log, store, snapshots.</summary>
    public DiskMetrics Disk { get; } = new(factory);

    /// <summary>Keys, revisions, watches, compaction.</summary>
    public MvccMetrics Mvcc { get; } = new(factory);

    /// <summary>Backups that the member makes of its own accord.</summary>
    public BackupMetrics Backups { get; } = new(factory);

    /// <summary>The memory quota.</summary>
    public MemoryMetrics Memory { get; } = new(factory);

    /// <summary>Leases and authentication.</summary>
    public LeaseMetrics Lease { get; } = new(factory);

    /// <summary>
    /// Counts one request (<c>unary</c> or <c>stream</c>) of a client that calls itself
    /// <paramref name="clientApiVersion"/>. Texts beyond the limit count as <c>unknown</c>.
    /// </summary>
    public void CountClientRequest(string clientApiVersion, bool stream)
    {
        // Nearly all clients of a cluster have one version, so the last one seen spares the dictionary.
        var last = lastClient;
        if (last is null || last.Version != clientApiVersion) lastClient = last = FindClient(clientApiVersion);
        (stream ? last.Stream : last.Unary).Inc();
    }

    /// <summary>Notes the result of one health check of <c>livez</c> or <c>readyz</c>.</summary>
    public void ObserveHealthCheck(string type, string name, bool success)
    {
        Health.HealthCheck.WithLabels(name, type).Set(success ? 1 : 0);
        Health.HealthChecks.WithLabels(name, success ? "success" : "error", type).Inc();
    }

    private ClientCounters FindClient(string version)
    {
        if (clients.TryGetValue(version, out ClientCounters? known))
            return known;
        bool isShown = version.Length is > 0 and <= ClientVersionLengthMax && clients.Count < ClientVersionsMax;
        return isShown ? clients.GetOrAdd(version, NewCounters) : clients.GetOrAdd("unknown", NewCounters) with { Version = version };
    }

    private ClientCounters NewCounters(string label) =>
        new(label, Consensus.ClientRequests.WithLabels(label, "unary"), Consensus.ClientRequests.WithLabels(label, "stream"));

    private sealed record ClientCounters(string Version, Counter.Child Unary, Counter.Child Stream);
}
