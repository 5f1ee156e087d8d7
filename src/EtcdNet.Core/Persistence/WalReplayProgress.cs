using EtcdNet.Raft;
using EtcdNet.Storage.Progress;

namespace EtcdNet.Core.Persistence;

/// <summary>
/// Measures the replay of the WAL at startup. It converts the applied index to bytes on request, so the applier does no
/// extra work.
/// </summary>
internal static class WalReplayProgress
{
    /// <summary>The name of the phase.</summary>
    public const string Phase = "replaying the WAL";

    private const long BytesPerMark = 256 << 10;

    /// <summary>Begins the last phase of recovery, which ends when the committed entries are applied.</summary>
    /// <param name="progress">The meter.</param>
    /// <param name="entries">The entries in the WAL.</param>
    /// <param name="committed">The last index that can be applied without hearing from another member.</param>
    /// <param name="applied">Returns the applied index, on any thread.</param>
    public static void Begin(ProgressMeter progress, IReadOnlyList<Entry> entries, ulong committed, Func<ulong> applied)
    {
        var marks = new List<Mark>();
        ulong checkpoint = applied();
        long total = 0;
        long marked = 0;
        for (int i = 0; i < entries.Count && entries[i].Index <= committed; i++)
        {
            if (entries[i].Index <= checkpoint)
                continue;
            total += entries[i].Data.Length;
            if (total - marked < BytesPerMark)
                continue;
            marks.Add(new Mark(entries[i].Index, total));
            marked = total;
        }
        marks.Add(new Mark(committed, total));
        progress.BeginLast(Phase, total, () =>
        {
            ulong index = applied();
            return marks.FindLast(mark => mark.Index <= index)?.Bytes ?? 0;
        });
    }

    /// <summary>The size of the entries from the checkpoint up to an index.</summary>
    private sealed class Mark(ulong index, long bytes)
    {
        public ulong Index => index;

        public long Bytes => bytes;
    }
}
