using System.Diagnostics;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Server.Calls;

namespace EtcdNet.Server.Watch;

/// <summary>
/// The only writer of a stream. It alternates between writing queued responses and running catch-up steps for unsynced
/// watchers. Historical events are written before anything that was queued after the watcher became synced, so each
/// watcher sees revisions in order.
/// </summary>
internal sealed class WatchSessionWriter(WatchHub hub, WatchStream stream, IHeaderSource headers, WatchResponseWriter output)
{
    /// <summary>
    /// The number of catch-up steps between two checks of the response queue, so that catching up and queued responses
    /// do not starve each other.
    /// </summary>
    private const int StepsPerRound = 8;

    /// <summary>
    /// The maximum capacity that the list of unsynced watchers keeps between iterations of the write loop.
    /// </summary>
    private const int KeptCapacityMax = 64;

    private readonly Queue<CatchUpJob> _jobs = new();

    // What has been written since ReportBatch last updated the send metrics.
    private long _events;
    private bool _hasControl;
    private bool _hasProgress;

    /// <summary>Runs until cancelled or until the client cannot be written to.</summary>
    public async Task RunAsync(CancellationToken cancellation)
    {
        var queue = new ResponseQueue();
        List<HubWatcher> behind = [];
        try
        {
            while (!cancellation.IsCancellationRequested)
            {
                stream.TakeAll(ref queue, ref behind);
                long started = Stopwatch.GetTimestamp();
                for (int i = 0; i < queue.Count; i++)
                    await WriteAsync(queue[i], cancellation);
                AddJobs(behind);
                queue.Clear();
                behind = Emptied(behind);
                await output.FlushAsync(cancellation);
                ReportBatch(started);
                for (int step = 0; step < StepsPerRound && _jobs.Count > 0; step++)
                    await hub.Dispatcher.Turns.TakeAsync(() => StepAsync(_jobs.Dequeue(), cancellation), cancellation);
                if (_jobs.Count == 0)
                    await stream.WaitForWorkAsync();
            }
        }
        finally
        {
            foreach (CatchUpJob job in _jobs)
                job.Dispose();
        }
    }

    /// <summary>Clears a list, or replaces it if it has grown large, to limit the memory per stream.</summary>
    private static List<HubWatcher> Emptied(List<HubWatcher> list)
    {
        if (list.Capacity > KeptCapacityMax)
            return [];
        list.Clear();
        return list;
    }

    private ValueTask WriteAsync(QueuedResponse queued, CancellationToken cancellation)
    {
        if (queued.Slice is { } slice)
        {
            _events += slice.Count;
            return output.WriteEventsAsync((HubWatcher)queued.Target, slice, slice.Events[0].Revision, cancellation);
        }
        var response = (WatchResponse)queued.Target;
        if (response.Created || response.Canceled)
            _hasControl = true;
        else
            _hasProgress = true;
        return output.WriteControlAsync(response, cancellation);
    }

    private void ReportBatch(long started)
    {
        if (hub.SendObserver is { } observer && (_events > 0 || _hasControl || _hasProgress))
        {
            TimeSpan took = Stopwatch.GetElapsedTime(started);
            if (_events > 0)
                observer.EventsSent(_events, took);
            if (_hasControl)
                observer.ControlSent(took);
            if (_hasProgress)
                observer.ProgressSent(took);
        }
        (_events, _hasControl, _hasProgress) = (0, false, false);
    }

    private void AddJobs(List<HubWatcher> behind)
    {
        if (behind.Count == 0)
            return;
        foreach (var equal in behind.GroupBy(static watcher => (watcher.Range, watcher.NextRevision)))
        {
            var job = new CatchUpJob(equal.Key.Range, equal.Key.NextRevision, hub.Dispatcher.Past, hub.Options);
            job.Watchers.AddRange(equal);
            _jobs.Enqueue(job);
        }
    }

    private async ValueTask StepAsync(CatchUpJob job, CancellationToken cancellation)
    {
        bool keep = false;
        try
        {
            hub.DropClosed(job.Watchers);
            if (job.Watchers.Count == 0)
                return;
            long next = job.Next;
            (CatchUpOutcome outcome, HistoryChunk? piece) = await hub.Dispatcher.StepAsync(job, cancellation);
            long started = Stopwatch.GetTimestamp();
            while (piece is not null && next <= piece.To)
            {
                next = job.Response.Add(piece, next);
                if (job.Response.IsComplete)
                    await WriteResponseAsync(job, cancellation);
            }
            if (outcome != CatchUpOutcome.Behind)
                await WriteResponseAsync(job, cancellation);
            if (piece is null)
                await CancelCompactedAsync(job, cancellation);
            await output.FlushAsync(cancellation);
            ReportBatch(started);
            keep = outcome == CatchUpOutcome.Behind;
        }
        finally
        {
            if (keep)
                _jobs.Enqueue(job);
            else
                job.Dispose();
        }
    }

    private async ValueTask CancelCompactedAsync(CatchUpJob job, CancellationToken cancellation)
    {
        foreach (HubWatcher watcher in job.Watchers)
        {
            if (!hub.Retire(watcher))
                continue;
            // When a compaction cancels a watcher, etcd leaves the header's revision and cancel_reason empty.
            var answer = new WatchResponse
            {
                Header = headers.Header(0),
                WatchId = watcher.Id,
                Canceled = true,
                CompactRevision = hub.CompactRevision,
            };
            _hasControl = true;
            await output.WriteControlAsync(answer, cancellation);
        }
    }

    private async ValueTask WriteResponseAsync(CatchUpJob job, CancellationToken cancellation)
    {
        hub.DropClosed(job.Watchers);
        foreach (var equal in job.Watchers.GroupBy(static watcher => watcher.Filters))
        {
            List<EventSlice> events = job.Response.Events(equal.Key);
            if (events.Count == 0)
                continue;
            int count = events.Sum(static slice => slice.Count);
            foreach (HubWatcher watcher in equal)
            {
                _events += count;
                await output.WriteEventsAsync(watcher, events, job.HeaderRevision, cancellation);
                hub.MarkActive(watcher);
            }
        }
        job.Response.Clear();
    }
}
