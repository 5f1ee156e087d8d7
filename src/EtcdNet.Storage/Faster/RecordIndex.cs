namespace EtcdNet.Storage.Faster;

/// <summary>
/// Maps key hashes to record locations. It uses extendible hashing, so it grows one page at a time and lookups take
/// constant time. It stores no keys, so a reader must compare the key in the record. One thread adds. Readers may run
/// on any thread and never wait for it.
/// </summary>
internal sealed class RecordIndex
{
    // The maximum number of hash bits that select a page. It is enough for tens of billions of records.
    private const int DepthMax = 24;

    private IndexPage[] _directory = [new()];
    private IndexPage? _spare;
    private long _reuses;

    /// <summary>
    /// Records below this address were collected. Their slots are reclaimed when a page fills up. Writer thread only.
    /// </summary>
    internal long BeginAddress { get; set; }

    /// <summary>
    /// Returns the newest record that has the given hash and lies below the given address. That record may already have
    /// been collected. The result has address 0 if there is no match.
    /// </summary>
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

    /// <summary>
    /// Returns the hash chain link for a new record (see <see cref="RecordLinks"/>): the address of the newest
    /// uncollected record whose hash has the same bits under the mask, or <c>RecordLinks.None</c>. Writer thread only.
    /// </summary>
    internal long LinkOf(ulong hash, ulong mask)
    {
        long address = PageOf(hash).Find(hash, mask, long.MaxValue).Address;
        return address > 0 && address >= BeginAddress ? address : RecordLinks.None;
    }

    /// <summary>Adds a record, which must already be readable. Writer thread only.</summary>
    internal void Add(ulong hash, RecordPlace place)
    {
        if (place.Address is <= 0 or >= 1L << 48 || place.Bytes <= 0 || (place.Address | (uint)place.Bytes) % 8 != 0)
            throw new InvalidOperationException($"a record of {place.Bytes} bytes cannot be at address {place.Address}");
        IndexPage page;
        while ((page = PageOf(hash)).Count == IndexPage.CountMax)
            RebuildPage(page, hash);
        page.Add(hash, place);
    }

    private IndexPage PageOf(ulong hash)
    {
        IndexPage[] directory = Volatile.Read(ref _directory);
        return Volatile.Read(ref directory[(int)hash & (directory.Length - 1)]);
    }

    /// <summary>
    /// Replaces a full page with a copy that omits collected records, or splits it if that frees too little.
    /// </summary>
    private void RebuildPage(IndexPage full, ulong hash)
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

    // Reuses replaced pages, which would otherwise stay in memory until the next full GC.
    private IndexPage EmptyPage(int depth)
    {
        IndexPage page = _spare ?? new IndexPage();
        _spare = null;
        Interlocked.Increment(ref _reuses);
        page.Reset(depth);
        return page;
    }
}
