namespace EtcdNet.Core.Leases;

/// <summary>Intervals and limits for lease expiry. The defaults match etcd's.</summary>
public sealed class LeaseExpirerOptions
{
    /// <summary>
    /// Returns the timestamps against which leases expire, if they differ from the clock's. They may run slower, but
    /// never faster.
    /// </summary>
    public Func<long>? Timestamps { get; init; }

    /// <summary>The time between scans for expired leases. Default 500 ms.</summary>
    public TimeSpan ScanInterval { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>The maximum number of revocations proposed per second. Default 1000.</summary>
    public int RevokesPerSecondMax { get; init; } = 1000;

    /// <summary>The delay before a failed revocation is retried. Default 3 s.</summary>
    public TimeSpan RevokeRetryInterval { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>
    /// Whether to replicate remaining TTLs, so that a new leader does not reset them (feature gate LeaseCheckpoint).
    /// </summary>
    public bool Checkpoints { get; init; }

    /// <summary>Time between two checkpoints of a lease. Default 5 minutes.</summary>
    public TimeSpan CheckpointInterval { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>The maximum number of leases in one checkpoint request. Default 1000.</summary>
    public int CheckpointBatchMax { get; init; } = 1000;
}
