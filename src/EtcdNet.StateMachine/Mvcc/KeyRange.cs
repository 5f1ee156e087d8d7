using EtcdNet.StateMachine.Slabs;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// The keys that a request addresses. An empty end means a single key, and one zero byte means no upper bound. Any
/// other end gives a half-open interval, which is empty unless the end is greater than the start.
/// </summary>
public readonly struct KeyRange
{
    private KeyRange(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end, bool isSingle, bool isOpen)
    {
        Start = start;
        End = end;
        IsSingle = isSingle;
        IsOpen = isOpen;
    }

    /// <summary>The range of all keys.</summary>
    public static KeyRange All { get; } = new(default, default, isSingle: false, isOpen: true);

    /// <summary>The first key of the range.</summary>
    public ReadOnlyMemory<byte> Start { get; }

    /// <summary>The exclusive end of the range. It is unused for open and single-key ranges.</summary>
    public ReadOnlyMemory<byte> End { get; }

    /// <summary>True if the range contains only <see cref="Start"/>.</summary>
    public bool IsSingle { get; }

    /// <summary>True if the range has no upper bound.</summary>
    public bool IsOpen { get; }

    /// <summary>Returns true if the key is in the range.</summary>
    public bool Contains(ReadOnlySpan<byte> key) =>
        IsSingle
            ? Start.Span.SequenceEqual(key)
            : Start.Span.SequenceCompareTo(key) <= 0 && (IsOpen || key.SequenceCompareTo(End.Span) < 0);

    /// <summary>Returns the remainder of a multi-key range after one of its keys.</summary>
    internal KeyRange After(ReadOnlySpan<byte> key) => new((byte[])[.. key, 0], End, IsSingle, IsOpen);

    /// <summary>Returns the remainder of the range from one of its keys on.</summary>
    internal KeyRange From(ReadOnlyMemory<byte> key) => new(key, End, IsSingle, IsOpen);

    /// <summary>Returns the keys from another start until before the start of this range.</summary>
    internal KeyRange GapFrom(ReadOnlyMemory<byte> start) => new(start, Start, isSingle: false, isOpen: false);

    /// <summary>Returns the slots that overlap a multi-key range, given which ends the page may hold.</summary>
    internal (int First, int End) SlotsIn(in Page page, bool hasStart, bool hasEnd) => (
        !hasStart ? 0 : page.IsLeaf ? page.LowerBound(Start.Span, out _) : page.ChildOf(Start.Span),
        hasEnd ? page.LowerBound(End.Span, out _) : page.Count);

    /// <summary>Creates a range from the key and range_end fields of a request.</summary>
    public static KeyRange Of(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> rangeEnd)
    {
        if (rangeEnd.IsEmpty)
            return new KeyRange(key, default, isSingle: true, isOpen: false);
        bool open = rangeEnd.Length == 1 && rangeEnd.Span[0] == 0;
        return new KeyRange(key, open ? default : rangeEnd, isSingle: false, open);
    }
}
