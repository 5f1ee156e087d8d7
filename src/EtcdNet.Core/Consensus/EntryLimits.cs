using EtcdNet.Raft;

namespace EtcdNet.Core.Consensus;

/// <summary>
/// The byte limits of the queues that log entries pass through. The queues share their entries, so the limits do not
/// add up. A sender waits well before a receiver with the same limits would drop its messages.
/// </summary>
/// <param name="Bytes">The limit of a leader's unapplied entries, from which the others are derived.</param>
public sealed record EntryLimits(long Bytes)
{
    /// <summary>The payload at which appends and forwarded proposals are split into messages.</summary>
    internal const int MessageBytes = 1 << 20;

    /// <summary>Limits that are never reached, for a heap that is large enough for etcd's own limits.</summary>
    public static EntryLimits None { get; } = new(1L << 60) { SmallEntryBytes = int.MaxValue };

    /// <summary>The size up to which a proposal never waits for larger ones.</summary>
    public int SmallEntryBytes { get; init; } = 1 << 10;

    /// <summary>The unapplied bytes at which large proposals wait. The rest is room for small ones.</summary>
    public long WaitAtBytes => Bytes / 3;

    /// <summary>The unacknowledged bytes at which a leader stops sending to a follower.</summary>
    public long InflightBytes => Bytes / 4;

    /// <summary>The bytes at which a queue of peer messages drops further entries.</summary>
    public long QueueBytes => Bytes / 2;

    /// <summary>The number of unapplied writes without a waiting client at which new writes are rejected.</summary>
    public long AbandonedMax => Math.Max(1024, Bytes >> 10);

    /// <summary>Returns whether a message carries only small proposals.</summary>
    internal bool IsSmallProposal(Message message)
    {
        bool isSmall = message.Type == MessageType.Prop;
        for (int i = 0; isSmall && i < message.Entries.Count; i++)
            isSmall = message.Entries[i].Data.Length <= SmallEntryBytes;
        return isSmall;
    }

    /// <summary>Returns the data size of a message's entries.</summary>
    public static long PayloadOf(Message message)
    {
        long bytes = 0;
        IReadOnlyList<Entry> entries = message.Entries;
        for (int i = 0; i < entries.Count; i++)
            bytes += entries[i].Data.Length;
        return bytes;
    }
}
