using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Core.Auth;

/// <summary>
/// The key range of a watcher, with the conventions of <see cref="IHistory.Open"/>. An empty <see cref="RangeEnd"/>
/// means a single key, and a single zero byte means all keys from <see cref="Key"/> on. Otherwise the range is
/// half-open.
/// </summary>
public readonly record struct WatchRange
{
    private static readonly byte[] _zero = [0];

    /// <summary>Creates a range from a request's fields. An empty key means the smallest key.</summary>
    public WatchRange(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> rangeEnd)
    {
        Key = key.IsEmpty ? _zero : key;
        RangeEnd = rangeEnd;
    }

    /// <summary>First key.</summary>
    public ReadOnlyMemory<byte> Key { get; }

    /// <summary>The exclusive end: empty for a single key, or a zero byte for no upper bound.</summary>
    public ReadOnlyMemory<byte> RangeEnd { get; }

    /// <summary>Exactly one key.</summary>
    public bool IsSingle => RangeEnd.IsEmpty;

    /// <summary>No upper end.</summary>
    public bool IsOpenEnded => RangeEnd.Length == 1 && RangeEnd.Span[0] == 0;

    /// <summary>Whether the range can contain no key. etcd rejects such a watcher.</summary>
    public bool IsEmpty => !IsSingle && !IsOpenEnded && Key.Span.SequenceCompareTo(RangeEnd.Span) >= 0;

    /// <summary>True when <paramref name="key"/> lies in the range.</summary>
    public bool Contains(ReadOnlySpan<byte> key)
    {
        if (IsSingle)
            return Key.Span.SequenceEqual(key);
        return Key.Span.SequenceCompareTo(key) <= 0 && (IsOpenEnded || key.SequenceCompareTo(RangeEnd.Span) < 0);
    }

    /// <inheritdoc/>
    public bool Equals(WatchRange other) =>
        Key.Span.SequenceEqual(other.Key.Span) && RangeEnd.Span.SequenceEqual(other.RangeEnd.Span);

    /// <inheritdoc/>
    public override int GetHashCode() =>
        HashCode.Combine(KeyComparer.Instance.GetHashCode(Key), KeyComparer.Instance.GetHashCode(RangeEnd));

    /// <summary>Orders ranges for the interval tree: by start key, then by end, with open ends last.</summary>
    internal int CompareTo(WatchRange other)
    {
        int byKey = Key.Span.SequenceCompareTo(other.Key.Span);
        return byKey != 0 ? byKey : CompareEnds(this, other);
    }

    /// <summary>Compares the ends of two ranges; an open end is greater than every key.</summary>
    internal static int CompareEnds(WatchRange left, WatchRange right)
    {
        if (left.IsOpenEnded || right.IsOpenEnded)
            return left.IsOpenEnded.CompareTo(right.IsOpenEnded);
        return left.RangeEnd.Span.SequenceCompareTo(right.RangeEnd.Span);
    }
}
