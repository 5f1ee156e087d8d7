using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Raft;

namespace EtcdNet.Core.Consensus.Snapshots;

/// <summary>Captures snapshots of the replicated state for peers, and receives snapshots from them.</summary>
internal interface IStateStore
{
    /// <summary>
    /// Pins the current state so that it can be read while the member keeps running. Call on the applier's thread
    /// between batches. Returns null if no state is available yet, in which case the caller retries.
    /// </summary>
    /// <param name="configuration">The applied configuration.</param>
    IOutgoingSnapshot? Capture(ConfState configuration);

    /// <summary>Reads a snapshot into a separate store and verifies it. Do not call on the applier's thread.</summary>
    /// <param name="announced">The snapshot from the Raft message.</param>
    /// <param name="stream">The state, in EtcdNet's or etcd's format.</param>
    /// <exception cref="InvalidDataException">
    /// The received records do not match the snapshot's own header, or the state does not match
    /// <paramref name="announced"/>.
    /// </exception>
    IReceivedState Receive(Snapshot announced, Stream stream);
}

/// <summary>A pinned snapshot of this member's state. Dispose it promptly, because it blocks compaction.</summary>
public interface IOutgoingSnapshot : IDisposable
{
    /// <summary>The snapshot's log position and configuration.</summary>
    SnapshotMetadata Metadata { get; }

    /// <summary>Cancelled when the transfer must end early, because the sender needs the pinned space.</summary>
    CancellationToken Revoked => CancellationToken.None;

    /// <summary>
    /// Writes the state in the format that <see cref="IPeerReceiver.ReceiveSnapshot"/> reads. Blocks on the
    /// stream. Any single thread may call it.
    /// </summary>
    void WriteTo(Stream stream);

    /// <summary>
    /// Converts the snapshot to etcd's format, which may take seconds. The result is valid until this snapshot is
    /// disposed. Any single thread may call it.
    /// </summary>
    /// <exception cref="OperationCanceledException">The conversion was cancelled.</exception>
    EtcdSnapshot ToEtcd(CancellationToken cancellation);
}

/// <summary>
/// A received and verified snapshot. Call either <see cref="MakeDurable"/> and then <see cref="Install"/>, or
/// <see cref="Abandon"/>.
/// </summary>
internal interface IReceivedState
{
    /// <summary>The last entry that the snapshot includes.</summary>
    EntryId Id { get; }

    /// <summary>The Raft configuration at that entry.</summary>
    ConfState Configuration { get; }

    /// <summary>
    /// Writes the snapshot as a checkpoint, which takes effect once the WAL refers to it. Blocks the WAL writer's
    /// thread.
    /// </summary>
    void MakeDurable();

    /// <summary>
    /// Replaces the state machine's state with the snapshot. Call on the applier's thread between batches.
    /// </summary>
    void Install();

    /// <summary>Discards a snapshot that Raft did not accept.</summary>
    void Abandon();
}
