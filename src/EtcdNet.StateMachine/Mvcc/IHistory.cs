using EtcdNet.Protocol.Mvccpb;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>Gives lagging watchers access to past events. Thread-safe; it never blocks on the applier.</summary>
public interface IHistory
{
    /// <summary>The newest revision that is visible to readers.</summary>
    long CurrentRevision { get; }

    /// <summary>
    /// The oldest revision that is still readable after compaction, or 0 if nothing has been compacted.
    /// </summary>
    long CompactRevision { get; }

    /// <summary>The memory with which a cursor's work stays proportional to the size of the store.</summary>
    long CursorBytesWanted => 0;

    /// <summary>
    /// Opens a cursor over the events for keys in [key, rangeEnd) with main revisions in [from, to], in revision order.
    /// An empty rangeEnd means the single key, and one zero byte means no upper bound. The cursor uses at most about
    /// <paramref name="bytesMax"/> bytes; with less memory, it scans the index more often.
    /// </summary>
    /// <exception cref="Errors.EtcdException">
    /// Compacted: <paramref name="from"/> is below <see cref="CompactRevision"/>.
    /// </exception>
    IHistoryCursor Open(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> rangeEnd, long from, long to, long bytesMax = 8 << 20);

    /// <summary>
    /// Reads an earlier key-value pair of a key, for prev_kv. Returns null if it has been compacted.
    /// </summary>
    KeyValue? Read(ReadOnlySpan<byte> key, in RecordLocation record);
}

/// <summary>Iterates over past events. Not thread-safe.</summary>
public interface IHistoryCursor : IDisposable
{
    /// <summary>The memory that the cursor holds between reads.</summary>
    long Bytes { get; }

    /// <summary>Returns the size of the next event's record without reading it, or 0 at the end.</summary>
    /// <exception cref="Errors.EtcdException">Compacted, if a compaction has passed the cursor.</exception>
    int PeekRecordBytes();

    /// <summary>
    /// Appends events until at least <paramref name="maxEvents"/> have been added or the end is reached. It stops
    /// within a main revision only if <paramref name="canSplit"/> is set.
    /// </summary>
    /// <returns>The last main revision that was read completely, or the cursor's <c>to</c> at the end.</returns>
    /// <exception cref="Errors.EtcdException">Compacted, if a compaction has passed the cursor.</exception>
    long ReadNext(List<StoreEvent> events, int maxEvents, bool canSplit = false);
}
