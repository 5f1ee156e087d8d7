using EtcdNet.Memory;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Core.Watch;

// Writes responses that do not fit in memory. A message starts with its size, so the events are read twice: to measure
// them and to send them. Only one event is in memory at a time.
internal sealed partial class WatchResponseWriter
{
    /// <summary>Enumerates events. It ends early if it may not read a record of the given size.</summary>
    private delegate IEnumerable<StoreEvent> EventSource(Func<int, bool> mayRead);

    /// <summary>Writes events without caching their previous values. It may wait for memory.</summary>
    public ValueTask WriteUnsharedAsync(
        HubWatcher watcher, IEnumerable<WatchEvent> events, long revision, CancellationToken cancellation) =>
        WriteInTwoPassesAsync(watcher, _ => events.Select(static one => one.Source), 0, revision, cancellation);

    /// <summary>Writes a revision of any size directly from the history. It may wait for memory.</summary>
    /// <returns>False if the revision was compacted before anything was written.</returns>
    public async ValueTask<bool> TryWriteRevisionAsync(
        HubWatcher watcher, long revision, long headerRevision, CancellationToken cancellation)
    {
        long cursorBytes = hub.Memory.BytesForCursor(history, idleCursors: 0);
        EventSource events =
            mayRead => WatchHistoryCursor.Enumerate(history, watcher.Range, revision, cursorBytes, mayRead);
        try
        {
            await WriteInTwoPassesAsync(watcher, events, cursorBytes, headerRevision, cancellation);
            return true;
        }
        catch (EtcdException error) when (error.Code == GrpcStatus.OutOfRange)
        {
            return false;
        }
    }

    // A started message cannot be withdrawn, so the stream must end. The client then resumes its watches.
    private static EtcdException Overtaken() =>
        new(GrpcStatus.Unavailable, "etcdnet: a compaction removed events while they were being sent; try again");

    private static IEnumerable<WatchEvent> EventsFor(HubWatcher watcher, IEnumerable<StoreEvent> source) =>
        source.Select(static one => new WatchEvent(one)).Where(one => one.Passes(watcher.Filters));

    private async ValueTask WriteInTwoPassesAsync(
        HubWatcher watcher, EventSource source, long sourceBytes, long revision, CancellationToken cancellation)
    {
        StreamMemory stream = watcher.Stream.Memory;
        using var memory = new MemoryReservation(stream.Account);
        MessagePlan plan = NewPlan(watcher);
        await FlushAsync(cancellation);
        stream.SetDelayed(true);
        try
        {
            for (long needed = sourceBytes + WatchMemory.GuaranteedBytes; needed > memory.Bytes;)
            {
                memory.Release(memory.Bytes);
                await hub.Memory.WaitAsync(stream, memory, needed, cancellation);
                needed = await MeasureAsync(watcher, source, sourceBytes, memory, plan, cancellation);
            }
        }
        finally
        {
            stream.SetDelayed(false);
        }
        memory.IsPacedByClient = true;
        try
        {
            IEnumerable<WatchEvent> events = EventsFor(watcher, source(static _ => true));
            await WriteMessagesAsync(watcher, events, plan, revision, cancellation);
        }
        catch (EtcdException error) when (error.Code == GrpcStatus.OutOfRange)
        {
            throw Overtaken();
        }
    }

    /// <summary>Computes the sizes of the messages, and grows the reservation to fit the largest event.</summary>
    /// <returns>0 on success, or the memory to wait for before another attempt.</returns>
    private async ValueTask<long> MeasureAsync(
        HubWatcher watcher, EventSource source, long sourceBytes, MemoryReservation memory, MessagePlan plan,
        CancellationToken cancellation)
    {
        await hub.Lanes.Medium.EnterAsync(cancellation);
        plan.Clear();
        long sinceYield = 0, awaited = 0;
        foreach (WatchEvent one in EventsFor(watcher, source(TryReserve)))
        {
            if (!TryReserve(one.SizeMax(watcher.PreviousPair)))
                break;
            int size = one.NewMessage(PreviousFrom(watcher)).CalculateSize();
            plan.Add(one.Revision, NestedField.PrefixSize(size) + size);
            if ((sinceYield += size) < hub.Options.CatchUpBytesMax)
                continue;
            sinceYield = 0;
            await hub.Lanes.Medium.YieldAsync(cancellation);
        }
        return awaited;

        bool TryReserve(int size)
        {
            // The margin limits the number of attempts if each event is a little larger than the last.
            long needed = sourceBytes + (2L * size), wanted = needed + (size / 2);
            awaited = needed <= memory.Bytes || memory.TryReserve(wanted - memory.Bytes) ? 0 : wanted;
            return awaited == 0;
        }
    }
}
