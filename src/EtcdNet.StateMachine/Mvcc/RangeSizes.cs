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

    // An index entry in a growing list, in the sort's copy and in the result.
    private const int OrderedBytesPerKey = 256;

    /// <summary>Returns the bytes of the pairs that a read covers, or null if they are not few and small.</summary>
    public static int? OfSmall(RangeRequest request, ReadView view)
    {
        if (request.CountOnly)
            return 0;
        bool readsValues = !request.KeysOnly || request.SortTarget == RangeRequest.Types.SortTarget.Value;
        long limit = request.Limit > 0 && RangeReader.IsInKeyOrder(request) ? request.Limit : long.MaxValue;
        return OfSmall(RangeOf(request), view, new Sum(RevisionOf(request, view), limit, readsValues));
    }

    /// <summary>Like <see cref="OfSmall(RangeRequest, ReadView)"/>, for the previous values of a write.</summary>
    public static int? OfSmall(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> rangeEnd, ReadView view) =>
        OfSmall(KeyRange.Of(key, rangeEnd), view, new Sum(view.CurrentRevision, long.MaxValue, readsValues: true));

    /// <summary>Returns the memory for sorting or filtering the keys of a range, whatever its limit.</summary>
    public static long OfOrdering(RangeRequest request, ReadView view) =>
        request.CountOnly || RangeReader.IsInKeyOrder(request)
            ? 0
            : OrderedBytesPerKey * IndexReader.Count(view.Root, RangeOf(request), RevisionOf(request, view));

    private static int? OfSmall(in KeyRange range, ReadView view, Sum sum)
    {
        if (!range.IsSingle)
            IndexReader.Visit(view.Root, range, ref sum);
        else if (IndexReader.Find(view.Root, range.Start.Span) is { } item)
            sum.Visit(item);
        return sum.IsLarge ? null : sum.Bytes;
    }

    private static KeyRange RangeOf(RangeRequest request) => KeyRange.Of(request.Key.Memory, request.RangeEnd.Memory);

    // The read itself rejects an unavailable revision.
    private static long RevisionOf(RangeRequest request, ReadView view) =>
        request.Revision > 0 && request.Revision >= view.CompactRevision
            ? Math.Min(request.Revision, view.CurrentRevision)
            : view.CurrentRevision;

    private struct Sum(long revision, long limit, bool readsValues) : IKeyVisitor
    {
        private int _pairs;

        public int Bytes { get; private set; }

        public bool IsLarge { get; private set; }

        public bool Visit(KeyHistory item)
        {
            if (!item.TryGet(revision, out KeyVersion version) || version.IsTombstone)
                return true;
            Bytes += readsValues ? version.Size : item.Key.Length;
            // The index has no size for a large record.
            IsLarge = ++_pairs > SmallPairsMax || Bytes > SmallBytesMax || (readsValues && version.Size == 0);
            return !IsLarge && _pairs < limit;
        }
    }
}
