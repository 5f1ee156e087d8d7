namespace EtcdNet.Storage.Faster;

/// <summary>
/// From the hashes of keys to the places of their records, by extendible hashing: it grows a page at a time, and a search costs the same at any size.
/// It holds no keys, so a reader has to compare that of the record. One thread adds; readers on any thread never wait for it.
/// </summary>
internal sealed class RecordIndex
{
    // Tens of billions of records.
    private const int DepthMax = 24;

    private IndexPage[] _directory = [new()];
    private IndexPage? _spare;
    private long _reuses;

    /// <summary>Records below this address were collected; their slots are taken back when a page is full. Writer only.</summary>
    internal long BeginAddress { get; set; }

    /// <summary>The newest record below an address that has this hash. It may be one that was collected; its address is 0 when there is none.</summary>
    internal RecordPlace Find(ulong hash, long below = long.MaxValue)
    {
        while (true)
        {
            long reuses = Volatile.Read(ref _reuses);
            RecordPlace place = PageOf(hash).Find(hash, ulong.MaxValue, below);
            Volatile.ReadBarrier();
            if (Volatile.Read(ref _reuses) == reuses)
                return place;
        }
    }

    /// <summary>The address that a new record <see cref="RecordLinks">links to</see>. Writer only.</summary>
    internal long LinkOf(ulong hash, ulong mask)
    {
        long address = PageOf(hash).Find(hash, mask, long.MaxValue).Address;
        return address > 0 && address >= BeginAddress ? address : RecordLinks.None;
    }

    /// <summary>Adds a record that can be read. Writer only.</summary>
    internal void Add(ulong hash, RecordPlace place)
    {
        if (place.Address is <= 0 or >= 1L << 48 || place.Bytes <= 0 || (place.Address | (uint)place.Bytes) % 8 != 0)
            throw new InvalidOperationException($"a record of {place.Bytes} bytes cannot be at address {place.Address}");
        IndexPage page;
        while ((page = PageOf(hash)).Count == IndexPage.CountMax)
            MakeRoom(page, hash);
        page.Add(hash, place);
    }

    private IndexPage PageOf(ulong hash)
    {
        IndexPage[] directory = Volatile.Read(ref _directory);
        return Volatile.Read(ref directory[(int)hash & (directory.Length - 1)]);
    }

    /// <summary>Replaces a full page by one without its collected records, or by two when that gains too little.</summary>
    private void MakeRoom(IndexPage full, ulong hash)
    {
        bool splits = full.CountFrom(BeginAddress) > IndexPage.CountMax * 3 / 4;
        int depth = splits ? full.Depth + 1 : full.Depth;
        if (depth > DepthMax)
            throw new InvalidOperationException($"the hashes of {full.Count} records share {DepthMax} bits");
        IndexPage withoutBit = EmptyPage(depth);
        IndexPage withBit = splits ? EmptyPage(depth) : withoutBit;
        full.CopyFrom(BeginAddress, withoutBit, withBit);
        if (_directory.Length < 1 << depth)
            Volatile.Write(ref _directory, [.. _directory, .. _directory]);
        int bit = 1 << full.Depth;
        for (int at = (int)hash & (bit - 1); at < _directory.Length; at += bit)
            Volatile.Write(ref _directory[at], (at & bit) == 0 ? withoutBit : withBit);
        _spare = full;
    }

    // Replaced pages are used again: as garbage they would stay until the whole heap is collected.
    private IndexPage EmptyPage(int depth)
    {
        IndexPage page = _spare ?? new IndexPage();
        _spare = null;
        Interlocked.Increment(ref _reuses);
        page.Reset(depth);
        return page;
    }
}
