using System.Collections.Concurrent;
using System.Globalization;
using EtcdNet.Storage.Disk;
using FASTER.core;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// The FASTER device for the store's files. Reads and writes are synchronous, and a failed write throws and disables
/// the disk. A new file's directory entry becomes durable in <see cref="Sync"/>. Only <see cref="RemoveBelow"/> deletes
/// files, because an older checkpoint may need data that FASTER no longer uses.
/// </summary>
internal sealed class StoreDevice : StorageDeviceBase
{
    internal const int Sector = 4096;
    internal const string NotWhatWasWritten = "it does not hold what was written there";
    private readonly IDisk _disk;
    private readonly string _directory;
    private readonly ConcurrentDictionary<int, IDiskFile> _files = new();
    private readonly SectorChecksums _checksums;
    private readonly Lock _writing = new();
    private readonly Dictionary<int, (long From, long To)> _dirty = [];
    private readonly Lock _lock = new();
    private readonly WrittenRanges _written = new();
    private readonly WriteOutQueue _writeOut;
    private DiskFailedException? _failure;
    private StoreCorruptedException? _corruption;

    // The calling thread's first failed read. FASTER cannot be notified of a failed read, so the code that called
    // FASTER checks this afterwards. A thread-static field works because all reads are synchronous.
    [ThreadStatic]
    private static StoreCorruptedException? t_readFailure;
    private readonly Func<bool> _isUrgent;
    private bool _isUrgentNow;
    private int _firstKept;
    private long _holeEnd;
    private bool _namesDirty;

    internal StoreDevice(IDisk disk, string directory, int segmentBits, long reserveBytes)
        : base(Path.Combine(directory, "log"), Sector, Devices.CAPACITY_UNSPECIFIED)
    {
        (_disk, _directory, SegmentBits) = (disk, directory, segmentBits);
        _checksums = new SectorChecksums(segmentBits, Sector);
        _isUrgent = () => IsUrgent;
        _writeOut = new WriteOutQueue(Fail);
        IReadOnlyList<string> names = [.. disk.List(directory).Where(static name => OwnFiles.Store.IsMatch(name))];
        Summaries = new SummaryFiles(disk, directory, names, segmentBits, reserveBytes);
        foreach (string name in names)
        {
            if (TryParse(name, out int segment))
                _files[segment] = disk.Open(Path.Combine(directory, name), DiskOpenMode.ReadWrite);
        }

        // A killed process may have left directory entries that are visible but not durable.
        _namesDirty = !_files.IsEmpty;
    }

    internal int SegmentBits { get; }

    /// <summary>The summaries of this store's pages.</summary>
    internal SummaryFiles Summaries { get; }

    /// <summary>The pages that startup skipped, or null. Set it before FASTER opens the device.</summary>
    internal UnverifiedPages? Unverified { get; set; }

    /// <summary>The first error that was passed to <see cref="ReportCorruption"/>, or null.</summary>
    internal StoreCorruptedException? Corruption => Volatile.Read(ref _corruption);

    /// <summary>
    /// Returns the address below which FASTER's records are immutable. FASTER writes complete sectors, so a write may
    /// end with space for future records. Only data below this address counts as written.
    /// </summary>
    internal Func<long> FinalUntil { get; set; } = static () => 0;

    /// <summary>Whether a caller is waiting for a sync or removal, which disables throttling.</summary>
    internal bool IsUrgent
    {
        get => Volatile.Read(ref _isUrgentNow);
        set => Volatile.Write(ref _isUrgentNow, value);
    }

    /// <summary>Everything below this address was handed to the disk in its final form.</summary>
    internal long WrittenUntil => _written.Until;

    /// <summary>The total size of all files.</summary>
    internal long FileBytes => _files.Values.Sum(file => file.Length) + Summaries.Bytes;

    internal static string SegmentName(int segment) => string.Create(CultureInfo.InvariantCulture, $"log.{segment:x8}");

    /// <summary>Sets the address at which writing resumes after recovery.</summary>
    internal void StartAt(long address) => _written.StartAt(address);

