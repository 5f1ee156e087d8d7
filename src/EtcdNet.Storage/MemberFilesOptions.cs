using EtcdNet.StateMachine;
using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.Progress;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Storage;

/// <summary>The storage settings of a member.</summary>
public sealed record MemberFilesOptions
{
    /// <summary>
    /// The number of entries before a checkpoint to keep in memory for lagging followers (etcd's
    /// --snapshot-catchup-entries).
    /// </summary>
    public ulong CatchUpEntries { get; init; } = 5000;

    /// <summary>The approximate size limit for the catch-up entries that are loaded at startup.</summary>
    public long CatchUpBytes { get; init; } = 64L << 20;

    /// <summary>
    /// The approximate size limit for the entries after the checkpoint that are loaded at startup. If committed entries
    /// are omitted, the caller must apply them from the WAL, up to and including <see cref="WalContents.FirstIndex"/>.
    /// </summary>
    public long UnappliedBytesMax { get; init; } = long.MaxValue;

    /// <summary>The value of <c>--wal-dir</c>, or null if the WAL is in the data directory.</summary>
    public string? LogDirectory { get; init; }

    /// <summary>
    /// The IDs with which a new member would be bootstrapped. If the directory holds an
    /// <see cref="IncompleteBootstrap"/> with different IDs, it is erased. If this is null, the existing member is
    /// kept.
    /// </summary>
    public WalMetadata? Founding { get; init; }

    /// <summary>
    /// Supplies peers to fetch the state from if no checkpoint is usable. If it is null, startup fails in that case.
    /// </summary>
    public SnapshotSourceList? SnapshotSources { get; init; }

    /// <summary>Receives the progress of recovering or building the files; may be null.</summary>
    public ProgressMeter? Progress { get; init; }

    /// <summary>The WAL settings.</summary>
    public WalOptions Wal { get; init; } = new();

    /// <summary>The settings of the revision store.</summary>
    public FasterOptions Faster { get; init; } = new();
}

/// <summary>
/// Enumerates the peers to try until one supplies a state that matches the WAL. A peer may be repeated after a delay,
/// during which the enumerator blocks.
/// </summary>
/// <param name="self">The local member and cluster IDs.</param>
/// <param name="damaged">The local checkpoints. Their manifests still list the peers.</param>
public delegate IEnumerable<StateFetcher> SnapshotSourceList(WalMetadata self, IReadOnlyList<Checkpoint> damaged);

/// <summary>Fetches a peer's state.</summary>
/// <param name="backend">An empty store that receives the records.</param>
/// <returns>The rest of the state, or null if the fetch failed.</returns>
public delegate StateImage? StateFetcher(FasterBackend backend);
