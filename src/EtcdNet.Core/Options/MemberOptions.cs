using EtcdNet.Core.Auth;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Loop;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Core.Watch;
using EtcdNet.Memory;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.Progress;
using EtcdNet.Storage.WriteAhead;
using Serilog;

namespace EtcdNet.Core.Options;

/// <summary>The validated and parsed settings of one member.</summary>
public sealed record MemberOptions
{
    /// <summary>Human-readable name (<c>--name</c>).</summary>
    public required string Name { get; init; }

    /// <summary>The data directory (<c>--data-dir</c>).</summary>
    public required string DataDirectory { get; init; }

    /// <summary>A separate directory for the WAL (<c>--wal-dir</c>); null to keep it in the data directory.</summary>
    public string? LogDirectory { get; init; }

    /// <summary>This member's peer URLs (<c>--initial-advertise-peer-urls</c>); its id is computed from them.</summary>
    public required IReadOnlyList<string> PeerUrls { get; init; }

    /// <summary>The URLs advertised to clients (<c>--advertise-client-urls</c>).</summary>
    public required IReadOnlyList<string> ClientUrls { get; init; }

    /// <summary>
    /// The peer URLs of each initial member, including this one (<c>--initial-cluster</c>). Empty for a single-member
    /// cluster.
    /// </summary>
    public IReadOnlyList<IReadOnlyList<string>> InitialCluster { get; init; } = [];

    /// <summary>
    /// This member's identity in an existing cluster (<c>--initial-cluster-state existing</c>). It starts empty and
    /// gets its data from the leader. Null to bootstrap a new cluster. Ignored if the directory has data.
    /// </summary>
    public WalMetadata? Joins { get; init; }

    /// <summary>
    /// Whether the data directory is new, or holds only an incomplete bootstrap that no peer knows about. Such a
    /// bootstrap may be replaced if its settings differ.
    /// </summary>
    public bool IsFirstStart { get; init; }

    /// <summary>Whether a new history needs all initial members, instead of a quorum.</summary>
    public bool BootstrapNeedsAllMembers { get; init; }

    /// <summary>
    /// Whether to remove all other members without a quorum and continue with the local data
    /// (<c>--force-new-cluster</c>).
    /// </summary>
    public bool ForceNewCluster { get; init; }

    /// <summary>
    /// Whether to reject membership changes that could cause quorum loss (<c>--strict-reconfig-check</c>).
    /// </summary>
    public bool StrictReconfigurationCheck { get; init; } = true;

    /// <summary>Whether the v2 API is served (<c>--enable-v2</c>). Importing v2 data from etcd requires it.</summary>
    public bool EnableV2 { get; init; }

    /// <summary>The maximum number of learners (<c>--max-learners</c>).</summary>
    public int MaxLearners { get; init; } = MembershipStore.DefaultMaxLearners;

    /// <summary>
    /// Whether to compare data with the peers at startup, and fail if it differs (feature gate InitialCorruptCheck).
    /// </summary>
    public bool InitialCorruptCheck { get; init; }

    /// <summary>
    /// The interval of the leader's full corruption check; zero disables it (<c>--corrupt-check-time</c>).
    /// </summary>
    public TimeSpan CorruptCheckInterval { get; init; }

    /// <summary>
    /// The interval of the compaction hash check; zero disables it (feature gate CompactHashCheck,
    /// <c>--compact-hash-check-time</c>).
    /// </summary>
    public TimeSpan CompactHashCheckInterval { get; init; }

