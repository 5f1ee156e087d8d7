using EtcdNet.Memory;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Checkpoints;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// Tracks the pages that startup did not read, and verifies them against the manifest later. The device has no sector
/// checksums for such a page until it is verified, so FASTER and collection cannot see its bytes. Thread-safe: two
/// threads may verify the same page, so that a request never waits for the low-priority scrub.
/// </summary>
internal sealed class UnverifiedPages
{
    private readonly StoreDevice _device;
    private readonly IReadOnlyList<uint> _checksums;
    private readonly int _pageBits;
    private readonly long _firstPage;
    private readonly bool[] _isPending;
    private readonly Lock _lock = new();
    private int _count;

    internal UnverifiedPages(StoreDevice device, Checkpoint checkpoint, SummarizedPages skipped)
    {
        (_device, _checksums, _pageBits) = (device, checkpoint.PageChecksums, checkpoint.PageBits);
        _firstPage = checkpoint.BeginAddress >> _pageBits;
        _isPending = new bool[_checksums.Count];
        for (int i = 0; i < _isPending.Length; i++)
        {
            _isPending[i] = skipped.Contains(AddressOf(i));
            _count += _isPending[i] ? 1 : 0;
        }
        InitialBytes = Bytes;
    }

    /// <summary>The size of the pages that startup skipped.</summary>
    internal long InitialBytes { get; }

    /// <summary>The size of the pages that are neither verified nor removed.</summary>
    internal long Bytes => (long)Volatile.Read(ref _count) << _pageBits;

    /// <summary>Verifies the unverified pages that overlap an address range.</summary>
    /// <exception cref="StoreCorruptedException">A page is corrupt or unreadable. It stays unverified.</exception>
    internal void Verify(long from, long to)
    {
        long last = Math.Min(((to - 1) >> _pageBits) - _firstPage, _isPending.Length - 1);
        for (long index = Math.Max(0, (from >> _pageBits) - _firstPage); index <= last; index++)
        {
            if (Volatile.Read(ref _isPending[index]))
                VerifyPage((int)index);
        }
    }

    /// <summary>Verifies the oldest unverified page. Returns false if none is left.</summary>
    /// <exception cref="StoreCorruptedException">The page is corrupt or unreadable.</exception>
    internal bool VerifyNext()
    {
        int index = Array.IndexOf(_isPending, true);
        if (index >= 0)
            VerifyPage(index);
        return index >= 0;
    }

    /// <summary>Stops tracking the pages below an address. Call it before they are removed or closed.</summary>
    internal void ForgetBelow(long address)
    {
        lock (_lock)
        {
            for (int i = 0; _count > 0 && i < _isPending.Length && AddressOf(i) < address; i++)
                Settle(i);
        }
    }

    private long AddressOf(int index) => (_firstPage + index) << _pageBits;

    private void Settle(int index)
    {
        if (_isPending[index])
            _count--;
        Volatile.Write(ref _isPending[index], false);
    }

    private void VerifyPage(int index)
    {
        byte[] buffer = BoundedArrayPool.Instance.Rent(1 << _pageBits);
        try
        {
            uint[] sectors = CheckWithRetry(AddressOf(index), _checksums[index], buffer.AsSpan(0, 1 << _pageBits));
            lock (_lock)
            {
                if (_isPending[index])
                    _device.Learn(AddressOf(index), sectors);
                Settle(index);
            }
        }
        catch (StoreCorruptedException) when (!Volatile.Read(ref _isPending[index]))
        {
            // The page was removed or its file was closed during the read.
        }
        finally
        {
            BoundedArrayPool.Instance.Return(buffer);
        }
    }

    // A read error may be transient, so only a second failure counts as corruption.
    private uint[] CheckWithRetry(long address, uint expected, Span<byte> page)
    {
        try
        {
            return Check(address, expected, page);
        }
        catch (StoreCorruptedException)
        {
            return Check(address, expected, page);
        }
    }

    // Verifies a page as startup would have, and returns the checksums of its sectors.
    private uint[] Check(long address, uint expected, Span<byte> page)
    {
        if (_device.ReadAt(address, page) < page.Length)
            throw _device.Damaged(address, "the file is missing or ends too early");
        // Sector checksums cover the bytes as stored, so compute them before RawRecords clears the transient bits.
        uint[] sectors = SectorChecksums.Of(page, StoreDevice.Sector);
        long first = Math.Max(address, StoreVerifier.FirstAddress);
        Span<byte> used = page[(int)(first - address)..];
        var records = new RawRecords(_device, used, first);
        while (records.MoveNext())
        {
            // MoveNext validates each record.
        }

        if (Crc32C.Update(~0u, used) != expected)
            throw _device.Damaged(address, $"the checksum of the next {page.Length} bytes does not match the manifest");
        return sectors;
    }
}
