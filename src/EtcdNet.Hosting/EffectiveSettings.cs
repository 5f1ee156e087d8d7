using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;

namespace EtcdNet.Hosting;

/// <summary>
/// The settings logged at startup, with the field names and formats of etcd's "starting an etcd server" line. Operators
/// and tests use them to see how the configuration was interpreted.
/// </summary>
internal static class EffectiveSettings
{
    /// <summary>Returns the name and value of each setting.</summary>
    public static (string Name, object? Value)[] Of(EtcdOptions options) =>
    [
        ("name", options.Name),
        ("data-dir", options.DataDir),
        ("wal-dir", options.WalDir ?? ""),
        ("force-new-cluster", options.Member.ForceNewCluster),
        ("heartbeat-interval", options.Member.HeartbeatInterval),
        ("election-timeout", options.ElectionTicks * options.Member.HeartbeatInterval),
        ("initial-election-tick-advance", options.Member.ElectionTickAdvance),
        ("snapshot-count", options.Member.SnapshotCount),
        ("snapshot-catchup-entries", options.Member.CatchUpEntries),
        ("initial-advertise-peer-urls", Texts(options.InitialAdvertisePeerUrls)),
        ("listen-peer-urls", Texts(options.ListenPeerUrls)),
        ("advertise-client-urls", Texts(options.AdvertiseClientUrls)),
        ("listen-client-urls", Texts(options.ListenClientUrls)),
        ("listen-client-http-urls", Texts(options.ListenClientHttpUrls)),
        ("listen-metrics-urls", Texts(options.ListenMetricsUrls)),
        ("cors", options.Cors.Order(StringComparer.Ordinal).ToArray()),
        ("host-whitelist", options.HostWhitelist.Order(StringComparer.Ordinal).ToArray()),
        ("initial-cluster", options.InitialCluster.ToString()),
        ("initial-cluster-state", options.IsNewCluster ? "new" : "existing"),
        ("initial-cluster-token", options.Discovery is null ? options.Member.ClusterToken : Redactor.Hidden),
        ("quota-backend-bytes", options.EffectiveQuotaBytes ?? options.Member.QuotaBytes),
        ("max-request-bytes", options.Member.Proposals.RequestBytesMax),
        ("max-concurrent-streams", options.MaxConcurrentStreams),
        ("pre-vote", options.Member.Consensus.PreVote),
        ("initial-corrupt-check", options.FeatureGates.Enabled["InitialCorruptCheck"]),
        ("corrupt-check-time-interval", options.Member.CorruptCheckInterval),
        ("compact-check-time-enabled", options.FeatureGates.Enabled["CompactHashCheck"]),
        ("compact-check-time-interval", options.CompactHashCheckTime),
        ("auto-compaction-mode", options.Member.AutoCompactionRevisions > 0 ? "revision" : "periodic"),
        ("auto-compaction-retention", options.Member.AutoCompactionRevisions > 0
            ? (object)options.Member.AutoCompactionRevisions
            : options.Member.AutoCompactionPeriod),
        ("downgrade-check-interval", options.Member.DowngradeCheckInterval),
    ];

    private static string[] Texts(IEnumerable<EtcdUrl> urls) => [.. urls.Select(static url => url.Text)];
}