    /// <summary>
    /// How often this member compares summaries of its state with the voters; zero disables it
    /// (<c>--etcdnet-state-check-interval</c>).
    /// </summary>
    public TimeSpan StateCheckInterval { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How often the leader checks whether a downgrade is complete (<c>--downgrade-check-time</c>). With zero, a
    /// downgrade never completes automatically.
    /// </summary>
    public TimeSpan DowngradeCheckInterval { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>An input to the member and cluster IDs (<c>--initial-cluster-token</c>).</summary>
    public string ClusterToken { get; init; } = "etcd-cluster";

    /// <summary>Length of a Raft tick (<c>--heartbeat-interval</c>).</summary>
    public TimeSpan HeartbeatInterval { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// Silence after which a follower campaigns (<c>--election-timeout</c>); at least five heartbeats.
    /// </summary>
    public TimeSpan ElectionTimeout { get; init; } = TimeSpan.FromMilliseconds(1000);

    /// <summary>
    /// The minimum lease TTL in seconds: 1.5 election timeouts, rounded up. Must be the same on every member.
    /// </summary>
    public long LeaseTtlMin => (long)Math.Ceiling(1.5 * ElectionTimeout.TotalSeconds);

    /// <summary>
    /// Whether to speed up the first election after startup (<c>--initial-election-tick-advance</c>).
    /// </summary>
    public bool ElectionTickAdvance { get; init; } = true;

    /// <summary>The settings that the consensus components receive unchanged.</summary>
    public ConsensusOptions Consensus { get; init; } = new();

    /// <summary>
    /// The dead space in megabytes at which the store is defragmented at startup; 0 disables this
    /// (<c>--bootstrap-defrag-threshold-megabytes</c>).
    /// </summary>
    public long DefragmentAtStartMegabytes { get; init; }

    /// <summary>
    /// The store's size limit in bytes (<c>--quota-backend-bytes</c>). 0 means 2 GiB, and a negative value means no
    /// limit.
    /// </summary>
    public long QuotaBytes { get; init; }

    /// <summary>
    /// Memory that the stored state may need (<c>--etcdnet-memory-quota-bytes</c>). 0 derives the quota from
    /// <see cref="HeapLimit"/>, and a negative value means no limit.
    /// </summary>
    public long MemoryQuotaBytes { get; init; }

    /// <summary>The memory budget in bytes. 0 derives it from the heap limit, and a negative value lifts it.</summary>
    public long MemoryBudgetBytes { get; init; }

    /// <summary>Returns the current limit of the managed heap. Writes call it, so it must be fast.</summary>
    public Func<long> HeapLimit { get; init; } = static () => MemorySizing.InitialHeapLimit;

    /// <summary>Returns a lower heap size for the budget and the buffers, but not for quotas; may be null.</summary>
    public Func<long>? SoftHeapLimit { get; init; }

    /// <summary>The transport's factor for the sessions' part of the budget; at least 1.</summary>
    public double SessionScale { get; init; } = 1;

    /// <summary>Returns the resident memory of the process without mapped files, or null if it is unknown.</summary>
    public Func<long?> ProcessMemory { get; init; } = static () => null;

    /// <summary>Called when a limit drops the proposals of another member. It must not block.</summary>
    public Action? ProposalDropped { get; init; }

    /// <summary>Called when simple tokens are dropped for lack of memory. It must not block.</summary>
    public Action? TokensDropped { get; init; }

    /// <summary>Receives each line of the audit log, and must not block; null for no audit log.</summary>
    public Action<byte[]>? AuditOutput { get; init; }

    /// <summary>The key prefixes that the audit log omits (<c>--etcdnet-audit-exclude</c>).</summary>
    public IReadOnlyList<string> AuditExclusions { get; init; } = [];

    /// <summary>
    /// Whether the leader periodically replicates remaining lease TTLs, so that a new leader does not reset them
    /// (feature gate LeaseCheckpoint). They are part of the state and survive restarts, regardless of
    /// LeaseCheckpointPersist. Null enables them only while no member runs etcd, where they are off by default.
    /// </summary>
    public bool? LeaseCheckpoints { get; init; }

    /// <summary>
    /// Fetches the state from a peer if the local store is corrupted. If null, startup fails in that case.
    /// </summary>
    public IStateSource? States { get; init; }

    /// <summary>Receives the progress of an import and of recovery; may be null.</summary>
    public ProgressMeter? Progress { get; init; }

    /// <summary>Cancelled when a shutdown is requested, which ends the replay of a long WAL.</summary>
    public CancellationToken Stopping { get; init; }

    /// <summary>Shows <see cref="Progress"/> to a user during an import; may be null.</summary>
    public IImportObserver? ImportObserver { get; init; }

    /// <summary>
    /// The period of history that auto-compaction retains; 0 disables it (<c>--auto-compaction-mode periodic</c>).
    /// </summary>
    public TimeSpan AutoCompactionPeriod { get; init; }

    /// <summary>
    /// The number of revisions that auto-compaction retains; 0 disables it (<c>--auto-compaction-mode revision</c>).
    /// </summary>
    public long AutoCompactionRevisions { get; init; }

    /// <summary>
    /// The number of records per compaction step (<c>--compaction-batch-limit</c>). Writes are applied between steps.
    /// </summary>
    public int CompactionBatch { get; init; } = 1000;

    /// <summary>
    /// Whether the health service reports NOT_SERVING during defragmentation (feature gate StopGRPCServiceOnDefrag).
    /// </summary>
    public bool StopServingOnDefragmentation { get; init; }

    /// <summary>
    /// The maximum number of compares in a transaction, and of operations in each branch (<c>--max-txn-ops</c>).
    /// </summary>
    public int TxnOpsMax { get; init; } = 128;

    /// <summary>
    /// The memory limit for the keys and values of a response that must be fully buffered: a transaction, a delete with
    /// previous values, or a range sorted by value. The default is 1/8 of the available memory, so that several fit at
    /// once, but at least 32 MiB (about twenty of the largest values) and at most 1 GiB.
    /// </summary>
    public long ResponseBytesMax
    {
        // The default is computed on use, because the process sets its heap limit after it has read the flags.
        get => field != 0 ? field : Math.Clamp(
            MemoryShares.Heap.Response.Of(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes),
            32L << 20, MvccStore.DefaultResponseBytesMax);
        init;
    }

    /// <summary>
    /// The auth token settings (<c>--auth-token</c>, <c>--auth-token-ttl</c>). Must be the same on every member.
    /// </summary>
    public TokenOptions AuthToken { get; init; } = new();

    /// <summary>
    /// The root user to create in a new cluster, which then enables authentication before serving clients. May be null.
    /// </summary>
    public RootAccount? Root { get; init; }

    /// <summary>
    /// The bcrypt cost, from 4 to 31: the base-2 logarithm of the number of rounds (<c>--bcrypt-cost</c>).
    /// </summary>
    public int BcryptCost { get; init; } = 10;

    /// <summary>Limits on proposals, including <c>--max-request-bytes</c>.</summary>
    public ProposerLimits Proposals { get; init; } = new();

    /// <summary>
    /// The idle time after which a watcher that opted in gets a progress notification
    /// (<c>--watch-progress-notify-interval</c>).
    /// </summary>
    public TimeSpan WatchProgressInterval { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>The duration above which an apply is logged as slow (<c>--warning-apply-duration</c>).</summary>
    public TimeSpan SlowApply { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// Whether to skip WAL syncs (<c>--unsafe-no-fsync</c>). A machine crash can then lose acknowledged writes.
    /// </summary>
    public bool UnsafeNoSync { get; init; }

    /// <summary>The size of a WAL segment in bytes.</summary>
    public int LogSegmentBytes { get; init; } = WalOptions.SegmentBytesDefault;

    /// <summary>Whether released WAL segments may be reused.</summary>
    public bool RecyclesLog { get; init; } = true;

    /// <summary>The WAL growth in bytes that triggers a checkpoint.</summary>
    public long CheckpointAfterBytes { get; init; } = 64L << 20;

    /// <summary>
    /// The longest interval between checks for housekeeping work, such as checkpoints and collection. Work that has
    /// started continues without waiting for this interval.
    /// </summary>
    public TimeSpan HousekeepingInterval { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The least amount of dead space in the store that is collected automatically.</summary>
    public long CollectDeadBytesMin { get; init; } = 4L << 20;

    /// <summary>Page, memory and file sizes of the store.</summary>
    public FasterOptions Store { get; init; } = new();

    /// <summary>
    /// How many applied entries may accumulate in memory, in addition to <see cref="CatchUpEntries"/>, before the older
    /// ones are dropped (<c>--snapshot-count</c>).
    /// </summary>
    public ulong SnapshotCount { get; init; } = 10_000;

    /// <summary>
    /// The number of applied entries kept in memory for lagging followers (<c>--snapshot-catchup-entries</c>).
    /// </summary>
    public ulong CatchUpEntries { get; init; } = 5000;

    /// <summary>
    /// The maximum size of the entries kept in memory for lagging followers, regardless of their number.
    /// </summary>
    public long CatchUpBytes { get; init; } = 64L << 20;

    /// <summary>The limits on entries that are not applied yet; null to derive them from the heap limit.</summary>
    public EntryLimits? Entries { get; init; }

    /// <summary>How long a leader retains its WAL for a follower that acknowledges nothing after a snapshot.</summary>
    public TimeSpan CatchUpStallLimit { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>Ticks of silence after which a follower campaigns.</summary>
    internal int ElectionTicks => (int)Math.Round(ElectionTimeout / HeartbeatInterval);

    /// <summary>Creates the settings of the consensus components.</summary>
    internal CoreSettings ForCore(ulong memberId, TimeProvider time, ILogger log) => new()
    {
        TickInterval = HeartbeatInterval,
        ElectionTicks = ElectionTicks,
        Options = Consensus,
        ProgressUnitMin = TimeSpan.FromSeconds(1),
        // The first request ID must differ between members and restarts. A Guid serves as the random source: all but
        // six bits of a new Guid come from the system's random generator, which does not need OpenSSL.
        FirstRequestId = BitConverter.ToUInt64(Guid.NewGuid().ToByteArray(), sizeof(ulong)) >> 1,
        Random = new Random(unchecked((int)(memberId ^ (ulong)time.GetTimestamp()))),
        RaftLogger = new RaftLogAdapter(log),
        Proposals = Proposals,
        ProposalDropped = ProposalDropped,
        Entries = Entries ?? EntryLimits.None,
        SlowApply = SlowApply,
        ReplicaWalBytes = 4L * LogSegmentBytes,
        // This limit counts all entries in memory, including up to CatchUpBytes of applied entries that are kept for
        // lagging followers.
        ApplyBacklogBytesMax = 2 * CatchUpBytes,
        CatchUpStallLimit = CatchUpStallLimit,
    };

    /// <summary>Creates the watch settings.</summary>
    internal WatchOptions ForWatches() => new()
    {
        ProgressInterval = WatchProgressInterval,
        FragmentBytes = Proposals.RequestBytesMax + (512 << 10),
    };
}
