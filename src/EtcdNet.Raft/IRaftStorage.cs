namespace EtcdNet.Raft;

/// <summary>
/// Gives Raft read access to the stable part of the log. It may expose only entries whose append has been reported as
/// complete. It is called on the thread that owns the <c>RaftNode</c> and must not perform I/O.
/// </summary>
public interface IRaftStorage
{
    /// <summary>Returns the persisted state that the node starts from.</summary>
    (HardState HardState, ConfState ConfState) InitialState();

    /// <summary>Index of the first entry that can be read with <see cref="Entries"/>; older ones are in the snapshot.</summary>
    ulong FirstIndex { get; }

    /// <summary>Index of the last entry; <see cref="FirstIndex"/> − 1 when there is none.</summary>
    ulong LastIndex { get; }

    /// <summary>
    /// Returns the entries in [<paramref name="low"/>, <paramref name="high"/>), limited to <paramref name="maxBytes"/>
    /// of payload but always at least one entry.
    /// </summary>
    /// <exception cref="LogCompactedException"><paramref name="low"/> &lt; <see cref="FirstIndex"/>.</exception>
    /// <exception cref="LogUnavailableException"><paramref name="high"/> &gt; <see cref="LastIndex"/> + 1.</exception>
    IReadOnlyList<Entry> Entries(ulong low, ulong high, ulong maxBytes);

    /// <summary>Term of an entry in [<see cref="FirstIndex"/> − 1, <see cref="LastIndex"/>].</summary>
    /// <exception cref="LogCompactedException">The index is before that range.</exception>
    /// <exception cref="LogUnavailableException">The index is after that range.</exception>
    ulong Term(ulong index);

    /// <summary>Returns the newest snapshot, for a member that needs compacted entries.</summary>
    /// <exception cref="SnapshotTemporarilyUnavailableException">
    /// The snapshot is still being created; retry later.
    /// </exception>
    Snapshot Snapshot();
}

/// <summary>Thrown when the requested entry has been compacted.</summary>
public sealed class LogCompactedException() : Exception("requested index is unavailable due to compaction");

/// <summary>Thrown when the requested entry is beyond the end of the log.</summary>
public sealed class LogUnavailableException() : Exception("requested entry at index is unavailable");

/// <summary>Thrown when the requested snapshot is still being created.</summary>
public sealed class SnapshotTemporarilyUnavailableException() : Exception("snapshot is temporarily unavailable");
