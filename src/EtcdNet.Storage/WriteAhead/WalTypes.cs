using EtcdNet.Raft;

namespace EtcdNet.Storage.WriteAhead;

/// <summary>Identifies the member and cluster that own a WAL.</summary>
public readonly record struct WalMetadata(ulong MemberId, ulong ClusterId);

/// <summary>
/// The position of a snapshot in the WAL. A checkpoint covers all entries up to it, and the next entry is
/// <paramref name="Index"/> + 1.
/// </summary>
public readonly record struct WalSnapshotMark(ulong Index, ulong Term);

/// <summary>The settings of the WAL.</summary>
public sealed record WalOptions
{
    /// <summary>Smallest possible <see cref="SegmentBytes"/>.</summary>
    public const int SegmentBytesMin = 4096;

    /// <summary>Default of <see cref="SegmentBytes"/>: 64 MiB.</summary>
    public const int SegmentBytesDefault = 64 << 20;

    /// <summary>The maximum entry size with default segments, less a margin. An entry never spans segments.</summary>
    public const int EntryBytesMaxDefault = SegmentBytesDefault - 1024;

    /// <summary>Size of one segment file. At least <see cref="SegmentBytesMin"/>.</summary>
    public int SegmentBytes { get; init; } = SegmentBytesDefault;

    /// <summary>
    /// Whether background threads preallocate the next segment when the current one is half full, and delete obsolete
    /// segments. Deterministic runs disable it.
    /// </summary>
    public bool PrepareAhead { get; init; } = true;

    /// <summary>
    /// Whether to skip syncing entries (--unsafe-no-fsync). A power loss then loses acknowledged writes, so use it only
    /// for benchmarks.
    /// </summary>
    public bool UnsafeNoSync { get; init; }

    /// <summary>Whether released segments are reused on file systems that overwrite in place.</summary>
    public bool Recycles { get; init; } = true;

    /// <summary>Returns a checksum seed for a segment. Tests replace it.</summary>
    internal Func<uint> NewSeed { get; init; } = static () => (uint)Random.Shared.NextInt64(1L << 32);

    /// <summary>An optional observer of writes and syncs.</summary>
    public IWalObserver? Observer { get; init; }
}

/// <summary>
/// Receives WAL timings for metrics. It is called on the WAL writer thread, and must be fast and must not throw.
/// </summary>
public interface IWalObserver
{
    /// <summary>Called after a group commit has been synced.</summary>
    /// <param name="syncTicks">
    /// The duration of the fdatasync, in <see cref="System.Diagnostics.Stopwatch"/> ticks.
    /// </param>
    /// <param name="bytes">The number of bytes written since the previous sync.</param>
    void OnSync(long syncTicks, long bytes);

    /// <summary>Called after a write system call.</summary>
    /// <param name="writeTicks">The duration of the write, in <see cref="System.Diagnostics.Stopwatch"/> ticks.</param>
    void OnWrite(long writeTicks)
    {
    }
}

/// <summary>The data that was read from a WAL.</summary>
public sealed class WalContents
{
    /// <summary>The member and cluster that own the WAL.</summary>
    public required WalMetadata Metadata { get; init; }

    /// <summary>Last stored hard state.</summary>
    public required HardState HardState { get; init; }

    /// <summary>
    /// Consecutive entries that start at <see cref="FirstIndex"/>. Entries below the requested index are omitted, and
    /// so are committed entries that exceed the reader's memory limit.
    /// </summary>
    public required IReadOnlyList<Entry> Entries { get; init; }

    /// <summary>The index of the first of <see cref="Entries"/>, or the next index if the list is empty.</summary>
    public required ulong FirstIndex { get; init; }

    /// <summary>The index of the first entry in the files, including omitted ones, or else the next index.</summary>
    public ulong FirstStoredIndex => TermStarts.Count > 0 ? TermStarts[0].Index : LastIndex + 1;

    /// <summary>The first stored entry of each term, in order.</summary>
    public IReadOnlyList<EntryId> TermStarts { get; init; } = [];

    /// <summary>Index of the last entry in the log.</summary>
    public ulong LastIndex => FirstIndex + (ulong)Entries.Count - 1;

    /// <summary>
    /// The sequence number of the segment that held the entry before <see cref="FirstStoredIndex"/>, if that segment is
    /// not in the directory. This is normal after a checkpoint, and indicates a lost file if every checkpoint ends
    /// before that entry.
    /// </summary>
    public ulong? AbsentSegment { get; init; }

    /// <summary>The path of the last segment.</summary>
    public required string EndFile { get; init; }

    /// <summary>The byte offset at which the log ends in the last segment.</summary>
    public required long EndOffset { get; init; }

    /// <summary>The size of the incomplete final write that was discarded. It is 0 after a clean shutdown.</summary>
    public required long TornBytes { get; init; }

    /// <summary>Returns the term of a stored entry.</summary>
    public ulong TermOf(ulong index) => TermStarts.Last(start => start.Index <= index).Term;
}
