using System.Buffers;

namespace EtcdNet.Storage.Bolt;

/// <summary>Allocates consecutive bbolt pages and optionally writes them.</summary>
/// <param name="destination">Receives the pages. If it is null, the pages are only counted.</param>
internal sealed class BoltPages(IBufferWriter<byte>? destination)
{
    /// <summary>Whether the pages are only counted.</summary>
    public bool IsCounting => destination is null;

    /// <summary>The number of allocated pages, which is also the number of the next page.</summary>
    public ulong Count { get; private set; }

    /// <summary>The total size of the allocated pages.</summary>
    public long Bytes => checked((long)Count * BoltFormat.PageBytes);

    /// <summary>Allocates enough pages for the given number of bytes, and zeroes the padding after them.</summary>
    /// <param name="bytes">The number of bytes, all of which the caller must write before the next call.</param>
    /// <param name="id">The number of the first page.</param>
    /// <returns>The pages, or an empty span if pages are only counted.</returns>
    public Span<byte> Allocate(int bytes, out ulong id)
    {
        int pages = PagesOf(bytes);
        id = Count;
        Count += (ulong)pages;
        if (destination is null)
            return [];
        int length = checked(pages * BoltFormat.PageBytes);
        Span<byte> span = destination.GetSpan(length)[..length];
        span[bytes..].Clear();
        destination.Advance(length);
        return span;
    }

    /// <summary>Returns how many pages the given number of bytes occupies.</summary>
    public static int PagesOf(int bytes) => (bytes + BoltFormat.PageBytes - 1) / BoltFormat.PageBytes;
}
