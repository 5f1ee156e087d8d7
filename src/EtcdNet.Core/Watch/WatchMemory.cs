using System.Diagnostics.CodeAnalysis;
using EtcdNet.Memory;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Core.Watch;

/// <summary>Counts live events in the memory budget, and derives all byte limits of watches. Thread-safe.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The reservation is empty when no events are held.")]
internal sealed class WatchMemory(MemoryBudget budget, WatchOptions options, TimeProvider time)
{
    /// <summary>The events that a stream can always hold, so that small ones flow during a shortage.</summary>
    public const int GuaranteedBytes = 4 << 10;

    // The budget has a global lock, so live events reach it in whole steps.
    private const long StepBytes = 64 << 10;

    private readonly Lock _gate = new();
    private readonly MemoryReservation _reservation = new(budget.Internal);
    private long _live;
    private long _grown;

    /// <summary>
    /// How many more bytes of live events may be retained; negative if there are too many. They cannot wait for their
    /// turn, so they may overdraw the budget slightly. They leave room for the largest reservation, because a stream
    /// holds its queue while it waits for one.
    /// </summary>
    public long Room => Math.Min(
        MemoryShares.Data.LiveEvents.Of(budget.DataBytes) - Volatile.Read(ref _live),
        Free + MemoryShares.Data.LiveOverdraft.Of(budget.DataBytes));

    /// <summary>
    /// The part of <see cref="Room"/> for cached previous values. They do not count toward the limit of a queue, so
    /// a stalled stream could otherwise take all room.
    /// </summary>
    public long RoomToGrow => Math.Min(Room, BufferShare - Volatile.Read(ref _grown));

    /// <summary>Whether there is enough memory to read ahead.</summary>
    public bool HasSpare => Free >= MemoryShares.Data.Spare.Of(budget.DataBytes);

    /// <summary>The limit on the events that the applier creates at a time.</summary>
    public long AppliedBytesMax => MemoryShares.Data.AppliedEvents.Of(budget.DataBytes);

    /// <summary>The size of a queue or cache. A larger one would not be faster.</summary>
    public long BufferBytes => Math.Min(BufferShare, 16 << 20);

    /// <summary>The most matches between one revision's events and distinct ranges. Each takes 16 bytes.</summary>
    public long MatchesMax => BufferShare / 16;

    /// <summary>The history that a stream collects before it sends a response.</summary>
    public long GatheredBytesMax => Math.Min(BufferShare, 64 << 20);

    /// <summary>The limit on a revision that is read into memory as a whole.</summary>
    public long ReadBytesMax => MemoryShares.Data.HistoryReaders.Of(budget.DataBytes)
        / (options.HistoryReadersMax + SharedHistoryCache.LargeIdleCursorsMax);

    private long BufferShare => MemoryShares.Data.WatchBuffer.Of(budget.DataBytes);

    private long Free => budget.DataBytes - budget.Reserved - budget.Buffered;

    /// <summary>Returns the limit on a new history cursor. The more are idle, the smaller it is.</summary>
    public long BytesForCursor(IHistory history, int idleCursors) => 2 * Math.Max(
        Math.Min(ReadBytesMax, 8 << 20),
        Math.Min(history.CursorBytesWanted, MemoryShares.Data.HistoryCursor.Of(budget.DataBytes))) / (2 + idleCursors);

    /// <summary>Reserves memory for a stream's writer, which keeps its turn for as long as it waits.</summary>
    /// <exception cref="MemoryBudgetException">
    /// The budget's queue has stopped and the stream holds events, which may be what blocks it. The stream must end.
    /// </exception>
    public async ValueTask WaitAsync(
        StreamMemory stream, MemoryReservation memory, long bytes, CancellationToken cancellation)
    {
        Task waiting = memory.WaitAsync(bytes, cancellation).AsTask();
        while (!waiting.IsCompleted)
        {
            long served = budget.TurnsServed;
            await waiting.WaitAsync(MemoryBudget.WaitLimit, time, CancellationToken.None)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!waiting.IsCompleted && stream.Held > GuaranteedBytes && budget.TurnsServed == served)
                throw new MemoryBudgetException();
        }
        await waiting;
    }

    /// <summary>Like <see cref="Add"/>, for memory that a batch gains after its creation.</summary>
    public void Grow(long bytes)
    {
        Interlocked.Add(ref _grown, bytes);
        Add(bytes);
    }

    /// <summary>Counts memory that exists already or, if negative, was released.</summary>
    public void Add(long bytes)
    {
        long total = Interlocked.Add(ref _live, bytes);
        if (total / StepBytes == (total - bytes) / StepBytes)
            return;
        lock (_gate)
            _reservation.Charge((Volatile.Read(ref _live) & -StepBytes) - _reservation.Bytes);
    }
}