    public override unsafe void WriteAsync(
        IntPtr sourceAddress, int segmentId, ulong destinationAddress, uint numBytesToWrite, DeviceIOCompletionCallback callback, object context)
    {
        long start = ((long)segmentId << SegmentBits) + (long)destinationAddress;
        long final = Math.Min(start + numBytesToWrite, FinalUntil()); // must be read before the bytes are
        var bytes = new ReadOnlySpan<byte>((void*)sourceAddress, (int)numBytesToWrite);
        try
        {
            IDiskFile file = FileForWriting(segmentId);
            lock (_writing)
            {
                file.Write((long)destinationAddress, bytes);
                _checksums.Note(segmentId, (long)destinationAddress, bytes);
            }
        }
        catch (DiskFailedException e)
        {
            Fail(e);
            throw;
        }

        NoteDirty(segmentId, (long)destinationAddress, numBytesToWrite);
        if (final > start)
            _written.Add(start, final - start);
        callback(0, numBytesToWrite, context);
    }

    public override unsafe void ReadAsync(
        int segmentId, ulong sourceAddress, IntPtr destinationAddress, uint readLength, DeviceIOCompletionCallback callback, object context)
    {
        ReadVerified(segmentId, (long)sourceAddress, new Span<byte>((void*)destinationAddress, (int)readLength));
        callback(0, readLength, context);
    }

    /// <summary>
    /// Returns and clears the calling thread's first read failure since the last call, or returns null. FASTER received
    /// zeros instead of the unreadable data.
    /// </summary>
    internal static StoreCorruptedException? TakeReadFailure()
    {
        StoreCorruptedException? failure = t_readFailure;
        t_readFailure = null;
        return failure;
    }

    /// <summary>Records a read failure of the calling thread for <see cref="TakeReadFailure"/>.</summary>
    internal static void NoteReadFailure(StoreCorruptedException failure) => t_readFailure ??= failure;

    /// <summary>Records the checksums of sectors that were verified at startup.</summary>
    /// <param name="address">A sector-aligned address.</param>
    /// <param name="bytes">Complete sectors.</param>
    internal void Learn(long address, ReadOnlySpan<byte> bytes) =>
        _checksums.Note((int)(address >> SegmentBits), address & ((1L << SegmentBits) - 1), bytes);

    /// <summary>Records the sector checksums of a page that was verified after startup.</summary>
    internal void Learn(long address, uint[] checksums) =>
        _checksums.Note((int)(address >> SegmentBits), address & ((1L << SegmentBits) - 1), checksums);

    /// <summary>Returns whether the file for an address exists and is long enough to contain it.</summary>
    internal bool Contains(long address) => _files.TryGetValue((int)(address >> SegmentBits), out IDiskFile? file)
        && file.Length > (address & ((1L << SegmentBits) - 1));

    /// <summary>
    /// Records confirmed corruption and makes the next startup verify the entire store. Call it before the error can
    /// stop the member. Otherwise the member could restart, skip the corrupt page and fail on it again, indefinitely.
    /// </summary>
    internal void ReportCorruption(StoreCorruptedException corruption)
    {
        Summaries.Discard();
        Interlocked.CompareExchange(ref _corruption, corruption, null);
    }

    /// <summary>Verifies one page that startup skipped. Returns false if none is left or the page is corrupt.</summary>
    internal bool VerifyNextPage()
    {
        try
        {
            return Unverified?.VerifyNext() ?? false;
        }
        catch (StoreCorruptedException corruption)
        {
            ReportCorruption(corruption);
            return false;
        }
    }

    /// <summary>Creates a corruption error with the file and offset of an address.</summary>
    internal StoreCorruptedException Damaged(long address, string found) =>
        new(PathOf((int)(address >> SegmentBits)), address & ((1L << SegmentBits) - 1), found);

    /// <summary>Throws if a write has failed on any thread, so that the caller does not wait for that page.</summary>
    internal void ThrowIfFailed()
    {
        if (Volatile.Read(ref _failure) is { } failure)
            throw new DiskFailedException(failure.Operation, failure.Path, "an earlier write of the store failed", failure);
    }

