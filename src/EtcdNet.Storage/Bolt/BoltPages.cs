using System.Buffers;

namespace EtcdNet.Storage.Bolt;

/// <summary>Allocates consecutive bbolt pages and optionally writes them.</summary>
/// <param name="destination">Receives the pages. If it is null, the pages are only counted.</param>
internal sealed class BoltPages(IBufferWriter<byte>? destination)
{
    /// <summary>Fills one or more zeroed pages. The ID is the number of the first page.</summary>
    public delegate void Filler<TState>(Span<byte> pages, ulong id, TState state);

    /// <summary>The number of allocated pages, which is also the number of the next page.</summary>
    public ulong Count { get; private set; }

    /// <summary>The total size of the allocated pages.</summary>
    public long Bytes => checked((long)Count * BoltFormat.PageBytes);

    /// <summary>Allocates and fills enough pages for the given number of bytes.</summary>
    /// <returns>The number of the first page.</returns>
    public ulong Write<TState>(int bytes, TState state, Filler<TState> fill)
    {
        int pages = PagesOf(bytes);
        ulong id = Count;
        Count += (ulong)pages;
        if (destination is null)
            return id;
        int whole = checked(pages * BoltFormat.PageBytes);
        Span<byte> span = destination.GetSpan(whole)[..whole];
        span.Clear();
        fill(span, id, state);
        destination.Advance(whole);
        return id;
    }

    /// <summary>Returns how many pages the given number of bytes occupies.</summary>
    public static int PagesOf(int bytes) => (bytes + BoltFormat.PageBytes - 1) / BoltFormat.PageBytes;
}
