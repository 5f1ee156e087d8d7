using System.Buffers;
using System.Text;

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
    private readonly ArrayBufferWriter<byte> _chunk = new();
    private BoltPages? _written;
    private IEnumerator<int> _pass;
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
    /// Returns the next chunk of the file, of about the given size, or an empty chunk at the end. The chunk is valid
    /// until the next call.
    /// </summary>
    /// <exception cref="InvalidOperationException">The buckets have changed since the first pass.</exception>
    public ReadOnlyMemory<byte> WriteNext(int bytesEnough)
    {
        _chunk.ResetWrittenCount();
        if (_written is null)
            BeginSecondPass();
        bool more = Advance(_written!, bytesEnough);
        if (_written!.Bytes > Size || (!more && _written.Bytes != Size))
            throw new InvalidOperationException($"the file size changed from {Size} to {_written.Bytes} bytes");
        return _chunk.WrittenMemory;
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

    private bool Advance(BoltPages pages, int bytesEnough)
    {
        long enough = pages.Bytes + bytesEnough;
        while (pages.Bytes < enough)
        {
            if (!_pass.MoveNext())
                return false;
        }
        return true;
    }

    /// <summary>Runs one pass over the buckets and yields after each pair.</summary>
    private IEnumerable<int> Pass(BoltPages pages)
    {
        (ulong root, ulong count, long expectedBytes) = (_root, _measured.Count, _pairBytes);
        long pairBytes = 0;
        for (ulong id = 0; id < BoltFormat.FreelistId; id++)
            pages.Write(BoltFormat.PageBytes, (root, count), static (page, id, state) => BoltFormat.WriteMeta(page, id, Transaction + id, state.root, state.count));
        pages.Write(BoltFormat.PageBytes, 0, static (page, id, _) => BoltFormat.WritePageHeader(page, id, BoltFormat.FreelistPage, 0, 0));
        var buckets = new List<(byte[] Name, ulong Root, ulong Sequence)>(_buckets.Length);
        foreach (BoltBucket bucket in _buckets)
        {
            var tree = new BoltTree(pages);
            foreach (BoltPair pair in bucket.Pairs)
            {
                tree.Add(pair.Key.Span, pair.Value.Span);
                pairBytes += pair.Key.Length + pair.Value.Length;
                yield return 0;
            }
            buckets.Add((Encoding.UTF8.GetBytes(bucket.Name), tree.Finish(), bucket.Sequence));
        }
        (_root, _pairBytes) = (WriteRoot(pages, buckets), pairBytes);
        if (root != 0 && (root, count, expectedBytes) != (_root, pages.Count, pairBytes))
            throw new InvalidOperationException(
                $"the file changed from {count} pages with {expectedBytes} bytes to {pages.Count} pages with "
                + $"{pairBytes} bytes");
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
