namespace EtcdNet.StateMachine.Auth;

/// <summary>
/// A set of keys, stored as sorted, disjoint, half-open intervals. Overlapping and adjacent intervals are merged, so
/// the permissions of several roles can jointly cover a range.
/// </summary>
internal sealed class KeyIntervals
{
    private readonly (ReadOnlyMemory<byte> Begin, ReadOnlyMemory<byte>? End)[] _granted;
    private readonly (ReadOnlyMemory<byte> Begin, ReadOnlyMemory<byte>? End)[] _intervals;
    private PermissionTree? _tree;

    /// <summary>
    /// Builds the union of the permissions' ranges. Pass them role by role, keeping each role's order: as in etcd,
    /// whether a request for an empty range is allowed depends on the order of insertion.
    /// </summary>
    public KeyIntervals(IEnumerable<Permission> permissions)
    {
        _granted = [.. permissions.Select(static permission => (permission.Key, EndOf(permission.Key, permission.RangeEnd)))];
        (ReadOnlyMemory<byte> Begin, ReadOnlyMemory<byte>? End)[] all = [.. _granted];
        Array.Sort(all, static (a, b) => a.Begin.Span.SequenceCompareTo(b.Begin.Span));
        List<(ReadOnlyMemory<byte> Begin, ReadOnlyMemory<byte>? End)> merged = [];
        foreach ((ReadOnlyMemory<byte> begin, ReadOnlyMemory<byte>? end) in all)
        {
            if (merged.Count > 0 && !IsBefore(merged[^1].End, begin.Span))
                merged[^1] = (merged[^1].Begin, Later(merged[^1].End, end));
            else
                merged.Add((begin, end));
        }
        _intervals = [.. merged];
    }

    /// <summary>The merged intervals, in order. A null end means no upper bound.</summary>
    public ReadOnlySpan<(ReadOnlyMemory<byte> Begin, ReadOnlyMemory<byte>? End)> Intervals => _intervals;

    /// <summary>
    /// Returns true if the range end is a single zero byte, which means that the range has no upper bound.
    /// </summary>
    public static bool IsOpenEnd(ReadOnlySpan<byte> rangeEnd) => rangeEnd is [0];

    /// <summary>
    /// Returns true if the set contains every key in the range. <see cref="PermissionTree"/> decides for empty ranges,
    /// whose end is at or before their start.
    /// </summary>
    public bool Covers(ReadOnlySpan<byte> key, ReadOnlySpan<byte> rangeEnd)
    {
        if (!rangeEnd.IsEmpty && !IsOpenEnd(rangeEnd) && rangeEnd.SequenceCompareTo(key) <= 0)
            return LazyInitializer.EnsureInitialized(ref _tree, () => new PermissionTree(_granted)).Allows(key, rangeEnd);
        int at = LastFrom(key);
        if (at < 0 || _intervals[at].End is not { } end)
            return at >= 0;
        if (key.SequenceCompareTo(end.Span) >= 0 || IsOpenEnd(rangeEnd))
            return false;
        return rangeEnd.IsEmpty || rangeEnd.SequenceCompareTo(end.Span) <= 0;
    }

    /// <summary>Returns the index of the last interval that starts at or before a key, or -1.</summary>
    private int LastFrom(ReadOnlySpan<byte> key)
    {
        int low = 0, high = _intervals.Length - 1;
        while (low <= high)
        {
            int middle = (low + high) / 2;
            if (_intervals[middle].Begin.Span.SequenceCompareTo(key) <= 0)
                low = middle + 1;
            else
                high = middle - 1;
        }
        return high;
    }

    private static ReadOnlyMemory<byte>? EndOf(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> rangeEnd)
    {
        if (IsOpenEnd(rangeEnd.Span))
            return null;
        // Appending a zero byte to a key gives the next possible key.
        return rangeEnd.IsEmpty ? (byte[])[.. key.Span, 0] : rangeEnd;
    }

    private static bool IsBefore(ReadOnlyMemory<byte>? end, ReadOnlySpan<byte> key) => end is { } limit && limit.Span.SequenceCompareTo(key) < 0;

    private static ReadOnlyMemory<byte>? Later(ReadOnlyMemory<byte>? one, ReadOnlyMemory<byte>? other)
    {
        if (one is not { } first || other is not { } second)
            return null;
        return first.Span.SequenceCompareTo(second.Span) >= 0 ? first : second;
    }
}
