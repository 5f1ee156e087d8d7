using System.Collections.Concurrent;
using Prometheus;

namespace EtcdNet.Core.Metrics;

/// <summary>
/// The etcd metrics that the server maintains, all exported from startup. Counters and histograms are updated where the
/// event occurs. Values that a component already tracks are instead read at scrape time (<see cref="MemberMetrics"/>),
/// which adds no cost to requests.
/// </summary>
public sealed class ServerMetrics(IMetricFactory factory)
{
    /// <summary>Limits the number of series, because clients control the client-api-version label.</summary>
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

    /// <summary>The memory quota.</summary>
    public MemoryMetrics Memory { get; } = new(factory);

    /// <summary>Leases and authentication.</summary>
    public LeaseMetrics Lease { get; } = new(factory);

    /// <summary>The time that watch streams take to send.</summary>
    internal WatchSendMetrics WatchSends { get; } = new(factory);

    /// <summary>The v2 store.</summary>
    internal V2StoreMetrics V2Store { get; } = new(factory);

    /// <summary>
    /// Counts a unary or streaming request under the label <paramref name="clientApiVersion"/>. A version counts as
    /// <c>unknown</c> if it is empty or too long, or if too many different versions have been seen.
    /// </summary>
    public void CountClientRequest(string clientApiVersion, bool stream)
    {
        // Most clients use the same version, so caching the last one avoids a dictionary lookup.
        var last = lastClient;
        if (last is null || last.Version != clientApiVersion) lastClient = last = FindClient(clientApiVersion);
        (stream ? last.Stream : last.Unary).Inc();
    }

    /// <summary>Records the result of one <c>livez</c> or <c>readyz</c> check.</summary>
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
        return isShown ? clients.GetOrAdd(version, NewCounters)
            : clients.GetOrAdd("unknown", NewCounters) with { Version = version };
    }

    private ClientCounters NewCounters(string label) =>
        new(label, Consensus.ClientRequests.WithLabels(label, "unary"),
            Consensus.ClientRequests.WithLabels(label, "stream"));

    private sealed record ClientCounters(string Version, Counter.Child Unary, Counter.Child Stream);
}
