using EtcdNet.Raft;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.WriteAhead;

/// <summary>
/// Reads committed entries from the segment files while the WAL is being written. Thread-safe. A read needs a 1 MiB
/// buffer in addition to the entries that it returns. Use <see cref="Wal.Holds"/> to keep entries readable.
/// </summary>
public sealed class WalEntryReader
{
    /// <summary>What each entry counts towards the size limit of a read in addition to its data.</summary>
    public const int EntryOverheadBytes = 64;

    private readonly IDisk _disk;
    private readonly string _directory;
    private readonly WalIndex _index;

    internal WalEntryReader(IDisk disk, string directory, WalIndex index) =>
        (_disk, _directory, _index) = (disk, directory, index);

    /// <summary>The lowest readable index, or <see cref="LastIndex"/> + 1 if the WAL is empty. Does no IO.</summary>
    public ulong FirstIndex => _index.FirstIndex;

    /// <summary>The highest durable index. That entry is not necessarily committed. Does no IO.</summary>
    public ulong LastIndex => _index.LastIndex;

    /// <summary>
    /// Reads a prefix of the entries [<paramref name="low"/>, <paramref name="high"/>): as many as fit in
    /// <paramref name="maxBytes"/> and are intact, and at least one. The caller must know that the entries are durable
    /// and committed, which is true up to the applied index. Other entries may be overwritten during the read.
    /// </summary>
    /// <exception cref="LogCompactedException"><paramref name="low"/> is below <see cref="FirstIndex"/>.</exception>
    /// <exception cref="LogUnavailableException">The range extends past <see cref="LastIndex"/>.</exception>
    /// <exception cref="IOException">The first entry cannot be read or is damaged.</exception>
    public IReadOnlyList<Entry> Read(ulong low, ulong high, ulong maxBytes)
    {
        if (high > LastIndex + 1)
            throw new LogUnavailableException();
        using var scan = new Scan(this, low, high, maxBytes);
        try
        {
            while (!scan.IsComplete && _index.Locate(scan.Next) is { } extent)
                scan.Read(extent);
        }
        catch (IOException) when (scan.Entries.Count > 0 || low < FirstIndex)
        {
            // If some entries were read, return them and let the next read report the error. Otherwise the segment was
            // removed during this read, which is reported as compaction.
        }

        return scan.Entries.Count > 0 || low >= high ? scan.Entries : throw new LogCompactedException();
    }

    /// <summary>The state of one read.</summary>
    private sealed class Scan(WalEntryReader owner, ulong low, ulong high, ulong maxBytes) : IDisposable
    {
        private readonly WalSegmentWindow _window = new();
        private IDiskFile? _file;
        private string? _segment;
        private uint _seed;
        private ulong _bytes;

        public List<Entry> Entries { get; } = [];

        public ulong Next => low + (ulong)Entries.Count;

        public bool IsComplete => Next >= high || _bytes > maxBytes;

        public void Read(WalExtent extent)
        {
            if (extent.Segment != _segment)
                Open(extent.Segment);
            long offset = extent.Offset;
            ulong expected = extent.First;
            while (!IsComplete && Next < extent.End)
            {
                ReadOnlySpan<byte> frame = _window.ReadFrame(offset);
                if (frame.IsEmpty || !WalFrame.IsValid(frame, _seed))
                    throw Damaged(offset, $"expected entry {expected}, found an invalid record");
                if (WalFrame.Type(frame) == WalRecordType.Entry)
                {
                    ReadOnlySpan<byte> payload = WalFrame.Payload(frame);
                    ulong index = WalRecord.ReadEntryIndex(payload);
                    if (index != expected)
                        throw Damaged(offset, $"expected entry {expected}, found entry {index}");
                    if (expected++ == Next)
                        Add(payload);
                }

                offset += frame.Length;
            }
        }

        public void Dispose()
        {
            _file?.Dispose();
            _window.Dispose();
        }

        private void Add(ReadOnlySpan<byte> payload)
        {
            _bytes += (ulong)(payload.Length - WalRecord.EntryHeaderBytes + EntryOverheadBytes);
            if (_bytes <= maxBytes || Entries.Count == 0)
                Entries.Add(WalRecord.ReadEntry(payload));
        }

        private void Open(string segment)
        {
            _file?.Dispose();
            (_file, _segment) = (null, segment);
            _file = owner._disk.Open(Path.Combine(owner._directory, segment), DiskOpenMode.Read);
            Span<byte> bytes = stackalloc byte[WalSegmentHeader.Bytes];
            if (WalSegmentHeader.TryRead(bytes[.._file.Read(0, bytes)], out WalSegmentHeader header) is { } problem)
                throw Damaged(0, problem);
            if (header.FileName != segment)
                throw Damaged(0, $"its header belongs to {header.FileName}");
            _seed = header.Seed;
            _window.Attach(_file, _file.Length);
        }

        private IOException Damaged(long offset, string problem) =>
            new($"write-ahead log {_file?.Path} is damaged at offset {offset}: {problem}");
    }
}
