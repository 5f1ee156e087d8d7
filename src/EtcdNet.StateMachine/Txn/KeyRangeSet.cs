using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.StateMachine.Txn;

/// <summary>
/// An add-only set of keys, stored as sorted, disjoint ranges. Overlapping and adjacent ranges are merged. Insertion
/// and lookup take O(log n).
/// </summary>
internal sealed class KeyRangeSet
{
    private static readonly Comparer<Part> s_order = Comparer<Part>.Create(static (left, right) => left.Start.Span.SequenceCompareTo(right.Start.Span));

    private readonly SortedSet<Part> _parts = new(s_order);

    /// <summary>Number of disjoint ranges.</summary>
    public int Count => _parts.Count;

    /// <summary>The ranges in ascending order. A null end means no upper bound.</summary>
    public IEnumerable<(ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte>? End)> Ranges => _parts.Select(static part => (part.Start, part.End));

    /// <summary>Adds the key range of a request.</summary>
    public void Add(in KeyRange range)
    {
        if (range.IsSingle)
            Add(range.Start);
        else if (range.IsOpen)
            Add(range.Start, end: null);
        else
            Add(range.Start, range.End);
    }

    /// <summary>Adds one key.</summary>
    public void Add(ReadOnlyMemory<byte> key) => Add(key, (byte[])[.. key.Span, 0]);

    /// <summary>Adds the keys in [start, end). Does nothing if the end is at or before the start.</summary>
    public void Add(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte>? end)
    {
        if (end is { } limit && start.Span.SequenceCompareTo(limit.Span) >= 0)
            return;
        if (LastUpTo(start) is { } before && Reaches(before.End, start))
        {
            if (end is { } last && before.End is { } covered && last.Span.SequenceCompareTo(covered.Span) <= 0)
                return;
            (start, end) = (before.Start, Later(before.End, end));
            _parts.Remove(before);
        }
        while (FirstFrom(start) is { } next && Reaches(end, next.Start))
        {
            end = Later(end, next.End);
            _parts.Remove(next);
        }
        _parts.Add(new Part(start, end));
    }

    /// <summary>True when the key is in the set.</summary>
    public bool Contains(ReadOnlyMemory<byte> key) =>
        LastUpTo(key) is { } part && (part.End is not { } end || key.Span.SequenceCompareTo(end.Span) < 0);

    private Part? LastUpTo(ReadOnlyMemory<byte> key) =>
        _parts.Count == 0 ? null : _parts.GetViewBetween(new Part(default, null), new Part(key, null)).Max;

    private Part? FirstFrom(ReadOnlyMemory<byte> key) =>
        _parts.Max is { } last && last.Start.Span.SequenceCompareTo(key.Span) >= 0 ? _parts.GetViewBetween(new Part(key, null), last).Min : null;

    private static bool Reaches(ReadOnlyMemory<byte>? end, ReadOnlyMemory<byte> key) => end is not { } limit || limit.Span.SequenceCompareTo(key.Span) >= 0;

    private static ReadOnlyMemory<byte>? Later(ReadOnlyMemory<byte>? one, ReadOnlyMemory<byte>? other)
    {
        if (one is not { } first || other is not { } second)
            return null;
        return first.Span.SequenceCompareTo(second.Span) >= 0 ? first : second;
    }

    private sealed record Part(ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte>? End);
}
