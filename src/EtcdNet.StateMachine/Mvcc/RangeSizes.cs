using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Mvcc.Index;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>Predicts the memory of a read from the index alone. Thread-safe.</summary>
public static class RangeSizes
{
    /// <summary>The largest response that counts as small.</summary>
    public const int SmallBytesMax = 64 << 10;

    // More pairs than this are cheaper to encode while sending than to build as a protobuf message.
    private const int SmallPairsMax = 32;

    /// <summary>Returns the bytes of the pairs that a read covers, or null if they are not few and small.</summary>
    /// <param name="request">The read.</param>
    /// <param name="view">The view.</param>
    /// <param name="ignoresLimit">True if an earlier deletion can move other keys up into the limit.</param>
    public static int? OfSmall(RangeRequest request, ReadView view, bool ignoresLimit = false)
    {
        if (request.CountOnly)
            return 0;
        bool readsValues = !request.KeysOnly || request.SortTarget == RangeRequest.Types.SortTarget.Value;
        bool isLimited = !ignoresLimit && request.Limit > 0 && RangeCursor.IsInKeyOrder(request);
        long limit = isLimited ? request.Limit : long.MaxValue;
        long revision = RevisionOf(request, view);
        int? bytes = OfSmall(RangeOf(request), view, revision, limit, readsValues);
        if (bytes is not null || ignoresLimit || !CreateOrderSearch.Answers(view.Index, request, revision))
            return bytes;
        var first = new KeyBatch();
        return !new CreateOrderSearch(view.Index, request, revision, first).TryRun(stepsPerPass: 1) ? null
            : first.Count == 0 ? 0
            : OfSmall(KeyRange.Of(first.Key(0), default), view, revision, limit, readsValues);
    }

    /// <summary>Like <see cref="OfSmall(RangeRequest, ReadView, bool)"/>, for a write's previous values.</summary>
    public static int? OfSmall(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> rangeEnd, ReadView view) =>
        OfSmall(KeyRange.Of(key, rangeEnd), view, view.CurrentRevision, long.MaxValue, readsValues: true);

    /// <summary>Returns the memory for sorting or filtering the keys of a range, whatever its limit.</summary>
    public static long OfOrdering(RangeRequest request, ReadView view) =>
        request.CountOnly || RangeCursor.IsInKeyOrder(request)
            ? 0
            : RangeCursor.OrderedBytesPerKey * view.Index.Count(RangeOf(request), RevisionOf(request, view));

    private static int? OfSmall(in KeyRange range, ReadView view, long revision, long limit, bool readsValues)
    {
        int bytes = 0, pairs = 0;
        foreach (KeyHistory item in view.Index.Keys(range, revision))
        {
            if (!item.TryGetLive(revision, out KeyVersion version))
                continue;
            bytes += readsValues ? version.Size : item.KeyLength;
            if (++pairs > SmallPairsMax || bytes > SmallBytesMax || (readsValues && version.IsLarge))
                return null;
            if (pairs == limit)
                break;
        }
        return bytes;
    }

    private static KeyRange RangeOf(RangeRequest request) => KeyRange.Of(request.Key.Memory, request.RangeEnd.Memory);

    // The read itself rejects an unavailable revision.
    internal static long RevisionOf(RangeRequest request, ReadView view) =>
        request.Revision > 0 && request.Revision >= view.CompactRevision
            ? Math.Min(request.Revision, view.CurrentRevision)
            : view.CurrentRevision;
}
