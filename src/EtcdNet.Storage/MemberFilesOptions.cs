using EtcdNet.StateMachine;
using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Storage;

/// <summary>Settings of everything a member stores.</summary>
public sealed record MemberFilesOptions
{
    /// <summary>Entries kept in memory behind a checkpoint for followers that lag (etcd's --snapshot-catchup-entries: 5000).</summary>
    public ulong CatchUpEntries { get; init; } = 5000;

    /// <summary>About how many bytes of those entries are loaded at startup.</summary>
    public long CatchUpBytes { get; init; } = 64L << 20;

    /// <summary>Directory of the log when it is not in the data directory (<c>--wal-dir</c>); null: it is.</summary>
    public string? LogDirectory { get; init; }

    /// <summary>Who takes the place of an <see cref="UnusedFounding"/> of somebody else; null: whoever was founded stays.</summary>
    public WalMetadata? Founding { get; init; }

    /// <summary>Who is asked for the state when none of the checkpoints can be used; null: the start is refused then.</summary>
    public StateGivers? Givers { get; init; }

    /// <summary>The write-ahead log.</summary>
    public WalOptions Wal { get; init; } = new();

    /// <summary>The revision store.</summary>
    public FasterOptions Faster { get; init; } = new();
}

/// <summary>
/// The others, to be asked one after the other until one gives a state that the log can go on from. The same one may come again, after a pause; asking for
/// the next one blocks as long.
/// </summary>
/// <param name="self">Who asks.</param>
/// <param name="damaged">The member's own checkpoints, which still tell who the others were.</param>
public delegate IEnumerable<StateFetcher> StateGivers(WalMetadata self, IReadOnlyList<Checkpoint> damaged);

/// <summary>Puts the records of another member's state into an empty store.</summary>
/// <param name="backend">The store.</param>
/// <returns>What else is in the state; null when it cannot be had.</returns>
public delegate StateImage? StateFetcher(FasterBackend backend);
