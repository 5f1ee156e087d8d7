using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Core.Consensus.Apply;

/// <summary>
/// Limits the entries that a follower has stored but not applied. They stay in memory, and a leader that sends a long
/// gap from its WAL is often faster than the follower's applier. Thread-safe.
/// </summary>
internal sealed class ApplyBacklog(RaftEntryLog entries, ConsensusState state, long bytesMax)
{
    // The memory overhead of one entry, in bytes, in addition to its data.
    private const long EntryBytes = 64;

    /// <summary>
    /// Whether the entries in memory exceed the limit. Always false while no committed entry is waiting to be applied.
    /// Otherwise the follower might never accept the further entries that are needed to commit the stored ones.
    /// </summary>
    public bool IsFull()
    {
        (ulong committed, ulong applied) = (state.CommitIndex, state.AppliedIndex);
        return committed > applied && entries.Bytes + ((long)(committed - applied) * EntryBytes) > bytesMax;
    }
}
