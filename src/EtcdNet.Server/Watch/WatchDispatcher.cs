using EtcdNet.Protocol;
using EtcdNet.Server.Auth;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Server.Watch;

/// <summary>The outcome of one catch-up step, which fetches the next events for watchers that are behind.</summary>
internal enum CatchUpOutcome
{
    /// <summary>The watchers are still behind and need another read of the history.</summary>
    Behind,

    /// <summary>The watchers have caught up. They receive live events after the returned events are written.</summary>
    Joined,

    /// <summary>The required revisions were compacted.</summary>
    Compacted,
}

/// <summary>
/// Brings unsynced watchers up to date in bounded steps, off the applier thread. Each stream's writer drives its own
/// steps, so a client that does not read causes no history reads.
/// </summary>
internal sealed class WatchDispatcher(WatchHub hub, IHistory history, WatchOptions options)
{
    /// <summary>The history cache that all streams share.</summary>
    public SharedHistoryCache Past { get; } = new(history, options);

    /// <summary>Limits how many streams read and send historical events at the same time.</summary>
    public CatchUpLimiter Turns { get; } = new(options.ConcurrentCatchUpsMax);

    /// <summary>
    /// Runs one catch-up step: takes the job's remaining events from memory and marks its watchers as synced if
    /// possible, and otherwise reads one chunk of history. The returned chunk applies to every watcher of the job,
    /// starting at the job's previous <c>Next</c> revision, and is null if that revision was compacted. If the watchers
    /// became synced, the chunk must be written before anything in the stream's queue.
    /// </summary>
    public async ValueTask<(CatchUpOutcome Outcome, HistoryChunk? Piece)> StepAsync(CatchUpJob job, CancellationToken cancellation)
    {
        if (job.Next < history.CompactRevision)
            return (CatchUpOutcome.Compacted, null);
        if (hub.TryJoin(job.Watchers, job.Next, out EventBatch[] missing, out long revision))
            return (CatchUpOutcome.Joined, Last(job, missing, revision));
        try
        {
            HistoryChunk piece = await Past.GetAsync(job.Range, job.Next, job.ReadSize, cancellation);
            job.Adapt(piece, options);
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
        foreach (EventBatch batch in missing)
            AddMatching(job.Range, batch.All.Events, events);
        var piece = new HistoryChunk(job.Range, job.Next, revision, revision, [.. events], isOwner: false);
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
