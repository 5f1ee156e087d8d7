using System.Buffers.Binary;
using System.Text;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.Progress;

namespace EtcdNet.Storage.Bolt;

/// <summary>
/// Reads an untrusted bbolt file, one bucket at a time in key order. It validates page numbers, element positions and
/// key order, and keeps only one node per tree level in memory. bbolt checksums only its meta pages, so the caller has
/// to detect corrupted values. Not thread-safe.
/// </summary>
public sealed class BoltDatabase
{
    private const int LevelsMax = 64;

    private readonly IDiskFile _file;
    private readonly ReadAhead _ahead;
    private readonly BoltMeta _meta;
    private readonly Action<ulong, uint>? _pageRead;
    private readonly SortedDictionary<string, byte[]> _buckets = new(StringComparer.Ordinal);

    /// <summary>Opens a database and reads its list of buckets.</summary>
    /// <param name="file">The file. It must stay open and unchanged.</param>
    /// <param name="pageRead">Called for each node that is read, with its page number and overflow page count.</param>
    /// <exception cref="InvalidDataException">The file is truncated, corrupt or not a bbolt file.</exception>
    public BoltDatabase(IDiskFile file, Action<ulong, uint>? pageRead = null)
    {
        (_file, _ahead, _meta, _pageRead) = (file, new ReadAhead(file.Read), BoltMeta.Read(file), pageRead);
        if (_meta.Pages > (ulong)(file.Length / _meta.PageBytes))
            throw new InvalidDataException(
                $"the database is truncated: it has {_meta.Pages} pages of {_meta.PageBytes} bytes, the file only "
                + $"{file.Length} bytes");
        foreach ((BoltPage page, int index) in Elements(Header(_meta.Root)))
        {
            if (page.IsBucket(index))
                _buckets[Encoding.UTF8.GetString(page.Key(index).Span)] = page.Value(index).ToArray();
        }
    }

    /// <summary>Receives the size of each node that is read. The caller begins the phases.</summary>
    public ProgressMeter? Progress { get; init; }

    public IReadOnlyCollection<string> Buckets => _buckets.Keys;

    /// <summary>The database size in bytes as of the latest transaction. The file may be longer.</summary>
    public long Size => checked((long)_meta.Pages * _meta.PageBytes);

    /// <summary>The page count as of the latest transaction.</summary>
    public ulong Pages => _meta.Pages;

    /// <summary>Reads the freelist. Returns null if the file has no freelist, which is usual for etcd.</summary>
    /// <exception cref="InvalidDataException">The freelist is corrupt.</exception>
    public BoltFreelist? ReadFreelist()
    {
        if (_meta.Freelist == BoltFreelist.None)
            return null;
        var page = new BoltPage();
        return BoltFreelist.Parse(_meta.Freelist, ReadBytes(_meta.Freelist, page, out uint overflow), overflow);
    }

    /// <summary>
    /// Enumerates a bucket in key order. A missing bucket is empty. Each pair is valid until the enumerator advances.
    /// </summary>
    /// <exception cref="InvalidDataException">Thrown during enumeration if the file is corrupt.</exception>
    public IEnumerable<BoltPair> Pairs(string bucket)
    {
        if (!_buckets.TryGetValue(bucket, out byte[]? header))
            yield break;
        foreach ((BoltPage page, int index) in Elements(header))
        {
            if (!page.IsBucket(index))
                yield return new BoltPair(page.Key(index), page.Value(index));
        }
    }

    /// <summary>Returns the sequence number of a bucket, or 0 if the bucket is missing.</summary>
    internal ulong SequenceOf(string bucket) =>
        _buckets.TryGetValue(bucket, out byte[]? header) && header.Length >= BoltFormat.BucketBytes
            ? BinaryPrimitives.ReadUInt64LittleEndian(header.AsSpan(sizeof(ulong)))
            : 0;

    private static byte[] Header(ulong root)
    {
        byte[] header = new byte[BoltFormat.BucketBytes];
        BoltFormat.WriteBucket(header, root);
        return header;
    }

