using EtcdNet.Core.Auth;
using EtcdNet.Memory;
using EtcdNet.Protocol;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Core.Watch;

/// <summary>The outcome of one catch-up step, which fetches the next events for watchers that are behind.</summary>
internal enum CatchUpOutcome
{
    /// <summary>The watchers are still behind and need another read of the history.</summary>
    Behind,

    /// <summary>The watchers have caught up. They receive live events after the returned events are written.</summary>
    Joined,

    /// <summary>The required revisions were compacted.</summary>
    Compacted,

    /// <summary>The step must be repeated with <see cref="CatchUpJob.NeededBytes"/> of memory.</summary>
    NeedsMemory,
}

/// <summary>
/// Brings unsynced watchers up to date in bounded steps, off the applier thread. Each stream's writer drives its own
/// steps, so a client that does not read causes no history reads.
/// </summary>
internal sealed class WatchDispatcher(WatchHub hub, IHistory history, SharedHistoryCache past)
{
    /// <summary>The history cache that all streams share.</summary>
    public SharedHistoryCache Past { get; } = past;

    /// <summary>
    /// Runs one catch-up step: takes the job's remaining events from memory and marks its watchers as synced if
    /// possible, and otherwise reads one chunk of history. The returned chunk applies to every watcher of the job,
    /// starting at the job's previous <c>Next</c> revision, and the caller must release it. If the watchers
    /// became synced, the chunk must be written before anything in the stream's queue.
    /// </summary>
    public async ValueTask<(CatchUpOutcome Outcome, HistoryChunk? Piece)> StepAsync(
        CatchUpJob job, MemoryReservation memory, CancellationToken cancellation)
    {
        if (job.Next < history.CompactRevision)
            return (CatchUpOutcome.Compacted, null);
        if (hub.TryJoin(job.Watchers, job.Next, out EventBatch[] missing, out long revision))
            return (CatchUpOutcome.Joined, Last(job, missing, revision));
        try
        {
            if (await Past.GetAsync(job, memory, cancellation) is not { } piece)
                return (CatchUpOutcome.NeedsMemory, null);
            job.IsAtEnd = piece.To == piece.HeaderRevision;
            job.NeededBytes = job.IsAtEnd ? 0 : piece.Bytes + Math.Min(piece.Bytes, hub.Options.CatchUpBytesMax);
            job.HeaderRevision = Math.Max(job.HeaderRevision, piece.HeaderRevision);
            job.Next = piece.To + 1;
            hub.Advance(job.Watchers, job.Next);
            return (CatchUpOutcome.Behind, piece);
        }
        catch (EtcdException refused) when (refused.Code == GrpcStatus.OutOfRange)
        {
            return (CatchUpOutcome.Compacted, null);
        }
    }

    private static HistoryChunk Last(CatchUpJob job, EventBatch[] missing, long revision)
    {
        var events = new List<WatchEvent>();
        var held = new List<EventBatch>();
        foreach (EventBatch batch in missing)
        {
            int before = events.Count;
            AddMatching(job.Range, batch.Events, events);
            if (events.Count > before)
                held.Add(batch);
            else
                batch.Release();
        }
        if (held.Count > 0)
            held[0].Grow((long)events.Capacity * IntPtr.Size);
        var piece = new HistoryChunk(job.Range, job.Next, revision, events)
        {
            HeaderRevision = revision, Bytes = held.Sum(static batch => batch.ApproximateSize), Batches = held,
        };
        job.HeaderRevision = revision;
        job.Next = revision + 1;
        return piece;
    }

    private static void AddMatching(WatchRange range, ReadOnlySpan<WatchEvent> from, List<WatchEvent> events)
    {
        foreach (WatchEvent one in from)
        {
            if (range.Contains(one.Source.KeyValue.Key.Span))
                events.Add(one);
        }
    }
}
