using EtcdNet.AspNetCore.Configuration;
using EtcdNet.AspNetCore.Configuration.Options;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Options;
using EtcdNet.Storage.WriteAhead;
using Serilog;

namespace EtcdNet.AspNetCore;

/// <summary>Builds the member's options from the server's configuration.</summary>
internal static class MemberOptionsFactory
{
    /// <param name="options">The options.</param>
    /// <param name="cluster">The initial members.</param>
    /// <param name="joins">The member and cluster IDs when joining; null for a restart or a new cluster.</param>
    /// <param name="log">The log of the process.</param>
    public static MemberOptions From(
        EtcdOptions options, InitialCluster cluster, WalMetadata? joins, ILogger log) => new()
        {
            Joins = joins,
            InitialCluster = [.. cluster.Members.Values.Select(static urls => (IReadOnlyList<string>)[.. urls.Select(static url => url.Text)])],
            ForceNewCluster = options.ForceNewCluster,
            StrictReconfigurationCheck = options.StrictReconfigCheck,
            InitialCorruptCheck = options.FeatureGates.Enabled["InitialCorruptCheck"],
            CorruptCheckInterval = options.CorruptCheckTime,
            CompactHashCheckInterval = options.FeatureGates.Enabled["CompactHashCheck"] ? options.CompactHashCheckTime : TimeSpan.Zero,
            StateCheckInterval = options.StateCheckInterval,
            LeaderPriority = options.LeaderPriority,
            RedirectsEarly = options.RedirectsEarly,
            MaxLearners = checked((int)options.MaxLearners),
            Name = options.Name,
            DataDirectory = options.DataDir,
            LogDirectory = options.WalDir,
            PeerUrls = [.. options.InitialAdvertisePeerUrls.Select(url => url.Text)],
            ClientUrls = [.. options.AdvertiseClientUrls.Select(url => url.Text)],
            ClusterToken = options.InitialClusterToken,
            HeartbeatInterval = options.HeartbeatInterval,
            ElectionTimeout = options.ElectionTimeout,
            ElectionTickAdvance = options.InitialElectionTickAdvance,
            PreVote = options.PreVote,
            EnableV2 = options.EnableV2,
            DefragmentAtStartMegabytes = options.BootstrapDefragThresholdMegabytes,
            QuotaBytes = options.QuotaBackendBytes,
            MemoryQuotaBytes = options.MemoryQuotaBytes,
            MemoryBudgetBytes = options.MemoryBudgetBytes,
            SessionScale = options.Transport.SessionScale,
            LeaseCheckpoints = options.FeatureGates.Enabled["LeaseCheckpoint"],
            AutoCompactionPeriod = options.AutoCompaction.Period,
            AutoCompactionRevisions = options.AutoCompaction.Revisions,
            CompactionBatch = checked((int)options.CompactionBatchLimit),
            StopServingOnDefragmentation = options.FeatureGates.Enabled["StopGRPCServiceOnDefrag"],
            TxnOpsMax = checked((int)options.MaxTxnOps),
            Proposals = new ProposerLimits
            {
                RequestBytesMax = checked((int)options.MaxRequestBytes),
                PriorityRequests = options.FeatureGates.Enabled["PriorityRequest"],
                RequestTimeout = TimeSpan.FromSeconds(5) + (2 * options.ElectionTimeout),
            },
            AuthToken = options.AuthToken,
            Root = options.Root,
            BcryptCost = checked((int)options.BcryptCost),
            SnapshotCount = options.SnapshotCount,
            CatchUpEntries = options.SnapshotCatchUpEntries,
            DowngradeCheckInterval = options.DowngradeCheckTime,
            WatchProgressInterval = options.WatchProgressNotifyInterval,
            SlowApply = options.WarningApplyDuration,
            UnsafeNoSync = options.UnsafeNoFsync,
        };
}
