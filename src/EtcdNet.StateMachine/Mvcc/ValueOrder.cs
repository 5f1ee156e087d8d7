using System.Buffers.Binary;
using EtcdNet.Protocol.Mvccpb;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>Orders pairs by value. Equal values stay in ascending key order in both directions.</summary>
internal sealed class ValueOrder(bool isDescending) : IComparer<KeyValue>
{
    private const int RankedPairsMin = 8;

    // Values can be made so that each round separates only one of them.
    private const int RoundsMax = 6;

    /// <inheritdoc/>
    public int Compare(KeyValue? x, KeyValue? y) =>
        Compare(x!.Value.Span, y!) is not 0 and var order ? order : x.Key.Span.SequenceCompareTo(y!.Key.Span);

    /// <summary>Compares only the values.</summary>
    public int Compare(ReadOnlySpan<byte> value, KeyValue other) =>
        (isDescending ? -1 : 1) * value.SequenceCompareTo(other.Value.Span);

    /// <summary>Sorts pairs in place.</summary>
    public void Sort(Span<KeyValue> pairs) => Sort(pairs, new ulong[pairs.Length], RoundsMax);

    // A comparison of two pairs misses the CPU cache several times. So each round sorts them by the eight bytes that
    // follow their common prefix, and leaves the ties to the next round.
    private void Sort(Span<KeyValue> pairs, Span<ulong> ranks, int rounds)
    {
        if (pairs.Length < RankedPairsMin || rounds == 0)
        {
            pairs.Sort(this);
            return;
        }
        ReadOnlySpan<byte> common = pairs[0].Value.Span;
        for (int i = 1; i < pairs.Length && !common.IsEmpty; i++)
            common = common[..common.CommonPrefixLength(pairs[i].Value.Span)];
        for (int i = 0; i < pairs.Length; i++)
            ranks[i] = RankOf(pairs[i].Value.Span[common.Length..]);
        if (!ranks.ContainsAnyExcept(ranks[0]))
        {
            pairs.Sort(this);
            return;
        }
        ranks.Sort(pairs);
        for (int start = 0, end = 1; start < pairs.Length; start = end++)
        {
            while (end < pairs.Length && ranks[end] == ranks[start])
                end++;
            if (end - start > 1)
                Sort(pairs[start..end], ranks[start..end], rounds - 1);
        }
    }

    private ulong RankOf(ReadOnlySpan<byte> rest)
    {
        if (!BinaryPrimitives.TryReadUInt64BigEndian(rest, out ulong rank))
        {
            for (int i = 0; i < rest.Length; i++)
                rank |= (ulong)rest[i] << (56 - (8 * i));
        }
        return isDescending ? ~rank : rank;
    }
}