    /// <summary>
    /// Evicts data after the checkpoint's tail from the page cache, because its sync may have failed. Call it at
    /// startup, before any read.
    /// </summary>
    internal void DropCacheAfter(long address)
    {
        foreach ((int segment, IDiskFile file) in _files)
        {
            long offset = Math.Clamp(address - ((long)segment << SegmentBits), 0, 1L << SegmentBits);
            // Only clean pages are evicted, and the writer may have changed a page again before the failure of its
            // writeback was reported.
            if (offset < file.Length)
                file.Sync();
            file.DropCache(offset);
        }
    }

    /// <summary>
    /// Writes back the data from an address on, in steps without pauses. This includes data that is written meanwhile,
    /// so that a following <see cref="Sync"/> has little to write. The caller must eventually stop the writer.
    /// </summary>
    internal void WriteOutFrom(long address)
    {
        const long StepBytes = 1 << 20;
        long segmentBytes = 1L << SegmentBits;
        while (WrittenUntil - address is > 0 and var left)
        {
            long offset = address & (segmentBytes - 1);
            long length = Math.Min(Math.Min(StepBytes, left), segmentBytes - offset);
            if (_files.TryGetValue((int)(address >> SegmentBits), out IDiskFile? file))
                file.WriteOut(offset, length);
            address += length;
        }
    }

    /// <summary>Makes all written data and the files' directory entries durable.</summary>
    internal void Sync()
    {
        KeyValuePair<int, (long From, long To)>[] dirty;
        bool names;
        lock (_lock)
        {
            dirty = [.. _dirty];
            _dirty.Clear();
            names = _namesDirty;
            _namesDirty = false;
        }

        foreach ((int segment, (long from, long to)) in dirty)
        {
            if (_files.TryGetValue(segment, out IDiskFile? file))
                file.SyncInSteps(from, to, _isUrgent);
        }

        _writeOut.WaitForReport();
        ThrowIfFailed();
        if (names)
            _disk.SyncDirectory(_directory);
    }

    /// <summary>
    /// Frees the space below an address. It deletes the files that lie entirely below the address, and punches a hole
    /// at the start of the next file. Deleting alone is not enough: the file size is fixed when a store is created, and
    /// may exceed the free space if the store has moved to a smaller disk. Checkpointer thread only.
    /// </summary>
    /// <param name="address">The start of the oldest needed page. Recovery reads complete pages.</param>
    internal void RemoveBelow(long address)
    {
        int first = (int)(address >> SegmentBits);
        bool removed = false;
        lock (_lock)
            _firstKept = Math.Max(_firstKept, first);
        Unverified?.ForgetBelow(address);
        Summaries.RemoveBelow(first);
        foreach ((int segment, IDiskFile file) in _files)
        {
            if (segment >= first)
                continue;
            // Drop the checksums first, so that a late reader does not report the missing file as corrupt.
            _checksums.Forget(segment);
            if (!_files.TryRemove(segment, out _))
                continue;
            file.Dispose();
            _disk.DeleteInSteps(PathOf(segment), _isUrgent);
            removed = true;
        }

        if (removed)
            _disk.SyncDirectory(_directory);
        PunchHole(first, address);
    }

    /// <summary>Reads from an address without verification. The caller must verify the bytes.</summary>
    /// <exception cref="StoreCorruptedException">The read failed.</exception>
    internal int ReadAt(long address, Span<byte> target)
    {
        try
        {
            return Read((int)(address >> SegmentBits), address & ((1L << SegmentBits) - 1), target);
        }
        catch (IOException e)
        {
            throw Damaged(address, e.Message);
        }
    }

    /// <summary>Reads complete sectors from one file and verifies their checksums.</summary>
    /// <exception cref="StoreCorruptedException">A sector is corrupt or unreadable.</exception>
    internal void ReadVerified(long address, Span<byte> target)
    {
        TakeReadFailure();
        ReadVerified((int)(address >> SegmentBits), address & ((1L << SegmentBits) - 1), target);
        if (TakeReadFailure() is { } failure)
            throw failure;
    }

