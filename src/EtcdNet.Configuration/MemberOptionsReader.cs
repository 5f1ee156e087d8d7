using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Auth;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Options;

namespace EtcdNet.Configuration;

/// <summary>Converts the values of the flags that the member's core acts on to <see cref="MemberOptions"/>.</summary>
internal static class MemberOptionsReader
{
    private const int CompactionBatchDefault = 1000;
    private const long CatchUpEntriesDefault = 5000;

    /// <summary>Reads <paramref name="values"/>, which <see cref="FlagAdjuster"/> has fitted to their types.</summary>
    /// <exception cref="ConfigurationException">A value is invalid.</exception>
    public static MemberOptions Read(
        FlagValues values, IReadOnlyList<EtcdUrl> peerUrls, DiscoveryOptions? discovery, out FeatureGates gates)
    {
        var retention = CompactionRetention.Parse(
            values.Text("auto-compaction-mode"), values.Text("auto-compaction-retention"));
        TokenOptions token = AuthToken(values);
        gates = Gates(values);
        TimeSpan electionTimeout = Milliseconds(values, "election-timeout");
        return new MemberOptions
        {
            Name = values.Text("name"),
            DataDirectory = OptionsReader.DataDirectory(values),
            LogDirectory = values.Text("wal-dir") is { Length: > 0 } walDir ? walDir : null,
            PeerUrls = Texts(peerUrls),
            ClientUrls = Texts(values.Urls("advertise-client-urls")),
            ClusterToken = discovery?.Token ?? values.Text("initial-cluster-token"),
            ForceNewCluster = values.Bool("force-new-cluster"),
            StrictReconfigurationCheck = values.Bool("strict-reconfig-check"),
            MaxLearners = Int32(values, "max-learners"),
            HeartbeatInterval = Milliseconds(values, "heartbeat-interval"),
            ElectionTimeout = electionTimeout,
            ElectionTickAdvance = values.Bool("initial-election-tick-advance"),
            Consensus = new()
            {
                Role = Role(values),
                PreVote = values.Bool("pre-vote"),
                LeaderPriority = (sbyte)values.Integer("etcdnet-leader-priority"),
                RedirectsEarly = values.Bool("etcdnet-early-redirect"),
            },
            Proposals = new()
            {
                RequestBytesMax = Int32(values, "max-request-bytes"),
                PriorityRequests = gates.Enabled["PriorityRequest"],
                RequestTimeout = TimeSpan.FromSeconds(5) + (2 * electionTimeout),
            },
            AuditExclusions = values.List("etcdnet-audit-exclude"),
            TxnOpsMax = Int32(values, "max-txn-ops"),
            SnapshotCount = (ulong)values.Integer("snapshot-count"),
            CatchUpEntries = (ulong)(
                values.Integer("snapshot-catchup-entries") is not 0 and var kept ? kept : CatchUpEntriesDefault),
            QuotaBytes = values.Integer("quota-backend-bytes"),
            MemoryQuotaBytes = values.Integer("etcdnet-memory-quota-bytes"),
            MemoryBudgetBytes = values.Integer("etcdnet-memory-budget-bytes"),
            AutoCompactionPeriod = retention.Period,
            AutoCompactionRevisions = retention.Revisions,
            CompactionBatch =
                Int32(values, "compaction-batch-limit") is not 0 and var batch ? batch : CompactionBatchDefault,
            DefragmentAtStartMegabytes = values.Integer("bootstrap-defrag-threshold-megabytes"),
            StopServingOnDefragmentation = gates.Enabled["StopGRPCServiceOnDefrag"],
            InitialCorruptCheck = gates.Enabled["InitialCorruptCheck"],
            CorruptCheckInterval = values.Duration("corrupt-check-time"),
            CompactHashCheckInterval =
                gates.Enabled["CompactHashCheck"] ? values.Duration("compact-hash-check-time") : TimeSpan.Zero,
            StateCheckInterval = values.Duration("etcdnet-state-check-interval"),
            DowngradeCheckInterval = values.Duration("downgrade-check-time"),
            LeaseCheckpoints = gates.LeaseCheckpoints,
            WatchProgressInterval = values.Duration("watch-progress-notify-interval"),
            SlowApply = values.Duration("warning-apply-duration"),
            AuthToken = token,
            EnableV2 = values.Bool("enable-v2"),
            UnsafeNoSync = values.Bool("unsafe-no-fsync"),
        };
    }

    /// <summary>Converts URLs to the form that <see cref="MemberOptions"/> holds.</summary>
    public static IReadOnlyList<string> Texts(IEnumerable<EtcdUrl> urls) => [.. urls.Select(static url => url.Text)];

    // A misspelled role is an error, because the member would otherwise be promoted or lead.
    private static MemberRole Role(FlagValues values) => values.Text("etcdnet-role").Trim().ToLowerInvariant() switch
    {
        "" or "member" => MemberRole.Member,
        "replica" => MemberRole.Replica,
        "arbiter" => MemberRole.Arbiter,
        _ => throw new ConfigurationException(
            $"invalid value \"{values.Text("etcdnet-role")}\" for --etcdnet-role: use member, replica or arbiter"),
    };

    private static FeatureGates Gates(FlagValues values) => FeatureGates.Parse(
        values.Text("feature-gates"),
        FeatureGates.OldFlags.Where(old => values.IsGiven(old.Flag))
            .ToDictionary(old => old.Flag, old => values.Bool(old.Flag)));

    private static TokenOptions AuthToken(FlagValues values)
    {
        try
        {
            return TokenOptions.Parse(
                values.Text("auth-token"), values.Integer("auth-token-ttl"),
                static text => GoValue.TryParseDuration(text, out TimeSpan duration) ? duration : null);
        }
        catch (FormatException error)
        {
            throw new ConfigurationException($"--auth-token: {error.Message}");
        }
    }

    private static int Int32(FlagValues values, string name) => checked((int)values.Integer(name));

    private static TimeSpan Milliseconds(FlagValues values, string name) =>
        TimeSpan.FromMilliseconds(Math.Min(values.Integer(name), int.MaxValue));
}
