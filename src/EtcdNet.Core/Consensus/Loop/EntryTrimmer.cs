using EtcdNet.Core.Consensus.Apply;
using EtcdNet.Raft;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Core.Consensus.Loop;

/// <summary>
/// Limits the entries kept in memory for slightly lagging followers. It limits their count, as etcd does, and their
/// size, because an entry can be 1 MiB. A follower that lags further gets a snapshot. A single-member cluster keeps
/// almost nothing, because a new member needs a snapshot anyway. Runs on the applier's thread.
/// </summary>
internal sealed class EntryTrimmer(
    RaftEntryLog entries, ConsensusState state, ulong catchUpEntries, ulong slack, long catchUpBytes = long.MaxValue)
{
    // The byte limit for a single-member cluster. No follower needs these entries, but the GC runs less often when more
    // objects survive, so under load, keeping this much saves up to a sixth of a put's cost.
    private const long AloneBytesMax = 1L << 20;

    // The byte limit for a single-member cluster whose entries arrive one at a time. With a single client, the larger
    // limit saves no time and costs 5 MiB of memory.
    private const long AloneBytesMaxWhenCalm = 64 << 10;

    /// <summary>Returns the most bytes of entries to keep in memory under the given Raft configuration.</summary>
    public static long BytesMax(ConfState configuration, long catchUpBytes, bool isCalm = false) =>
        configuration is { Voters.Count: 1, VotersOutgoing.Count: 0, Learners.Count: 0 }
            ? Math.Min(isCalm ? AloneBytesMaxWhenCalm : AloneBytesMax, catchUpBytes)
            : catchUpBytes;

    /// <summary>Drops old entries if a limit is exceeded.</summary>
    /// <param name="isCalm">Whether entries arrive one at a time (<see cref="Applier.IsLightlyLoaded"/>).</param>
    public void Trim(bool isCalm = false)
    {
        ulong entriesMax = catchUpEntries + slack;
        long bytesMax = BytesMax(state.AppliedConfiguration, catchUpBytes, isCalm);
        // Raft still reads entries that were not reported as applied, for example to find configuration changes.
        ulong applied = Math.Min(state.AppliedIndex, state.ReportedIndex);
        if (applied > entries.FirstIndex + entriesMax || entries.Bytes > bytesMax)
            entries.Trim(applied, catchUpEntries + (entries.LastIndex - applied), bytesMax / 2);
    }
}
