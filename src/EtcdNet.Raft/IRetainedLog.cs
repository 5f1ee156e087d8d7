namespace EtcdNet.Raft;

/// <summary>
/// Committed entries that <see cref="IRaftStorage"/> has compacted, but that the leader still retains for a member
/// which is catching up. Called on the thread that owns the <c>RaftNode</c>, so it must not do IO.
/// </summary>
public interface IRetainedLog
{
    /// <summary>Starts to retain the entries after <paramref name="match"/> for a member, if they exist.</summary>
    void Retain(ulong member, ulong match)
    {
    }

    /// <summary>Returns true if the entries from <paramref name="next"/> on are retained for the member.</summary>
    bool Covers(ulong member, ulong next);

    /// <summary>
    /// Returns the entries for one append message, starting at <paramref name="next"/>, for which <c>Covers</c> must be
    /// true. If they are not in memory yet, it returns null, and the node's owner calls
    /// <c>RaftNode.ReportRetainedEntries</c> once they are loaded.
    /// </summary>
    RetainedEntries? Find(ulong member, ulong next);
}

/// <summary>The content of one append message.</summary>
/// <param name="PreviousTerm">The term of the entry before the first one.</param>
/// <param name="Entries">At least one entry.</param>
public sealed record RetainedEntries(ulong PreviousTerm, EntrySlice Entries);
