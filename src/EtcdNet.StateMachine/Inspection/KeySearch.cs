using System.Buffers;
using System.Text;
using System.Text.Unicode;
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

    /// <summary>The longest equivalent text. Decomposition can triple the length.</summary>
    public const int EquivalentBytesMax = 3 * TextBytesMax;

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

    /// <summary>A text that matches in any case.</summary>
    private sealed class Pattern
    {
        // Other bytes may be a part of a character, which folding would change.
        private readonly bool _isUnicode;
        private readonly byte[] _text;
        private byte[] _folded = [];

        public Pattern(ByteString text)
        {
            _isUnicode = !Ascii.IsValid(text.Span) && Utf8.IsValid(text.Span);
            _text = Fold(text.Span).ToArray();
        }

        public bool IsIn(ReadOnlySpan<byte> key) => Fold(key).IndexOf(_text) >= 0;

        private Span<byte> Fold(ReadOnlySpan<byte> source)
        {
            // A character grows by at most half of its length.
            if (_folded.Length < 2 * source.Length)
                _folded = new byte[3 * source.Length];
            int length = 0;
            for (int i = 0, read; i < source.Length; i += read)
            {
                if (_isUnicode && source[i] > 0x7f
                    && Rune.DecodeFromUtf8(source[i..], out Rune rune, out read) == OperationStatus.Done)
                {
                    // Some letters have two lowercase forms, such as the Greek sigma.
                    length += Rune.ToLowerInvariant(Rune.ToUpperInvariant(rune)).EncodeToUtf8(_folded.AsSpan(length));
                    continue;
                }
                _folded[length++] = char.IsAsciiLetterUpper((char)source[i]) ? (byte)(source[i] | 0x20) : source[i];
                read = 1;
            }
            return _folded.AsSpan(0, length);
        }
    }

    private sealed class Visitor(PinnedView pinned, SearchRequest request, CancellationToken cancellation)
    {
        private readonly Pattern _text = new(request.Text);
        private readonly Pattern? _equivalent = request.EquivalentText.IsEmpty ? null : new(request.EquivalentText);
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
            ReadOnlySpan<byte> key = _buffer.AsSpan(0, item.CopyKey(_buffer));
            if (!_text.IsIn(key) && _equivalent?.IsIn(key) != true)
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
