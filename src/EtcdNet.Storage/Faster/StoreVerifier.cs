using EtcdNet.StateMachine;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// Reads the raw log piece by piece, without FASTER: tests every record (<see cref="RawRecords"/>) and takes a checksum of every page, so
/// that FASTER's own words, which carry no checksum, are covered too. The checksums go into the manifest; a recovery makes them
/// again from the files.
/// </summary>
internal sealed class StoreVerifier
{
    private const int FirstAddress = 64;

    // Kept from one checkpoint to the next, and small: an array of 4 MiB for each of them would soon make the garbage collector go
    // through the whole heap.
    private const int PieceBytes = 64 << 10;

    private readonly StoreDevice _device;
    private readonly int _pageBits;
    private readonly List<uint> _checksums = [];
    private byte[] _piece = new byte[PieceBytes];
    private long _firstPage;
    private long _until;

    /// <summary>Starts before the page of an address, with no checksum taken.</summary>
    internal StoreVerifier(StoreDevice device, int pageBits, long begin)
    {
        (_device, _pageBits) = (device, pageBits);
        _firstPage = begin >> pageBits;
        _until = Math.Max(FirstAddress, _firstPage << pageBits);
    }

    /// <summary>
    /// Reads on up to the tail of a checkpoint and forgets the checksums of pages before the one of <paramref name="begin"/>.
    /// </summary>
    /// <param name="begin">Begin of the store.</param>
    /// <param name="tail">Where to stop.</param>
    /// <param name="learn">At a start: what is found right is what the device has to read from now on.</param>
    /// <returns>One checksum a page.</returns>
    /// <exception cref="StoreDamagedException">A record is not right or a file ends too early.</exception>
    internal uint[] Extend(long begin, long tail, bool learn = false)
    {
        while (_until < tail)
            Advance(tail, learn);
        int over = (int)Math.Min((begin >> _pageBits) - _firstPage, _checksums.Count);
        _checksums.RemoveRange(0, over);
        _firstPage += over;
        return [.. _checksums];
    }

    /// <summary>Does the reading of <see cref="Extend"/> in advance, until it is done or asked to stop.</summary>
    /// <exception cref="StoreDamagedException">A record is damaged or a file ends too early.</exception>
    internal void ReadUntil(long tail, Func<bool> shouldStop)
    {
        while (_until < tail && !shouldStop())
            Advance(tail, learn: false);
    }

    private void Advance(long tail, bool learn)
    {
        long end = Math.Min(tail, ((_until >> _pageBits) + 1) << _pageBits);
        long next = ReadPiece(end, learn);
        // A record may be longer than the piece.
        if (next == _until)
            _piece = new byte[2 * _piece.Length];
        _until = next;
    }

    /// <summary>Tests whole records from where it is, none of them behind an end; gives where the next one begins.</summary>
    private long ReadPiece(long end, bool learn)
    {
        long pieceEnd = Math.Min(end, (_until & -StoreDevice.Sector) + _piece.Length);
        Span<byte> bytes = ReadPart(_until, pieceEnd, learn);
        var records = new RawRecords(_device, bytes, _until) { IsPiece = pieceEnd < end };
        while (records.MoveNext())
        {
            // Each step tests a record.
        }

        Add((int)((_until >> _pageBits) - _firstPage), bytes[..(int)(records.NextAddress - _until)]);
        return records.NextAddress;
    }

    // Whole sectors are read, since that is what the device compares later.
    private Span<byte> ReadPart(long from, long end, bool learn)
    {
        long first = from & -StoreDevice.Sector;
        Span<byte> sectors = _piece.AsSpan(0, (int)(((end + StoreDevice.Sector - 1) & -StoreDevice.Sector) - first));
        int read = _device.ReadAt(first, sectors);
        if (first + read < end)
            throw _device.Damaged(first + read, "the file ends here or is missing");
        sectors[read..].Clear();
        if (learn)
            _device.Learn(first, sectors);
        return sectors[(int)(from - first)..(int)(end - first)];
    }

    private void Add(int index, ReadOnlySpan<byte> bytes)
    {
        if (index == _checksums.Count)
            _checksums.Add(~0u);
        _checksums[index] = Crc32C.Update(_checksums[index], bytes);
    }
}