    /// <summary>Enumerates the leaf elements of a bucket in key order.</summary>
    private IEnumerable<(BoltPage Page, int Index)> Elements(byte[] header)
    {
        var levels = new List<BoltPage>();
        var positions = new List<int>();
        byte[] last = [];
        int lastBytes = -1;
        int depth = 0;
        Open(header, Level(0));
        while (depth >= 0)
        {
            BoltPage page = levels[depth];
            int index = positions[depth]++;
            if (index == page.Count)
            {
                depth--;
                continue;
            }
            if (!page.IsLeaf)
            {
                Read(page.Child(index), Level(++depth));
                // Reject empty leaves below a branch. Otherwise a small file could refer to one empty leaf so often
                // that enumeration would never finish.
                if (levels[depth] is { IsLeaf: true, Count: 0 } empty)
                    throw empty.Damaged("it is empty");
                continue;
            }
            ReadOnlyMemory<byte> key = page.Key(index);
            if (lastBytes >= 0 && key.Span.SequenceCompareTo(last.AsSpan(0, lastBytes)) <= 0)
                throw page.Damaged($"element {index} is out of order");
            if (last.Length < key.Length)
                last = new byte[key.Length * 2];
            key.CopyTo(last);
            lastBytes = key.Length;
            yield return (page, index);
        }

        BoltPage Level(int level)
        {
            if (level == LevelsMax)
                throw levels[^1].Damaged("its tree is cyclic or too deep");
            if (level == levels.Count)
            {
                levels.Add(new BoltPage());
                positions.Add(0);
            }
            positions[level] = 0;
            return levels[level];
        }
    }

    /// <summary>Loads the root node of a bucket. A small bucket stores its root inline, after its header.</summary>
    private void Open(byte[] header, BoltPage page)
    {
        if (header.Length < BoltFormat.BucketBytes)
            throw new InvalidDataException($"the database is damaged: the header of a bucket has {header.Length} bytes");
        ulong root = BinaryPrimitives.ReadUInt64LittleEndian(header);
        if (root == 0)
            AcceptInline(header.AsSpan(BoltFormat.BucketBytes), page);
        else
            Read(root, page);
    }

    private static void AcceptInline(ReadOnlySpan<byte> node, BoltPage page)
    {
        node.CopyTo(page.Room(node.Length));
        page.Accept(0, node.Length);
    }

    private void Read(ulong id, BoltPage page)
    {
        page.Accept(id, ReadBytes(id, page, out uint overflow).Length);
        _pageRead?.Invoke(id, overflow);
        Progress?.Add((overflow + 1L) * _meta.PageBytes);
    }

    private ReadOnlySpan<byte> ReadBytes(ulong id, BoltPage page, out uint overflow)
    {
        if (id < BoltFormat.FreelistId || id >= _meta.Pages)
            throw new InvalidDataException($"the database is damaged: it refers to page {id} of {_meta.Pages}");
        long offset = checked((long)id * _meta.PageBytes);
        Fill(offset, page.Room(_meta.PageBytes));
        overflow = BinaryPrimitives.ReadUInt32LittleEndian(page.Room(_meta.PageBytes)[12..]);
        long bytes = (overflow + 1L) * _meta.PageBytes;
        if (overflow >= _meta.Pages - id || bytes > Array.MaxLength)
            throw new InvalidDataException(
                $"the database is damaged: page {id} has {overflow} overflow pages, "
                + $"but the file has {_meta.Pages} pages in total");
        if (overflow > 0)
            Fill(offset + _meta.PageBytes, page.Room((int)bytes)[_meta.PageBytes..]);
        return page.Room((int)bytes);
    }

    private void Fill(long offset, Span<byte> bytes)
    {
        ReadOnlySpan<byte> read = bytes.Length > RecordPlace.BytesMax
            ? bytes[.._file.Read(offset, bytes)]
            : _ahead.Read(new RecordPlace(offset, bytes.Length), Size);
        if (read.Length < bytes.Length)
            throw new InvalidDataException($"the database is truncated at {_file.Length} bytes");
        read.CopyTo(bytes);
    }
}
