using System.Buffers.Binary;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.Bolt;

/// <summary>A bbolt meta page, which locates the root bucket and the freelist of a transaction.</summary>
internal readonly record struct BoltMeta(int PageBytes, ulong Root, ulong Freelist, ulong Pages, ulong Transaction)
{
    private const int PageBytesMin = 1 << 10;
    private const int PageBytesMax = 1 << 25;

    /// <summary>Reads the newer valid meta page. As in bbolt, a transaction whose commit was torn is ignored.</summary>
    /// <exception cref="InvalidDataException">Neither meta page is valid.</exception>
    public static BoltMeta Read(IDiskFile file)
    {
        BoltMeta? first = TryRead(file, 0);
        BoltMeta? second = first is { } known ? TryRead(file, known.PageBytes) : FindSecond(file);
        return (first, second) switch
        {
            ({ } one, { } other) => one.Transaction > other.Transaction ? one : other,
            ({ } one, null) => one,
            (null, { } other) => other,
            _ => throw new InvalidDataException(file.Length == 0
                ? "the file is empty"
                : "it is not a bbolt database, or both of its meta pages are damaged"),
        };
    }

    /// <summary>Finds the second meta page when the first is invalid, by trying every possible page size.</summary>
    private static BoltMeta? FindSecond(IDiskFile file)
    {
        for (int pageBytes = PageBytesMin; pageBytes <= PageBytesMax; pageBytes *= 2)
        {
            if (TryRead(file, pageBytes) is { } found && found.PageBytes == pageBytes)
                return found;
        }
        return null;
    }

    /// <summary>
    /// Returns the database size that the meta pages at the start of a file declare, or null if neither page is valid.
    /// </summary>
    public static double? DeclaredBytes(ReadOnlySpan<byte> head)
    {
        double? declared = null;
        for (int offset = 0; offset < head.Length; offset = Math.Max(PageBytesMin, offset * 2))
        {
            if (TryParse(head[offset..]) is { } meta && (offset == 0 || offset == meta.PageBytes))
                declared = Math.Max(declared ?? 0, (double)meta.Pages * meta.PageBytes);
        }
        return declared;
    }

    private static BoltMeta? TryRead(IDiskFile file, long offset)
    {
        Span<byte> page = stackalloc byte[BoltFormat.PageHeaderBytes + BoltFormat.MetaBytes];
        return TryParse(page[..file.Read(offset, page)]);
    }

    private static BoltMeta? TryParse(ReadOnlySpan<byte> page)
    {
        if (page.Length < BoltFormat.PageHeaderBytes + BoltFormat.MetaBytes)
            return null;
        ReadOnlySpan<byte> meta = page[BoltFormat.PageHeaderBytes..];
        int pageBytes = BinaryPrimitives.ReadInt32LittleEndian(meta[8..]);
        bool isWhole = BinaryPrimitives.ReadUInt32LittleEndian(meta) == BoltFormat.Magic
            && BinaryPrimitives.ReadUInt64LittleEndian(meta[56..]) == BoltFormat.Fnv1A(meta[..56])
            && pageBytes is >= PageBytesMin and <= PageBytesMax;
        if (!isWhole)
            return null;
        uint version = BinaryPrimitives.ReadUInt32LittleEndian(meta[4..]);
        if (version != BoltFormat.Version)
            throw new InvalidDataException($"it is a bbolt database of format {version}; only format {BoltFormat.Version} is known");
        return new BoltMeta(
            pageBytes, BinaryPrimitives.ReadUInt64LittleEndian(meta[16..]), BinaryPrimitives.ReadUInt64LittleEndian(meta[32..]),
            BinaryPrimitives.ReadUInt64LittleEndian(meta[40..]), BinaryPrimitives.ReadUInt64LittleEndian(meta[48..]));
    }
}
