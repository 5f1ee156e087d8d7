namespace EtcdNet.Raft;

/// <summary>The log position of a snapshot and the configuration at that position.</summary>
public sealed record SnapshotMetadata(ConfState ConfState, ulong Index, ulong Term)
{
    /// <summary>The metadata of the empty snapshot.</summary>
    public static SnapshotMetadata Empty { get; } = new(new ConfState(), 0, 0);
}

/// <summary>The state machine at <see cref="Metadata"/> (Raft paper §7). <see cref="Data"/> is opaque to Raft.</summary>
public sealed record Snapshot(SnapshotMetadata Metadata, ReadOnlyMemory<byte> Data)
{
    /// <summary>The empty snapshot, which represents the absence of a snapshot.</summary>
    public static Snapshot Empty { get; } = new(SnapshotMetadata.Empty, ReadOnlyMemory<byte>.Empty);

    /// <summary>True if the snapshot has index 0, like <see cref="Empty"/>.</summary>
    public bool IsEmpty => Metadata.Index == 0;
}