    // Ignores FASTER's removals, because a checkpoint may still need the segment.
    public override void RemoveSegmentAsync(int segment, AsyncCallback callback, IAsyncResult result) => callback(result);

    public override void Dispose()
    {
        Unverified?.ForgetBelow(long.MaxValue);
        _writeOut.Dispose();
        foreach (IDiskFile file in _files.Values)
            file.Dispose();
    }

    private void Fail(DiskFailedException failure) => Interlocked.CompareExchange(ref _failure, failure, null);

    private void NoteDirty(int segment, long offset, long length)
    {
        lock (_lock)
        {
            (long from, long to) = _dirty.GetValueOrDefault(segment, (offset, offset));
            _dirty[segment] = (Math.Min(from, offset), Math.Max(to, offset + length));
        }

        if (_files.TryGetValue(segment, out IDiskFile? file))
            _writeOut.Add(file, offset, length);
    }

    private void PunchHole(int segment, long end)
    {
        long start = Math.Max(_holeEnd, (long)segment << SegmentBits);
        if (start >= end || !_files.TryGetValue(segment, out IDiskFile? file))
            return;
        long offset = start - ((long)segment << SegmentBits);
        // Drop the checksums first, so that a concurrent reader does not report the hole as corruption.
        _checksums.Forget(segment, offset, end - start);
        if (!file.TryPunchHoleInSteps(offset, end - start, _isUrgent))
            return;
        // Sync to make the space available: journaling file systems reuse freed blocks only after a journal commit.
        file.Sync();
        _holeEnd = end;
    }

    private static bool TryParse(string name, out int segment)
    {
        segment = 0;
        return name.StartsWith("log.", StringComparison.Ordinal)
            && int.TryParse(name.AsSpan(4), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out segment);
    }

    private string PathOf(int segment) => Path.Combine(_directory, SegmentName(segment));

    // A read may cover data that does not exist: FASTER guesses record lengths and reads past the end, and a slow
    // reader may access a file that collection has deleted. Such a reader gets zeros, finds no record and retries.
    private void ReadVerified(int segment, long offset, Span<byte> target)
    {
        try
        {
            long address = ((long)segment << SegmentBits) + offset;
            Unverified?.Verify(address, address + target.Length);
        }
        catch (StoreCorruptedException corruption)
        {
            target.Clear();
            FailRead(corruption);
            return;
        }

        if (TryRead(segment, offset, target) is null)
            return;
        // The error may be transient, or the read may have overlapped a concurrent write.
        StoreCorruptedException? failure;
        lock (_writing)
            failure = TryRead(segment, offset, target);
        if (failure is not null)
            FailRead(failure);
    }

    private void FailRead(StoreCorruptedException corruption)
    {
        ReportCorruption(corruption);
        NoteReadFailure(corruption);
    }

    // Returns the error, or null if the data is intact.
    private StoreCorruptedException? TryRead(int segment, long offset, Span<byte> target)
    {
        try
        {
            target[Read(segment, offset, target)..].Clear();
            long wrong = _checksums.Censor(segment, offset, target);
            return wrong < 0 ? null : new StoreCorruptedException(PathOf(segment), wrong, NotWhatWasWritten);
        }
        catch (IOException e)
        {
            target.Clear();
            return new StoreCorruptedException(PathOf(segment), offset, e.Message);
        }
    }

    private int Read(int segment, long offset, Span<byte> target)
    {
        if (!_files.TryGetValue(segment, out IDiskFile? file))
            return 0;
        try
        {
            return file.Read(offset, target);
        }
        catch (ObjectDisposedException)
        {
            return 0;
        }
    }

    private IDiskFile FileForWriting(int segment)
    {
        if (_files.TryGetValue(segment, out IDiskFile? file))
            return file;
        lock (_lock)
        {
            if (_files.TryGetValue(segment, out file))
                return file;
            if (segment < _firstKept)
                throw new InvalidOperationException($"segment {segment} of the store was removed and is written again");
            file = _disk.Open(PathOf(segment), DiskOpenMode.Create);
            _files[segment] = file;
            _namesDirty = true;
            return file;
        }
    }
}
