using Google.Protobuf;

namespace EtcdNet.Model.Naive;

/// <summary>Compares keys in byte order and evaluates etcd key ranges.</summary>
public sealed class KeyOrder : IComparer<ByteString>
{
    public static KeyOrder Instance { get; } = new();

    /// <inheritdoc/>
    public int Compare(ByteString? x, ByteString? y) => x!.Span.SequenceCompareTo(y!.Span);

    /// <summary>
    /// Returns whether a range contains a key. An empty end selects a single key, and a zero byte selects all keys from
    /// the start key onward.
    /// </summary>
    public static bool Contains(ByteString key, ByteString rangeEnd, ByteString candidate)
    {
        if (rangeEnd.IsEmpty)
            return candidate == key;
        bool open = rangeEnd.Length == 1 && rangeEnd[0] == 0;
        return Instance.Compare(candidate, key) >= 0 && (open || Instance.Compare(candidate, rangeEnd) < 0);
    }
}
