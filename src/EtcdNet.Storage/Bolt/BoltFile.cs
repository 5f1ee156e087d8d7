using System.Buffers;
using System.Text;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Storage.Bolt;

/// <summary>
/// Generates a bbolt file as a stream, without holding the complete file in memory or on disk. The meta pages come
/// first but refer to the last pages, so the buckets are traversed twice: <see cref="MeasureNext"/> counts the pages,
/// and <see cref="WriteNext"/> writes the same pages in the same order. Not thread-safe.
/// </summary>
public sealed class BoltFile : IDisposable
{
    // The transaction ID of meta page 0; page 1 gets the next ID. It is even because bbolt keeps even IDs in page 0.
    // bbolt uses the meta page with the higher ID.
    private const ulong Transaction = 2;

    private readonly BoltBucket[] _buckets;
    private readonly BoltPages _measured = new(null);
    private readonly RecordBuffer _chunk = new();
    private BoltPages? _written;
    private IEnumerator<int> _pass;
    private int _returned;
    private ulong _root;
    private long _pairBytes;

    /// <summary>Prepares a file that contains the given buckets, which may be in any order.</summary>
    public BoltFile(IEnumerable<BoltBucket> buckets)
    {
        _buckets = [.. buckets.OrderBy(static bucket => bucket.Name, StringComparer.Ordinal)];
        _pass = Pass(_measured).GetEnumerator();
    }

    /// <summary>The file size in bytes. Available once MeasureNext has returned false.</summary>
    public long Size { get; private set; }

    /// <summary>The size of the pages that <see cref="MeasureNext"/> has counted so far.</summary>
    public long MeasuredBytes => _measured.Bytes;

    /// <summary>
    /// Counts the pages for about the given number of further bytes, without writing them. Returns false when the
    /// entire file has been measured.
    /// </summary>
    /// <exception cref="InvalidOperationException">A bucket is not sorted, or a key cannot be stored.</exception>
    public bool MeasureNext(int bytesEnough)
    {
        if (Advance(_measured, bytesEnough))
            return true;
        Size = _measured.Bytes;
        return false;
    }

    /// <summary>
    /// Returns the next chunk of the file, or an empty chunk at the end. Every chunk but the last has exactly the given
    /// size. The chunk is valid until the next call.
    /// </summary>
    /// <exception cref="InvalidOperationException">The buckets have changed since the first pass.</exception>
    public ReadOnlyMemory<byte> WriteNext(int bytes)
    {
        if (_written is null)
            BeginSecondPass();
        if (_chunk.WrittenSpan.Length - _returned <= bytes)
        {
            // Move the rest to the front. Generate one byte more than needed, so that the pass has ended and been
            // checked before the last chunk is returned.
            ReadOnlySpan<byte> rest = _chunk.WrittenSpan[_returned..];
            _chunk.Clear();
            _chunk.Write(rest);
            _returned = 0;
            bool more = Advance(_written!, bytes + 1L - rest.Length);
            if (_written!.Bytes > Size || (!more && _written.Bytes != Size))
                throw new InvalidOperationException($"the file size changed from {Size} to {_written.Bytes} bytes");
        }
        ReadOnlyMemory<byte> chunk =
            _chunk.WrittenMemory.Slice(_returned, Math.Min(bytes, _chunk.WrittenSpan.Length - _returned));
        _returned += chunk.Length;
        return chunk;
    }

    /// <summary>
    /// Returns the buffer to the pool after the last chunk has been consumed. <see cref="Dispose"/> does not, because a
    /// failed transfer may still be reading it.
    /// </summary>
    public void ReturnBuffer()
    {
        _chunk.Dispose();
        _returned = 0;
    }

    /// <inheritdoc/>
    public void Dispose() => _pass.Dispose();

    private void BeginSecondPass()
    {
        if (Size == 0)
            throw new InvalidOperationException("the first pass is not over");
        _pass.Dispose();
        _written = new BoltPages(_chunk);
        _pass = Pass(_written).GetEnumerator();
    }

    private bool Advance(BoltPages pages, long bytesEnough)
    {
        long enough = pages.Bytes + bytesEnough;
        while (pages.Bytes < enough)
        {
            if (!_pass.MoveNext())
                return false;
        }
        return true;
    }

    /// <summary>Runs one pass over the buckets and yields after each pair or batch of rows.</summary>
    private IEnumerable<int> Pass(BoltPages pages)
    {
        (ulong root, ulong count, long expectedBytes) = (_root, _measured.Count, _pairBytes);
        long pairBytes = 0;
        WriteFirstPages(pages, root, count);
        var buckets = new List<(byte[] Name, ulong Root, ulong Sequence)>(_buckets.Length);
        foreach (BoltBucket bucket in _buckets)
        {
            var tree = new BoltTree(pages);
            foreach (BoltPair pair in bucket.Pairs)
            {
                tree.Add(pair.Key.Span, pair.Value.Span);
                yield return 0;
            }
            if (bucket.Rows is { } rows)
            {
                rows.Rewind();
                while (pages.IsCounting ? rows.MeasureNext(tree) : rows.WriteNext(tree))
                    yield return 0;
            }
            pairBytes += tree.PairBytes;
            buckets.Add((Encoding.UTF8.GetBytes(bucket.Name), tree.Finish(), bucket.Sequence));
        }
        (_root, _pairBytes) = (WriteRoot(pages, buckets), pairBytes);
        if (root != 0 && (root, count, expectedBytes) != (_root, pages.Count, pairBytes))
            throw new InvalidOperationException(
                $"the file changed from {count} pages with {expectedBytes} bytes to {pages.Count} pages with "
                + $"{pairBytes} bytes");
    }

    /// <summary>Writes the two meta pages and the empty freelist.</summary>
    private static void WriteFirstPages(BoltPages pages, ulong root, ulong count)
    {
        while (pages.Count < BoltFormat.FirstNodeId)
        {
            Span<byte> page = pages.Allocate(BoltFormat.PageBytes, out ulong id);
            if (pages.IsCounting)
                continue;
            page.Clear();
            if (id == BoltFormat.FreelistId)
                BoltFormat.WritePageHeader(page, id, BoltFormat.FreelistPage, 0, 0);
            else
                BoltFormat.WriteMeta(page, id, Transaction + id, root, count);
        }
    }

    private static ulong WriteRoot(BoltPages pages, List<(byte[] Name, ulong Root, ulong Sequence)> buckets)
    {
        var tree = new BoltTree(pages);
        byte[] value = new byte[BoltFormat.BucketBytes];
        foreach ((byte[] name, ulong root, ulong sequence) in buckets)
        {
            BoltFormat.WriteBucket(value, root, sequence);
            tree.Add(name, value, BoltFormat.BucketElement);
        }
        return tree.Finish();
    }
}
