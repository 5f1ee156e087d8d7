using EtcdNet.Core.Auth;
using EtcdNet.Memory;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Core.Watch;

/// <summary>
/// Iterates over the history of a range, up to the revision that was current when the cursor was created. Not
/// thread-safe.
/// </summary>
internal sealed class WatchHistoryCursor : IDisposable
{
    // Smaller records add little to a chunk, so their memory is reserved only after the read.
    private const int UnreservedRecordBytesMax = 16 << 10;

    private readonly IHistory _history;
    private readonly IHistoryCursor _cursor;
    private readonly long _bytesMax;
    private readonly long _end;
    private MemoryReservation? _memory;

    /// <exception cref="InvalidOperationException">The revision is in the future.</exception>
    /// <exception cref="StateMachine.Errors.EtcdException">Compacted.</exception>
    public WatchHistoryCursor(IHistory history, WatchRange range, long next, long bytesMax, long cursorBytes)
    {
        (_history, _bytesMax) = (history, bytesMax);
        (Range, Next, _end) = (range, next, history.CurrentRevision);
        if (_end < next)
            throw new InvalidOperationException($"revision {next} was reported but the history ends at {_end}");
        _cursor = history.Open(range.Key, range.RangeEnd, next, _end, cursorBytes);
    }

    /// <summary>The key range.</summary>
    public WatchRange Range { get; }

    /// <summary>First revision that was not read.</summary>
    public long Next { get; private set; }

    /// <summary>Whether the cursor has stopped between two revisions, before its end.</summary>
    public bool CanContinue { get; private set; }

    /// <summary>The memory that the cursor holds between reads.</summary>
    public long Bytes => _cursor.Bytes;

    /// <summary>
    /// Reads the events of one revision one at a time, until <paramref name="mayRead"/> rejects the size of a record.
    /// </summary>
    /// <exception cref="StateMachine.Errors.EtcdException">Compacted.</exception>
    public static IEnumerable<StoreEvent> Enumerate(
        IHistory history, WatchRange range, long revision, long bytesMax, Func<int, bool> mayRead)
    {
        using IHistoryCursor cursor = history.Open(range.Key, range.RangeEnd, revision, revision, bytesMax);
        var read = new List<StoreEvent>(1);
        for (long done = 0; done < revision && mayRead(cursor.PeekRecordBytes()); read.Clear())
        {
            done = cursor.ReadNext(read, 1, canSplit: true);
            if (read.Count > 0)
                yield return read[0];
        }
    }

    /// <summary>Reads the next complete revisions, and stops before one that is too large for memory.</summary>
    /// <param name="options">The limits of a chunk.</param>
    /// <param name="withPrevious">Whether to read the previous values too.</param>
    /// <param name="tryReserve">Reserves the chunk's total size before a large record is read.</param>
    /// <returns>Null if <paramref name="tryReserve"/> failed. The cursor must then be disposed.</returns>
    /// <exception cref="StateMachine.Errors.EtcdException">Compacted, when compaction overtook the cursor.</exception>
    public HistoryChunk? Read(WatchOptions options, bool withPrevious, Func<long, bool> tryReserve)
    {
        var events = new List<WatchEvent>();
        var read = new List<StoreEvent>(1);
        long bytes = Range.Key.Length + Range.RangeEnd.Length;
        (int Count, long Bytes) complete = (0, bytes);
        long last;
        do
        {
            read.Clear();
            int size = _cursor.PeekRecordBytes();
            if (size > UnreservedRecordBytesMax && !tryReserve(bytes + (2L * size)))
                return null;
            last = _cursor.ReadNext(read, 1, canSplit: true);
            if (read is not [var source])
                break;
            if (source.Revision.Main < Next || source.Revision.Main > _end)
                throw new InvalidOperationException($"reading revisions {Next}-{_end} returned {source.Revision}");
            events.Add(new WatchEvent(source));
            bytes += source.Footprint;
            if (withPrevious && source.Previous is { } previous)
            {
                if (previous.Size > UnreservedRecordBytesMax && !tryReserve(bytes + events[^1].SizeMax(withPrevious)))
                    return null;
                bytes += events[^1].Encode(_history).Length;
            }
            if (last >= source.Revision.Main)
                complete = (events.Count, bytes);
        }
        while (complete.Count < events.Count
            ? bytes - complete.Bytes <= _bytesMax
            : last < _end && bytes < options.CatchUpBytesMax && events.Count < options.CatchUpEventsMax);
        bool isSplit = events.Count > 0 && events[^1].Revision > last;
        bool isOversized = isSplit && complete.Count == 0;
        if (isSplit)
            (events, bytes) = (events[..complete.Count], complete.Bytes);
        var piece = new HistoryChunk(Range, Next, isOversized ? last + 1 : last, events)
        {
            HeaderRevision = _end, Bytes = bytes, HasPrevious = withPrevious, IsOversized = isOversized,
        };
        (Next, CanContinue) = (last + 1, !isSplit && last < _end);
        return piece;
    }

    /// <summary>Counts the cursor's own memory, before it is kept for another read.</summary>
    public void Charge(MemoryBudget budget)
    {
        _memory ??= new MemoryReservation(budget.Internal);
        _memory.Charge(_cursor.Bytes - _memory.Bytes);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _cursor.Dispose();
        _memory?.Dispose();
    }
}
