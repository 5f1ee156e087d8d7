using EtcdNet.Server.Auth;
using EtcdNet.Server.Backups;
using EtcdNet.Server.Consensus;
using EtcdNet.Server.Snapshots;
using EtcdNet.Server.Watching;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.WriteAhead;
using Serilog;

namespace EtcdNet.Server;

/// <summary>Settings of one member, checked and in their final types.</summary>
public sealed record MemberOptions
{
    /// <summary>Human-readable name (<c>--name</c>).</summary>
    public required string Name { get; init; }

    /// <summary>Where everything is kept (<c>--data-dir</c>).</summary>
    public required string DataDirectory { get; init; }

    /// <summary>Where the write-ahead log is kept apart from the rest (<c>--wal-dir</c>); null: with the rest.</summary>
    public string? LogDirectory { get; init; }

    /// <summary>This member's peer URLs (<c>--initial-advertise-peer-urls</c>); its id is computed from them.</summary>
    public required IReadOnlyList<string> PeerUrls { get; init; }

    /// <summary>Client URLs told to clients (<c>--advertise-client-urls</c>).</summary>
    public required IReadOnlyList<string> ClientUrls { get; init; }

    /// <summary>
    /// Peer URLs of each member of a new cluster, this one among them (<c>--initial-cluster</c>); none: a cluster of one.
    /// </summary>
    public IReadOnlyList<IReadOnlyList<string>> InitialCluster { get; init; } = [];

    /// <summary>
    /// Who this member is in a cluster that runs already (<c>--initial-cluster-state existing</c>): it begins with nothing
    /// and gets everything from the leader. Null to found a new cluster. Ignored when the directory has data.
    /// </summary>
    public WalMetadata? Joins { get; init; }

    /// <summary>
    /// The directory holds no member that any other one has heard of: what an earlier start may have founded there under other settings
    /// gives way to this cluster.
    /// </summary>
    public bool IsFirstStart { get; init; }

    /// <summary>Make a cluster of this one member out of its data (<c>--force-new-cluster</c>): the others are removed without being asked.</summary>
    public bool ForceNewCluster { get; init; }

    /// <summary>Refuse changes of the members after which there might be no quorum (<c>--strict-reconfig-check</c>).</summary>
    public bool StrictReconfigurationCheck { get; init; } = true;

    /// <summary>Most learners in the cluster (<c>--max-learners</c>). The same on every member.</summary>
    public int MaxLearners { get; init; } = MemberStore.DefaultMaxLearners;

    /// <summary>Compare the data with the other members' before taking part, and do not when it differs (gate InitialCorruptCheck).</summary>
    public bool InitialCorruptCheck { get; init; }

    /// <summary>Time between the leader's comparisons of all members' data; zero: none (<c>--corrupt-check-time</c>).</summary>
    public TimeSpan CorruptCheckInterval { get; init; }

    /// <summary>Time between comparisons of what members kept of compactions; zero: none (gate CompactHashCheck, <c>--compact-hash-check-time</c>).</summary>
    public TimeSpan CompactHashCheckInterval { get; init; }

