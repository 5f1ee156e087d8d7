using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Server.Consensus.Apply;

/// <summary>
/// Limits the entries that a follower has stored but not applied. They stay in memory, and a leader that sends a long
/// gap from its WAL is often faster than the follower's applier. Thread-safe.
/// </summary>
internal sealed class ApplyBacklog(RaftEntryLog entries, ConsensusState state, long bytesMax)
{
    // The memory of an entry in addition to its data.
    private const long EntryBytes = 64;

    /// <summary>
    /// Whether the limit is exceeded. The backlog is never full while nothing can be applied, because the entries that
    /// commit the stored ones might never be accepted otherwise.
    /// </summary>
    public bool IsFull()
    {
        (ulong committed, ulong applied) = (state.CommitIndex, state.AppliedIndex);
        return committed > applied && entries.Bytes + ((long)(committed - applied) * EntryBytes) > bytesMax;
    }
}
