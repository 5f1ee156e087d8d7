using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Mvcc.Index;
using Google.Protobuf;

namespace EtcdNet.StateMachine.Inspection;

/// <summary>Finds existing or deleted keys by name, with one pass over the index in bounded memory.</summary>
public static class KeySearch
{
    /// <summary>The longest text to search for, which bounds the comparisons per byte of a key.</summary>
    public const int TextBytesMax = 256;

    private const int EntriesMax = 200;
    private const int PageBytes = 1 << 20;

    /// <summary>Searches the selected keys at the current revision. Thread-safe.</summary>
    public static SearchResponse Run(
        MvccStore store, KeySelection keys, SearchRequest request, CancellationToken cancellation)
    {
        using var pinned = new PinnedView(store);
        var visitor = new Visitor(pinned, request, cancellation);
        foreach (KeySelection.Interval interval in keys.Intervals)
        {
            foreach (KeyHistory item in pinned.View.Index.Keys(interval.Range))
                visitor.Visit(item);
        }
        var response = new SearchResponse { Total = visitor.Total };
        int bytes = 0;
        foreach (var ((key, revision), _) in visitor.Best.UnorderedItems.OrderByDescending(static row => row.Priority))
        {
            var entry = new BrowseEntry { Name = UnsafeByteOperations.UnsafeWrap(key), ModRevision = revision };
            response.Entries.Add(entry);
            if ((bytes += key.Length) >= PageBytes)
                break;
        }
        return response;
    }

    private static Span<byte> ToLower(ReadOnlySpan<byte> source, Span<byte> target)
    {
        for (int i = 0; i < source.Length; i++)
            target[i] = char.IsAsciiLetterUpper((char)source[i]) ? (byte)(source[i] | 0x20) : source[i];
        return target[..source.Length];
    }

    private sealed class Visitor(PinnedView pinned, SearchRequest request, CancellationToken cancellation)
    {
        private readonly byte[] _text = ToLower(request.Text.Span, new byte[request.Text.Length]).ToArray();
        private byte[] _buffer = [];

        public long Total { get; private set; }

        /// <summary>The matches to list. A later deletion ranks higher, and then an earlier key.</summary>
        public PriorityQueue<(byte[] Key, long Revision), (long, long)> Best { get; } = new();

        public void Visit(in KeyHistory item)
        {
            cancellation.ThrowIfCancellationRequested();
            if (!item.TryGet(pinned.Revision, out KeyVersion version) || !pinned.Shows(version)
                || version.IsTombstone != request.Deleted)
                return;
            if (_buffer.Length < item.KeyLength)
                _buffer = new byte[2 * item.KeyLength];
            if (ToLower(_buffer.AsSpan(0, item.CopyKey(_buffer)), _buffer).IndexOf(_text) < 0)
                return;
            long revision = version.Main;
            (long, long) rank = (request.Deleted ? revision : 0, -Total);
            if (++Total <= EntriesMax)
                Best.Enqueue((item.KeyToArray(), revision), rank);
            else
                Best.EnqueueDequeue((item.KeyToArray(), revision), rank);
        }
    }
}
