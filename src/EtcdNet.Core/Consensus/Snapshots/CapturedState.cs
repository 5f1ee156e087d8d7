using EtcdNet.Raft;
using EtcdNet.StateMachine;

namespace EtcdNet.Core.Consensus.Snapshots;

/// <summary>An outgoing snapshot: the pinned records, and an in-memory copy (the image) of all other state.</summary>
internal sealed class CapturedState(SnapshotMetadata metadata, StateImage image, IRecordSource records, PinnedState pinned, Action unpin) : IOutgoingSnapshot
{
    private int _disposed;

    /// <inheritdoc/>
    public SnapshotMetadata Metadata { get; } = metadata;

    /// <inheritdoc/>
    public void WriteTo(Stream stream) => StateStream.Write(stream, image, records);

    /// <inheritdoc/>
    public EtcdSnapshot ToEtcd(CancellationToken cancellation) => new(pinned, cancellation);

    /// <inheritdoc/>
    public void Dispose()
    {
        if (Interlocked.Exchange(ref _disposed, 1) != 0)
            return;
        pinned.Dispose();
        unpin();
    }
}
