using System.Buffers.Binary;

namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>
/// Sorts key histories by key, several times faster than a comparison sort. Each pass skips the keys' common prefix,
/// sorts by the next eight bytes as an integer, and recurses into each run of keys in which those bytes are equal. If
/// several passes fail to halve a run, as when keys are prefixes of each other, it falls back to a comparison sort.
/// Each key is therefore examined O(log n) times by these passes.
/// </summary>
internal static class KeySort
{
    private const int CompareBelow = 16;

    /// <summary>
    /// How many eight-byte sorting passes may fail to halve a group of keys before a comparison sort takes over.
    /// </summary>
    private const int PassesMax = 8;

    /// <summary>Sorts the histories in the byte order of their keys.</summary>
    public static void Sort(Span<KeyHistory> keys) => Sort(keys, depth: 0, passes: 0);

    /// <summary>Sorts a run of keys that share their first <c>depth</c> bytes.</summary>
    private static void Sort(Span<KeyHistory> run, int depth, int passes)
    {
        if (run.Length < CompareBelow || passes == PassesMax)
        {
            run.Sort(new ByRest(depth));
            return;
        }
        depth = CommonLength(run, depth);
        ulong[] words = new ulong[run.Length];
        for (int i = 0; i < run.Length; i++)
            words[i] = WordAt(run[i].Key, depth);
        words.AsSpan().Sort(run);
        for (int from = 0; from < run.Length;)
        {
            int to = from + 1;
            while (to < run.Length && words[to] == words[from])
                to++;
            if (to - from > 1)
                SortEqual(run[from..to], depth, to - from <= run.Length / 2 ? 0 : passes + 1);
            from = to;
        }
    }

    /// <summary>
    /// Sorts keys whose next eight bytes are equal. Trailing zero bytes cannot be distinguished from padding, so the
    /// run is sorted by comparison if any key ends within these bytes.
    /// </summary>
    private static void SortEqual(Span<KeyHistory> run, int depth, int passes)
    {
        foreach (KeyHistory item in run)
        {
            if (item.Key.Length < depth + 8)
            {
                run.Sort(new ByRest(depth));
                return;
            }
        }
        Sort(run, depth + 8, passes);
    }

    private static int CommonLength(Span<KeyHistory> run, int depth)
    {
        ReadOnlySpan<byte> first = run[0].Key;
        int common = first.Length;
        foreach (KeyHistory item in run)
            common = Math.Min(common, depth + first[depth..common].CommonPrefixLength(item.Key.AsSpan(depth)));
        return common;
    }

    private static ulong WordAt(ReadOnlySpan<byte> key, int depth)
    {
        key = key[depth..];
        if (key.Length >= 8)
            return BinaryPrimitives.ReadUInt64BigEndian(key);
        Span<byte> padded = stackalloc byte[8];
        padded.Clear();
        key.CopyTo(padded);
        return BinaryPrimitives.ReadUInt64BigEndian(padded);
    }

    /// <summary>Compares keys that share their first <c>depth</c> bytes.</summary>
    private readonly struct ByRest(int depth) : IComparer<KeyHistory>
    {
        public int Compare(KeyHistory? left, KeyHistory? right) => left!.Key.AsSpan(depth).SequenceCompareTo(right!.Key.AsSpan(depth));
    }
}
