using EtcdNet.StateMachine;
using EtcdNet.Storage.Progress;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// Reads the hybrid log in chunks, without FASTER. It validates every record (see <see cref="RawRecords"/>) and
/// computes a checksum per page, which also covers FASTER's unchecksummed fields. The manifest stores these checksums,
/// and recovery recomputes them from the files. The same pass writes the <see cref="PageSummary">summaries</see>.
/// </summary>
internal sealed class StoreVerifier
{
    /// <summary>The address of the first record. FASTER does not use the bytes before it.</summary>
    internal const int FirstAddress = 64;

    // The buffer is small and reused. Allocating 4 MiB per checkpoint would soon trigger a full GC.
    private const int ChunkBytes = 64 << 10;

    private readonly StoreDevice _device;
    private readonly int _pageBits;
    private readonly List<uint> _checksums = [];
    private readonly PageSummary _summary;
    private byte[] _chunk = new byte[ChunkBytes];
    private long _firstPage;
    private long _until;

    /// <summary>Creates a verifier that starts at the page containing an address.</summary>
    internal StoreVerifier(StoreDevice device, int pageBits, long begin)
    {
        (_device, _pageBits, _summary) = (device, pageBits, new PageSummary(pageBits));
        _firstPage = begin >> pageBits;
        _until = Math.Max(FirstAddress, _firstPage << pageBits);
    }

    /// <summary>Whether to summarize the pages that begin from now on.</summary>
    internal bool WritesSummaries { get; set; }

    /// <summary>
    /// Verifies up to a checkpoint's tail, and drops the checksums of the pages before <paramref name="begin"/>.
    /// </summary>
    /// <param name="begin">The store's begin address.</param>
    /// <param name="tail">The address at which to stop.</param>
    /// <param name="learn">True at startup, to register the sectors' checksums with the device.</param>
    /// <param name="progress">Receives the progress; may be null.</param>
    /// <param name="skipped">The pages whose checksums are taken from the manifest without reading them.</param>
    /// <param name="visitor">Receives each record that is verified; may be null.</param>
    /// <returns>One checksum per page.</returns>
    /// <exception cref="StoreCorruptedException">A record is corrupt or a file ends too early.</exception>
    internal uint[] Extend(
        long begin, long tail, bool learn = false, ProgressMeter? progress = null, SummarizedPages? skipped = null,
        PartVisitor? visitor = null)
    {
        long start = _until;
        progress?.Begin("verifying the store", tail - start);
        while (_until < tail)
        {
            if (skipped is not null && skipped.Contains(_until))
            {
                _checksums.Add(skipped.ChecksumAt(_until));
                _until = ((_until >> _pageBits) + 1) << _pageBits;
            }
            else
            {
                Advance(tail, learn, visitor);
            }
            progress?.Report(_until - start);
        }
        int over = (int)Math.Min((begin >> _pageBits) - _firstPage, _checksums.Count);
        _checksums.RemoveRange(0, over);
        _firstPage += over;
        return [.. _checksums];
    }

    /// <summary>
    /// Verifies records up to the tail, or until it is asked to stop, so that a later <see cref="Extend"/> has less to
    /// read.
    /// </summary>
    /// <exception cref="StoreCorruptedException">A record is damaged or a file ends too early.</exception>
    internal void ReadUntil(long tail, Func<bool> shouldStop)
    {
        while (_until < tail && !shouldStop())
            Advance(tail, learn: false, visitor: null);
    }

    private void Advance(long tail, bool learn, PartVisitor? visitor)
    {
        long page = _until >> _pageBits << _pageBits;
        long pageEnd = page + (1L << _pageBits);
        if (WritesSummaries && _until == Math.Max(page, FirstAddress))
            _summary.Begin();
        long next = ReadChunk(Math.Min(tail, pageEnd), learn, visitor);
        // No progress means that the next record is longer than the buffer, so enlarge the buffer.
        if (next == _until)
            _chunk = new byte[_chunk.Length + Math.Min(_chunk.Length, 4 * ChunkBytes)];
        _until = next;
        if (next == pageEnd && _summary.IsBuilding)
            _device.Summaries.Append(_summary.Finish(page, _checksums[^1]));
    }

    /// <summary>
    /// Verifies the next complete records before an end address, and returns the address that follows them.
    /// </summary>
    private long ReadChunk(long end, bool learn, PartVisitor? visitor)
    {
        long pieceEnd = Math.Min(end, (_until & -StoreDevice.Sector) + _chunk.Length);
        Span<byte> bytes = ReadPart(_until, pieceEnd, learn);
        var records = new RawRecords(_device, bytes, _until) { IsPartial = pieceEnd < end };
        while (records.MoveNext())
        {
            if (_summary.IsBuilding)
                _summary.Add(records.Address, records.Key, records.Stored);
            visitor?.Invoke(new StoredPart(records.Address, records.Key, records.Stored, omittedBytes: 0));
        }

        Add((int)((_until >> _pageBits) - _firstPage), bytes[..(int)(records.NextAddress - _until)]);
        return records.NextAddress;
    }

    // Reads complete sectors, because the device keeps its checksums per sector.
    private Span<byte> ReadPart(long from, long end, bool learn)
    {
        long first = from & -StoreDevice.Sector;
        Span<byte> sectors = _chunk.AsSpan(0, (int)(((end + StoreDevice.Sector - 1) & -StoreDevice.Sector) - first));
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