    /// <summary>Time between the leader's looks whether a downgrade is done; zero: it is not done by itself (<c>--downgrade-check-time</c>).</summary>
    public TimeSpan DowngradeCheckInterval { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Part of the ids of members and cluster (<c>--initial-cluster-token</c>).</summary>
    public string ClusterToken { get; init; } = "etcd-cluster";

    /// <summary>Length of a Raft tick (<c>--heartbeat-interval</c>).</summary>
    public TimeSpan HeartbeatInterval { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>Silence after which a follower campaigns (<c>--election-timeout</c>); at least five heartbeats.</summary>
    public TimeSpan ElectionTimeout { get; init; } = TimeSpan.FromMilliseconds(1000);

    /// <summary>Smallest lease TTL, seconds: one and a half election timeouts, rounded up. The same on every member.</summary>
    public long LeaseTtlMin => (long)Math.Ceiling(1.5 * ElectionTimeout.TotalSeconds);

    /// <summary>Shorten the first election after a start (<c>--initial-election-tick-advance</c>).</summary>
    public bool ElectionTickAdvance { get; init; } = true;

    /// <summary><c>--pre-vote</c>.</summary>
    public bool PreVote { get; init; } = true;

    /// <summary>Megabytes of dead space from which on the store is defragmented at the start; 0: never (<c>--bootstrap-defrag-threshold-megabytes</c>).</summary>
    public long DefragmentAtStartMegabytes { get; init; }

    /// <summary>Bytes the store may take (<c>--quota-backend-bytes</c>): 0 is 2 GiB, negative is no limit.</summary>
    public long QuotaBytes { get; init; }

    /// <summary>
    /// Memory that keys, revisions and leases may need (<c>--etcdnet-memory-quota-bytes</c>). 0 derives the quota from
    /// <see cref="HeapLimitBytes"/>, and a negative value means no limit.
    /// </summary>
    public long MemoryQuotaBytes { get; init; }

    /// <summary>Limit of the managed heap: 75 % of a container's limit, or the machine's memory.</summary>
    public long HeapLimitBytes { get; init; } = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    /// <summary>
    /// The leader tells the others now and then how long leases still live, so that the next leader does not start over (gate
    /// LeaseCheckpoint). The remainders are part of the state and survive restarts, whatever LeaseCheckpointPersist says.
    /// </summary>
    public bool LeaseCheckpoints { get; init; }

    /// <summary>Asks the other members for the state when this one's store is damaged; null: the start is refused then.</summary>
    public IStateSource? States { get; init; }

    /// <summary>Backups that the member makes of its own accord (<c>--backup-interval</c>); null: none.</summary>
    public BackupPlan? Backups { get; init; }

    /// <summary>Span of time whose history automatic compaction keeps; 0 for none (<c>--auto-compaction-mode periodic</c>).</summary>
    public TimeSpan AutoCompactionPeriod { get; init; }

    /// <summary>Revisions that automatic compaction keeps; 0 for none (<c>--auto-compaction-mode revision</c>).</summary>
    public long AutoCompactionRevisions { get; init; }

    /// <summary>Records that one step of a compaction looks at; between two steps waiting writes are applied (<c>--compaction-batch-limit</c>).</summary>
    public int CompactionBatch { get; init; } = 1000;

    /// <summary>Health says NOT_SERVING while the store is defragmented (gate StopGRPCServiceOnDefrag).</summary>
    public bool StopServingOnDefragmentation { get; init; }

    /// <summary>Most compares, and most operations of a branch (<c>--max-txn-ops</c>).</summary>
    public int TxnOpsMax { get; init; } = 128;

    /// <summary>
    /// Most memory for the keys and values of one answer that has to be in memory as a whole: that of a transaction, the previous pairs of a
    /// deletion, a range sorted by value. An eighth of what the process may use, so that some of them fit beside each other and are sent, but
    /// room for some twenty of the largest values, and no more than 1 GiB.
    /// </summary>
    public long AnswerBytesMax { get; init; } = Math.Clamp(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 8, 32L << 20, MvccStore.DefaultAnswerBytesMax);

    /// <summary>Kind of the tokens that stand for users (<c>--auth-token</c>, <c>--auth-token-ttl</c>). The same on every member.</summary>
    public TokenOptions AuthToken { get; init; } = new();

    /// <summary>The first user of a fresh cluster, which then has authentication on before it serves anybody; null for none.</summary>
    public RootAccount? Root { get; init; }

    /// <summary>Cost of hashing passwords, 4 to 31: two to the power of it rounds (<c>--bcrypt-cost</c>).</summary>
    public int BcryptCost { get; init; } = 10;

    /// <summary>Limits of proposals (<c>--max-request-bytes</c> among them).</summary>
    public ProposerLimits Proposals { get; init; } = new();

    /// <summary>Idle time after which a watcher that asked for it is told the revision (<c>--watch-progress-notify-interval</c>).</summary>
    public TimeSpan WatchProgressInterval { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>An apply that takes longer is logged (<c>--warning-apply-duration</c>).</summary>
    public TimeSpan SlowApply { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>Do not sync the log (<c>--unsafe-no-fsync</c>): acknowledged writes are lost with a crash of the machine.</summary>
    public bool UnsafeNoSync { get; init; }

    /// <summary>Size of a file of the write-ahead log, bytes.</summary>
    public int LogSegmentBytes { get; init; } = WalOptions.SegmentBytesDefault;

    /// <summary>Bytes of write-ahead log after which a checkpoint is made.</summary>
    public long CheckpointAfterBytes { get; init; } = 64L << 20;

    /// <summary>Longest time between two looks at what there is to tidy up; whatever is under way does not wait for it.</summary>
    public TimeSpan HousekeepingInterval { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The least amount of dead space in the store that is collected automatically.</summary>
    public long CollectDeadBytesMin { get; init; } = 4L << 20;

    /// <summary>Page, memory and file sizes of the store.</summary>
    public FasterOptions Store { get; init; } = new();

    /// <summary>Applied entries, beyond <see cref="CatchUpEntries"/>, after which the older ones are dropped from memory (<c>--snapshot-count</c>).</summary>
    public ulong SnapshotCount { get; init; } = 10_000;

    /// <summary>Applied entries that stay in memory for a follower that is a little behind (<c>--snapshot-catchup-entries</c>).</summary>
    public ulong CatchUpEntries { get; init; } = 5000;

    /// <summary>Bytes of entries that stay in memory for such a follower at most, however few entries that makes.</summary>
    public long CatchUpBytes { get; init; } = 64L << 20;

    /// <summary>How long a leader retains its WAL for a follower that acknowledges nothing after a snapshot.</summary>
    public TimeSpan CatchUpStallLimit { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>Ticks of silence after which a follower campaigns.</summary>
    internal int ElectionTicks => (int)Math.Round(ElectionTimeout / HeartbeatInterval);

    /// <summary>The settings of the consensus part.</summary>
    internal CoreSettings ForCore(ulong memberId, TimeProvider time, ILogger log) => new()
    {
        TickInterval = HeartbeatInterval,
        ElectionTicks = ElectionTicks,
        PreVote = PreVote,
        // Never that of another member or another start. All but six bits of a new Guid are random, from the system's own generator, which needs no OpenSSL.
        FirstRequestId = BitConverter.ToUInt64(Guid.NewGuid().ToByteArray(), sizeof(ulong)) >> 1,
        Random = new Random(unchecked((int)(memberId ^ (ulong)time.GetTimestamp()))),
        RaftLogger = new RaftLogAdapter(log),
        Proposals = Proposals,
        SlowApply = SlowApply,
        // Half of this may be applied entries that are kept for other followers.
        ApplyBacklogBytesMax = 2 * CatchUpBytes,
        CatchUpStallLimit = CatchUpStallLimit,
    };

    /// <summary>The settings of watches.</summary>
    internal WatchOptions ForWatches() => new()
    {
        ProgressInterval = WatchProgressInterval,
        FragmentBytes = Proposals.RequestBytesMax + (512 << 10),
    };
}
