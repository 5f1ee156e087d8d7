using EtcdNet.Raft;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Server.Consensus;

/// <summary>
/// Keeps in memory what a follower that is a little behind may need, and no more: by number as etcd does, and by bytes,
/// since entries of 1 MiB are as good as any. One that is further behind gets a snapshot. A member without others keeps next
/// to nothing: the next member to be added is new and gets a snapshot anyway. Applier's thread.
/// </summary>
internal sealed class EntryTrimmer(
    EntryLog entries, ConsensusState state, ulong catchUpEntries, ulong slack, long catchUpBytes = long.MaxValue)
{
    // The garbage collector runs less often when more survives it: under load, keeping this much saves up to a sixth of a put.
    private const long AloneBytesMax = 1L << 20;

    // For one client that saves nothing, and costs 5 MiB.
    private const long AloneBytesMaxWhenCalm = 64 << 10;

    /// <summary>The limit in bytes with these members.</summary>
    public static long BytesMax(ConfState configuration, long catchUpBytes, bool isCalm = false) =>
        configuration is { Voters.Count: 1, VotersOutgoing.Count: 0, Learners.Count: 0 }
            ? Math.Min(isCalm ? AloneBytesMaxWhenCalm : AloneBytesMax, catchUpBytes)
            : catchUpBytes;

    /// <summary>Drops what is older, when that is worth it.</summary>
    /// <param name="isCalm">Entries come one at a time (<see cref="Applier.IsCalm"/>).</param>
    public void Trim(bool isCalm = false)
    {
        ulong entriesMax = catchUpEntries + slack;
        long bytesMax = BytesMax(state.AppliedConfiguration, catchUpBytes, isCalm);
        // Raft looks through entries that it does not know to be applied, for configuration changes for instance.
        ulong applied = Math.Min(state.AppliedIndex, state.ReportedIndex);
        if (applied > entries.FirstIndex + entriesMax || entries.Bytes > bytesMax)
            entries.Trim(applied, catchUpEntries + (entries.LastIndex - applied), bytesMax / 2);
    }
}
