using System.Globalization;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// The files that hold a store's <see cref="PageSummary">page summaries</see>. A file is named after the address of its
/// first page, covers pages of one store file, and is appended to only by the process that created it. The files are a
/// cache: they are never synced, and recovery reads every page that has no valid summary. Thread-safe.
/// </summary>
internal sealed class SummaryFiles
{
    private const string Prefix = "summary.";

    // The saved key index is named like the summary of an address that no store reaches. Releases that cannot read it
    // then still count its size and delete it with the summaries.
    private const long IndexAddress = 1L << 48;

    // The free space, in multiples of the disk reserve, that is needed to write summaries and to keep them. A member
    // starts to reclaim space at 1.5 times the reserve.
    private const long ReservesToWrite = 4;
    private const long ReservesToKeep = 2;

    private readonly IDisk _disk;
    private readonly string _directory;
    private readonly int _segmentBits;
    private readonly long _reserveBytes;
    private readonly List<long> _addresses = [];
    private readonly Lock _lock = new();
    private long _current = -1;
    private long _currentBytes;
    private bool _isDiscarded;
    private bool _hasCreatedIndex;

    /// <param name="disk">The file system.</param>
    /// <param name="directory">The store's directory.</param>
    /// <param name="names">The names in that directory.</param>
    /// <param name="segmentBits">log2 of the size of a store file.</param>
    /// <param name="reserveBytes">The free space below which the member rejects writes.</param>
    internal SummaryFiles(IDisk disk, string directory, IReadOnlyList<string> names, int segmentBits, long reserveBytes)
    {
        (_disk, _directory, _segmentBits) = (disk, directory, segmentBits);
        _reserveBytes = reserveBytes;
        foreach (string name in names)
        {
            if (name.StartsWith(Prefix, StringComparison.Ordinal)
                && long.TryParse(name.AsSpan(Prefix.Length), NumberStyles.AllowHexSpecifier, null, out long address))
                _addresses.Add(address);
        }
    }

    /// <summary>The total size of the files.</summary>
    internal long Bytes
    {
        get
        {
            lock (_lock)
                return _disk.TotalLength(Paths().Where(_disk.FileExists));
        }
    }

    /// <summary>The path of the saved key index, or null.</summary>
    internal string? IndexPath
    {
        get
        {
            lock (_lock)
                return _addresses.Contains(IndexAddress) ? PathOf(IndexAddress) : null;
        }
    }

    /// <summary>Creates the file for the key index, unless disk space is low or the summaries were discarded.</summary>
    internal IDiskFile? TryReserveIndex(long bytes)
    {
        IDiskFile file;
        lock (_lock)
        {
            if (_isDiscarded || !HasSpaceFor(bytes))
                return null;
            file = _disk.Open(PathOf(IndexAddress), DiskOpenMode.Create);
            _addresses.Add(IndexAddress);
            _hasCreatedIndex = true;
        }
        if (file.TryAllocate(bytes))
            return file;
        file.Dispose();
        RemoveIndex(isUrgent: static () => true);
        return null;
    }

    /// <summary>Deletes the saved key index if it exists.</summary>
    internal void RemoveIndex(Func<bool> isUrgent)
    {
        lock (_lock)
        {
            if (!_addresses.Remove(IndexAddress))
                return;
        }
        // A file from an earlier run may belong to another user, so only one from this run is truncated first.
        if (_hasCreatedIndex)
            _disk.DeleteInSteps(PathOf(IndexAddress), isUrgent);
        else
            _disk.Delete(PathOf(IndexAddress));
    }

    /// <summary>Returns the paths of the files.</summary>
    internal List<string> Paths()
    {
        var paths = new List<string>();
        lock (_lock)
        {
            foreach (long address in _addresses)
                paths.Add(PathOf(address));
        }
        return paths;
    }

    /// <summary>Stores the summary of a page, unless disk space is low or the summaries were discarded.</summary>
    /// <exception cref="DiskFailedException">The disk has failed.</exception>
    internal void Append(ReadOnlySpan<byte> summary)
    {
        if (!HasSpaceFor(0))
            return;
        IDiskFile? file = null;
        try
        {
            long offset;
            lock (_lock)
            {
                if (_isDiscarded)
                    return;
                file = OpenFor(PageSummary.PageAddress(summary));
                // Reserve the space first, because a failed write would stop the member.
                if (!file.TryAllocate(_currentBytes + summary.Length))
                {
                    // Start a new file for the next summary, because a file must begin with the page that names it.
                    _current = -1;
                    return;
                }
                offset = _currentBytes;
                file.Write(offset, summary);
                _currentBytes += summary.Length;
            }
            // Otherwise the kernel writes tens of megabytes of summaries at once, which delays WAL syncs.
            file.WriteOut(offset, summary.Length);
        }
        finally
        {
            file?.Dispose();
        }
    }

    /// <summary>Deletes all summaries if their space may soon be needed for writes. Not during recovery.</summary>
    internal void RemoveIfSpaceIsLow()
    {
        lock (_lock)
        {
            if (_addresses.Count > 0 && _disk.FreeBytes(_directory) < ReservesToKeep * _reserveBytes)
                RemoveBelow(int.MaxValue);
        }
    }

    /// <summary>Deletes the summaries of the store files below a file number.</summary>
    internal void RemoveBelow(int segment)
    {
        lock (_lock)
        {
            for (int i = _addresses.Count - 1; i >= 0; i--)
            {
                if (_addresses[i] >> _segmentBits >= segment)
                    continue;
                _disk.Delete(PathOf(_addresses[i]));
                _addresses.RemoveAt(i);
            }
        }
    }

    /// <summary>
    /// Deletes all summaries and stores no more, so that the next startup verifies the entire store. If a power loss
    /// undoes the deletion, the scrub finds the corruption again.
    /// </summary>
    internal void Discard()
    {
        lock (_lock)
        {
            _isDiscarded = true;
            try
            {
                RemoveBelow(int.MaxValue);
            }
            catch (DiskFailedException)
            {
                // The disk has reported the failure, and the caller must still report the corruption.
            }
        }
    }

    private bool HasSpaceFor(long bytes) => _disk.FreeBytes(_directory) - bytes >= ReservesToWrite * _reserveBytes
        && _disk.FreeFiles(_directory) >= 2 * DiskSpaceGuard.ReserveFiles;

    private IDiskFile OpenFor(long page)
    {
        if (_current >> _segmentBits == page >> _segmentBits && _disk.FileExists(PathOf(_current)))
            return _disk.Open(PathOf(_current), DiskOpenMode.ReadWrite);
        (_current, _currentBytes) = (page, 0);
        // An existing file is stale or unreadable. Deleting it also works if this process may not write to it.
        if (_addresses.Contains(page))
            _disk.Delete(PathOf(page));
        else
            _addresses.Add(page);
        return _disk.Open(PathOf(page), DiskOpenMode.Create);
    }

    private string PathOf(long address) =>
        Path.Combine(_directory, string.Create(CultureInfo.InvariantCulture, $"{Prefix}{address:x16}"));
}
