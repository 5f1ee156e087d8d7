using EtcdNet.Core.Consensus.Apply;
using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Core.Options;
using EtcdNet.Raft;
using EtcdNet.Storage;

namespace EtcdNet.Core.Persistence;

/// <summary>
/// Applies the committed entries that startup did not load, a few at a time and before Raft starts. A slow checkpoint
/// does not delay writes, so the WAL after the newest checkpoint can be much larger than the member's memory.
/// </summary>
internal static class LongWalReplay
{
    private const ulong BatchBytes = 1 << 20;
    private const int UnitsPerCompactionStep = 10_000;

    /// <summary>Advances a recovered state until it reaches the loaded entries. Returns the bytes applied.</summary>
    public static long Run(MemberFiles files, StateMachine.StateMachine machine, MemberOptions options)
    {
        ulong last = files.Contents.FirstIndex;
        if (last <= machine.ConsistentIndex + 1)
            return 0;
        if (last > files.Contents.HardState.Commit)
            throw new DataDirectoryException($"entry {last} in {files.Directory.Wal} is no longer marked as committed");
        options.Progress?.Begin(WalReplayProgress.Phase);
        long bytes = 0;
        LargeStackThread.Run(() =>
        {
            while (machine.ConsistentIndex < last)
            {
                options.Stopping.ThrowIfCancellationRequested();
                bytes += Apply(machine, files.Wal.Reader.Read(machine.ConsistentIndex + 1, last + 1, BatchBytes));
                options.Progress?.Report(bytes);
            }
        });
        return bytes;
    }

    private static long Apply(StateMachine.StateMachine machine, IReadOnlyList<Entry> entries)
    {
        machine.BeginBatch();
        foreach (Entry entry in entries)
            DirectApply.To(machine, entry);
        machine.EndBatch();
        // The running member did not keep compacted history in memory either.
        while (machine.Compactor.HasWork)
            machine.Compactor.Step(UnitsPerCompactionStep);
        return entries.Sum(static entry => (long)entry.Data.Length);
    }
}
