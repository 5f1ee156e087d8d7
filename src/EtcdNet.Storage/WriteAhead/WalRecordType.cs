namespace EtcdNet.Storage.WriteAhead;

/// <summary>The type of a WAL frame. The values are stored on disk and must never be reused.</summary>
public enum WalRecordType
{
    /// <summary><see cref="WalMetadata"/>. First frame of every segment.</summary>
    Metadata = 1,

    /// <summary>A Raft entry.</summary>
    Entry = 2,

    /// <summary>Term, vote and commit index.</summary>
    HardState = 3,

    /// <summary>Restarts the log after a snapshot (<see cref="WalSnapshotMark"/>).</summary>
    Snapshot = 4,

    /// <summary>Last frame of a segment that has a successor. Without that successor the log is incomplete.</summary>
    Seal = 5,

    /// <summary>Marks a clean shutdown.</summary>
    Close = 6,
}
