using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.StateMachine.Inspection;

/// <summary>The keys that have a prefix and that a caller may read, as sorted, disjoint intervals.</summary>
public sealed class KeySelection
{
    private KeySelection(ReadOnlyMemory<byte> prefix) => Prefix = prefix;

    /// <summary>The common prefix of the selected keys.</summary>
    public ReadOnlyMemory<byte> Prefix { get; }

    /// <summary>The intervals as the key and range end of a request.</summary>
    public IEnumerable<(byte[] Key, byte[] End)> Ranges =>
        Intervals.Select(static interval => (interval.Start, interval.End ?? [0]));

    internal List<Interval> Intervals { get; } = [];

    /// <summary>Intersects a prefix with the ranges that a caller may read.</summary>
    /// <exception cref="Errors.EtcdException">UserEmpty, AuthOldRevision, PermissionDenied.</exception>
    public static KeySelection Of(ReadOnlyMemory<byte> prefix, AuthView auth, Caller caller)
    {
        var selection = new KeySelection(prefix);
        // Exclude the empty key, which "snapshot restore --bump-revision" writes and which no client can read.
        byte[] first = prefix.IsEmpty ? [0] : prefix.ToArray();
        var whole = new Interval(first, EndOf(prefix.Span));
        foreach ((byte[] begin, byte[]? end) in auth.ReadableBy(caller))
        {
            if (whole.Intersect(begin, end) is { } part)
                selection.Intervals.Add(part);
        }
        return selection;
    }

    /// <summary>Returns the first key after all keys with a prefix, or null if there is no such key.</summary>
    public static byte[]? EndOf(ReadOnlySpan<byte> prefix)
    {
        int last = prefix.LastIndexOfAnyExcept(byte.MaxValue);
        if (last < 0)
            return null;
        byte[] end = prefix[..(last + 1)].ToArray();
        end[last]++;
        return end;
    }

    /// <summary>Returns true if both selections consist of the same intervals.</summary>
    public bool IsSameAs(KeySelection other)
    {
        if (Intervals.Count != other.Intervals.Count)
            return false;
        for (int i = 0; i < Intervals.Count; i++)
        {
            Interval own = Intervals[i], theirs = other.Intervals[i];
            if (!own.Start.AsSpan().SequenceEqual(theirs.Start) || !own.End.AsSpan().SequenceEqual(theirs.End))
                return false;
        }
        return true;
    }

    /// <summary>A non-empty, half-open interval of keys. A null end means that there is no upper bound.</summary>
    internal sealed class Interval(byte[] start, byte[]? end)
    {
        public byte[] Start { get; } = start;

        public byte[]? End { get; } = end;

        public KeyRange Range => KeyRange.Of(Start, End ?? [0]);

        /// <summary>Returns true if a key is less than the end of the interval.</summary>
        public bool EndsAfter(ReadOnlySpan<byte> key) => End is null || key.SequenceCompareTo(End) < 0;

        /// <summary>Returns the intersection with another interval, or null if it is empty.</summary>
        public Interval? Intersect(byte[] otherStart, byte[]? otherEnd)
        {
            var common = new Interval(
                otherStart.AsSpan().SequenceCompareTo(Start) > 0 ? otherStart : Start,
                otherEnd is not null && EndsAfter(otherEnd) ? otherEnd : End);
            return common.EndsAfter(common.Start) ? common : null;
        }
    }
}
