using EtcdNet.Memory;
using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// The pages of a checkpoint that recovery does not need to read. Such a page is complete, lies within its store file,
/// and has an intact summary that was built from a page with the checksum that the manifest lists. A summary of earlier
/// contents, such as pages that a crash has rewound, is therefore never used.
/// </summary>
internal sealed class SummarizedPages
{
    private readonly IDisk _disk;
    private readonly Checkpoint _checkpoint;
    private readonly Location?[] _locations;

    private SummarizedPages(IDisk disk, Checkpoint checkpoint) =>
        (_disk, _checkpoint, _locations) = (disk, checkpoint, new Location?[checkpoint.PageChecksums.Count]);

    /// <summary>Reads and validates the summaries of the pages below an address. Ignores unreadable files.</summary>
    internal static SummarizedPages Load(IDisk disk, StoreDevice device, Checkpoint checkpoint, long until)
    {
        var pages = new SummarizedPages(disk, checkpoint);
        byte[] buffer = LargeObjects.NewBytes(PageSummary.BytesMax(checkpoint.PageBits));
        foreach (string path in device.Summaries.Paths())
        {
            try
            {
                using IDiskFile file = disk.Open(path, DiskOpenMode.Read);
                pages.LoadFile(file, device, Math.Min(until, checkpoint.TailAddress), buffer);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // Recovery reads the remaining pages of this file from the store.
            }
        }
        return pages;
    }

    /// <summary>Returns whether the page that contains an address has a summary.</summary>
    internal bool Contains(long address) => IndexOf(address) is var index
        && index >= 0 && index < _locations.Length && _locations[index] is not null;

    /// <summary>Returns the manifest's checksum of the page that contains an address.</summary>
    internal uint ChecksumAt(long address) => _checkpoint.PageChecksums[(int)IndexOf(address)];

    /// <summary>Visits the records from an address to the end of its page. Thread-safe.</summary>
    /// <param name="from">An address in a page that has a summary.</param>
    /// <param name="buffer">Space for the summary.</param>
    /// <param name="visitor">Receives the records.</param>
    /// <exception cref="InvalidDataException">The summary has changed or can no longer be read.</exception>
    internal void Walk(long from, byte[] buffer, PartVisitor visitor)
    {
        Location location = _locations[IndexOf(from)]!;
        ReadOnlySpan<byte> summary;
        try
        {
            using IDiskFile file = _disk.Open(location.Path, DiskOpenMode.Read);
            summary = Read(file, location.Offset, buffer);
        }
        catch (IOException e)
        {
            throw new InvalidDataException(e.Message, e);
        }

        if (summary.IsEmpty || IndexOf(PageSummary.PageAddress(summary)) != IndexOf(from)
            || PageSummary.PageChecksum(summary) != ChecksumAt(from))
            throw new InvalidDataException($"{location.Path} has changed at offset {location.Offset}");
        PageSummary.Walk(summary, _checkpoint.PageBits, from, visitor);
    }

    // Stops at the first summary that does not match. Recovery may replace a file whose first summary is unusable, so
    // the rest of that file must not be in use.
    private void LoadFile(IDiskFile file, StoreDevice device, long until, byte[] buffer)
    {
        ReadOnlySpan<byte> summary;
        for (long offset = 0; !(summary = Read(file, offset, buffer)).IsEmpty; offset += summary.Length)
        {
            long address = PageSummary.PageAddress(summary);
            long end = address + (1L << _checkpoint.PageBits);
            if (IndexOf(address) < 0)
                continue;
            if (IndexOf(address) >= _locations.Length || end > until
                || PageSummary.PageChecksum(summary) != ChecksumAt(address) || !device.Contains(end - 1))
                return;
            _locations[IndexOf(address)] = new Location(file.Path, offset);
        }
    }

    // Returns an empty span unless an intact summary starts at the offset.
    private ReadOnlySpan<byte> Read(IDiskFile file, long offset, byte[] buffer)
    {
        if (file.Read(offset, buffer.AsSpan(0, PageSummary.HeaderBytes)) < PageSummary.HeaderBytes)
            return [];
        Span<byte> summary = buffer.AsSpan(0, PageSummary.SizeOf(buffer, _checkpoint.PageBits));
        return !summary.IsEmpty && file.Read(offset, summary) == summary.Length && PageSummary.IsIntact(summary)
            ? summary : [];
    }

    private long IndexOf(long address) =>
        (address >> _checkpoint.PageBits) - (_checkpoint.BeginAddress >> _checkpoint.PageBits);

    private sealed class Location(string path, long offset)
    {
        public string Path => path;

        public long Offset => offset;
    }
}
