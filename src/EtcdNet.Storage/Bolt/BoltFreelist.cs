using System.Buffers.Binary;

namespace EtcdNet.Storage.Bolt;

/// <summary>The list of unused pages in a bbolt file.</summary>
/// <param name="Page">The page on which the list starts.</param>
/// <param name="Overflow">The number of additional pages that the list occupies.</param>
/// <param name="Free">The numbers of the free pages.</param>
public sealed record BoltFreelist(ulong Page, uint Overflow, IReadOnlyList<ulong> Free)
{
    /// <summary>The page number that means the file has no freelist. bbolt then scans for free pages.</summary>
    internal const ulong None = ulong.MaxValue;

    // If the page header's count has this value, the first element of the list holds the real count.
    private const int CountIsInside = ushort.MaxValue;

    internal static BoltFreelist Parse(ulong id, ReadOnlySpan<byte> page, uint overflow)
    {
        if (BinaryPrimitives.ReadUInt64LittleEndian(page) != id || BinaryPrimitives.ReadUInt16LittleEndian(page[8..]) != BoltFormat.FreelistPage)
            throw Damaged(id, "it is not a freelist page");
        ulong count = BinaryPrimitives.ReadUInt16LittleEndian(page[10..]);
        ReadOnlySpan<byte> entries = page[BoltFormat.PageHeaderBytes..];
        if (count == CountIsInside)
        {
            count = BinaryPrimitives.ReadUInt64LittleEndian(entries);
            entries = entries[sizeof(ulong)..];
        }
        if (count > (ulong)(entries.Length / sizeof(ulong)))
            throw Damaged(id, $"{count} free pages do not fit into it");
        ulong[] free = new ulong[count];
        for (int i = 0; i < free.Length; i++)
            free[i] = BinaryPrimitives.ReadUInt64LittleEndian(entries[(i * sizeof(ulong))..]);
        return new BoltFreelist(id, overflow, free);
    }

    private static InvalidDataException Damaged(ulong id, string what) => new($"the database is damaged: page {id}: {what}");
}
