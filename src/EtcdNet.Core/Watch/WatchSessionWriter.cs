using System.Diagnostics;
using EtcdNet.Core.Calls;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;

namespace EtcdNet.Core.Watch;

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

    // The IDs of watchers that were canceled while they became synced, and may have missed their last history. Until
    // their queued cancel responses are written, later events and progress notifications would hide that gap.
    private HashSet<long>? _gaps;

    // The IDs of watchers whose responses were dropped when the writer stopped.
    private HashSet<long>? _unsent;

    // Whether a queued job may have an unsent response.
    private bool _hasGathered;

    // What has been written since ReportBatch last updated the send metrics.
    private bool _hasControl;
    private bool _hasProgress;

    /// <summary>Runs until cancelled or until the client cannot be written to.</summary>
    public async Task RunAsync(CancellationToken cancellation)
    {
        var queue = new ResponseQueue(stream.Memory);
        List<HubWatcher> behind = [];
        int written = 0;
        try
        {
            while (!cancellation.IsCancellationRequested)
            {
                stream.TakeAll(ref queue, ref behind);
                long started = Stopwatch.GetTimestamp();
                for (written = 0; written < queue.Count; written++)
                    await WriteAsync(queue[written], cancellation);
                AddJobs(behind);
                queue.Clear();
                behind = Emptied(behind);
                await output.FlushAsync(cancellation);
                ReportBatch(started);
                for (int step = 0; step < StepsPerRound && _jobs.Count > 0; step++)
                    await CatchUpAsync(cancellation);
                if (_jobs.Count == 0)
                    await stream.WaitForWorkAsync();
            }
        }
        finally
        {
            _unsent = [.. _jobs.SelectMany(static job => job.Watchers).Select(static watcher => watcher.Id)];
            Drop(queue, written);
            foreach (CatchUpJob job in _jobs)
                job.Dispose();
        }
    }

    /// <summary>
    /// After <see cref="RunAsync"/> has ended, sends the current revision to each watcher that has received all of its
    /// events. A client resumes from the last revision that it saw, which may long have been compacted.
    /// </summary>
    public async Task WriteFinalProgressAsync(CancellationToken cancellation)
    {
        (long revision, List<HubWatcher> watchers) = hub.ListUpToDate(stream);
        (ResponseQueue queue, List<HubWatcher> behind) = (new(stream.Memory), []);
        stream.TakeAll(ref queue, ref behind);
        Drop(queue, 0);
        foreach (HubWatcher watcher in watchers)
        {
            // Older Go clients resume at the notified revision, and would get an event of that revision twice.
            if (watcher.LastRevision >= revision || _unsent!.Contains(watcher.Id))
                continue;
            await output.WriteControlAsync(
                new WatchResponse { Header = headers.Header(revision), WatchId = watcher.Id }, cancellation);
        }
        await output.FlushAsync(cancellation);
    }

    private void Drop(ResponseQueue queue, int start)
    {
        for (int i = start; i < queue.Count; i++)
            _unsent!.Add(queue[i].Target is HubWatcher watcher ? watcher.Id : ((WatchResponse)queue[i].Target).WatchId);
        queue.Clear();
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
            var watcher = (HubWatcher)queued.Target;
            return _gaps?.Contains(watcher.Id) == true ? default : WriteLiveAsync(watcher, slice, cancellation);
        }
        var response = (WatchResponse)queued.Target;
        if (response is { Canceled: true, Created: false } && _gaps?.Remove(response.WatchId) == true)
            _gaps = _gaps.Count == 0 ? null : _gaps;
        if (response.Created || response.Canceled)
            _hasControl = true;
        else if (_gaps is not null)
            return ValueTask.CompletedTask;
        else
            _hasProgress = true;
        return output.WriteControlAsync(response, cancellation);
    }

    private ValueTask WriteLiveAsync(HubWatcher watcher, EventSlice slice, CancellationToken cancellation)
    {
        bool reads = watcher.PreviousPair && Array.Exists(slice.Events, static one => one.LacksPrevious);
        if (reads && hub.Lanes.For(slice.Events.Length) is not null)
            return WriteInLaneAsync(watcher, slice, cancellation);
        using ReadLanes.Reading reading = reads ? hub.Lanes.Begin() : default;
        if (output.TryEncodePooled(watcher, slice, out byte[] bytes, out int length))
            return output.WritePooledAsync(watcher, slice.Batch, bytes, length, cancellation);
        return reads && !output.TryLoadPrevious(slice.Events)
            ? WriteUnsharedAsync(watcher, slice, cancellation)
            : output.WriteEventsAsync(watcher, slice, cancellation);
    }

    /// <summary>Reads previous values in steps outside the thread pool, and then writes the events.</summary>
    private async ValueTask WriteInLaneAsync(HubWatcher watcher, EventSlice slice, CancellationToken cancellation)
    {
        bool fits = true;
        stream.Memory.SetDelayed(true);
        for (int start = 0; fits && start < slice.Events.Length; start += LongWork.ShortItemsMax)
        {
            await hub.Lanes.Medium.YieldAsync(cancellation);
            fits = output.TryLoadPrevious(slice.Events.Skip(start).Take(LongWork.ShortItemsMax));
        }
        stream.Memory.SetDelayed(false);
        await (fits
            ? output.WriteEventsAsync(watcher, slice, cancellation)
            : WriteUnsharedAsync(watcher, slice, cancellation));
    }

    private async ValueTask WriteUnsharedAsync(HubWatcher watcher, EventSlice slice, CancellationToken cancellation)
    {
        await WriteGatheredAsync(cancellation);
        await output.WriteUnsharedAsync(watcher, slice.Events, slice.Batch.Revision, cancellation);
    }

    private void ReportBatch(long started)
    {
        long events = output.TakeEventCount();
        if (hub.SendObserver is { } observer && (events > 0 || _hasControl || _hasProgress))
        {
            TimeSpan took = Stopwatch.GetElapsedTime(started);
            if (events > 0)
                observer.EventsSent(events, took);
            if (_hasControl)
                observer.ControlSent(took);
            if (_hasProgress)
                observer.ProgressSent(took);
        }
        (_hasControl, _hasProgress) = (false, false);
    }

    private void AddJobs(List<HubWatcher> behind)
    {
        if (behind.Count == 0)
            return;
        foreach (var equal in behind.GroupBy(static watcher => (watcher.Range, watcher.NextRevision)))
        {
            var response = new HistoryResponse(stream.Memory, hub.Options);
            var job = new CatchUpJob(equal.Key.Range, equal.Key.NextRevision, hub.Dispatcher.Past, response)
            {
                WantsPrevious = equal.Any(static watcher => watcher.PreviousPair),
            };
            job.Watchers.AddRange(equal);
            // Otherwise every stream would read a large value only to learn that it must wait for memory.
            if (job.Watchers[0].MissedBytes is var missed && missed > hub.Options.CatchUpBytesMax)
                job.NeededBytes = missed + WatchMemory.GuaranteedBytes;
            _jobs.Enqueue(job);
        }
    }

    /// <summary>Runs one step of the first job, and waits for memory if the step needs it.</summary>
    private async ValueTask CatchUpAsync(CancellationToken cancellation)
    {
        CatchUpJob job = _jobs.Peek();
        hub.DropClosed(job.Watchers);
        CatchUpOutcome outcome = CatchUpOutcome.Joined;
        for (long bytes = 0; job.Watchers.Count > 0; bytes = job.NeededBytes)
        {
            outcome = await StepAsync(job, bytes, cancellation);
            if (outcome != CatchUpOutcome.NeedsMemory)
                break;
            await WriteGatheredAsync(cancellation);
        }
        _jobs.Dequeue();
        _jobs.ShrinkIfSparse();
        if (outcome == CatchUpOutcome.Behind)
            _jobs.Enqueue(job);
        else
            job.Dispose();
    }

    private async ValueTask<CatchUpOutcome> StepAsync(CatchUpJob job, long bytes, CancellationToken cancellation)
    {
        var memory = new MemoryReservation(stream.Memory.Account);
        bool ownsMemory = true;
        try
        {
            stream.Memory.SetDelayed(true);
            if (bytes > 0)
                await hub.Memory.WaitAsync(stream.Memory, memory, bytes, cancellation);
            await hub.Lanes.Medium.YieldAsync(cancellation);
            (long next, bool wasAtEnd) = (job.Next, job.IsAtEnd);
            (CatchUpOutcome outcome, HistoryChunk? piece) = await hub.Dispatcher.StepAsync(job, memory, cancellation);
            ownsMemory = false;
            if (piece?.Memory != memory && memory.Bytes > 0)
                memory.Dispose();
            stream.Memory.SetDelayed(false);
            long started = Stopwatch.GetTimestamp();
            HubWatcher[] joined = outcome == CatchUpOutcome.Joined ? [.. job.Watchers] : [];
            if (piece is not null)
                await GatherAsync(job, piece, next, cancellation);
            // A job that reaches the end repeatedly without becoming synced must not hold its events back.
            if (outcome != CatchUpOutcome.Behind || (wasAtEnd && job.IsAtEnd) || !hub.Memory.HasSpare
                || stream.Memory.Held >= hub.Memory.GatheredBytesMax)
                await WriteResponseAsync(job, cancellation);
            if (joined.Length > job.Watchers.Count)
                (_gaps ??= []).UnionWith(joined.Except(job.Watchers).Select(static watcher => watcher.Id));
            if (outcome == CatchUpOutcome.Compacted)
            {
                foreach (HubWatcher watcher in job.Watchers)
                    await CancelCompactedAsync(watcher, cancellation);
            }
            _hasGathered |= !job.Response.IsEmpty;
            await output.FlushAsync(cancellation);
            ReportBatch(started);
            return outcome;
        }
        finally
        {
            if (ownsMemory)
                memory.Dispose();
        }
    }

    /// <summary>Adds a chunk to a job's response, writes the complete responses, and releases the chunk.</summary>
    private async ValueTask GatherAsync(CatchUpJob job, HistoryChunk piece, long next, CancellationToken cancellation)
    {
        try
        {
            if (piece.IsOversized || (job.WantsPrevious && !output.TryLoadPrevious(piece.Events)))
                await WriteGatheredAsync(cancellation);
            if (piece.IsOversized)
                await WriteOversizedAsync(job, piece.To, cancellation);
            while (next <= piece.To)
            {
                next = job.Response.Add(piece, next);
                if (job.Response.IsComplete)
                    await WriteResponseAsync(job, cancellation);
            }
        }
        finally
        {
            piece.Release();
        }
    }

    /// <summary>
    /// Sends all collected history. Call it before waiting for memory, or streams could wait for each other forever.
    /// </summary>
    private async ValueTask WriteGatheredAsync(CancellationToken cancellation)
    {
        if (_hasGathered)
        {
            foreach (CatchUpJob job in _jobs)
                await WriteResponseAsync(job, cancellation);
        }
        _hasGathered = false;
        await output.FlushAsync(cancellation);
    }

    private async ValueTask WriteOversizedAsync(CatchUpJob job, long revision, CancellationToken cancellation)
    {
        hub.DropClosed(job.Watchers);
        foreach (HubWatcher watcher in job.Watchers)
        {
            if (await output.TryWriteRevisionAsync(watcher, revision, job.HeaderRevision, cancellation))
                hub.MarkActive(watcher);
            else
                await CancelCompactedAsync(watcher, cancellation);
        }
    }

    private ValueTask CancelCompactedAsync(HubWatcher watcher, CancellationToken cancellation)
    {
        if (!hub.Retire(watcher))
            return ValueTask.CompletedTask;
        // When a compaction cancels a watcher, etcd leaves the header's revision and cancel_reason empty.
        var answer = new WatchResponse
        {
            Header = headers.Header(0),
            WatchId = watcher.Id,
            Canceled = true,
            CompactRevision = hub.CompactRevision,
        };
        _hasControl = true;
        return output.WriteControlAsync(answer, cancellation);
    }

    private async ValueTask WriteResponseAsync(CatchUpJob job, CancellationToken cancellation)
    {
        if (job.Response.IsEmpty)
            return;
        hub.DropClosed(job.Watchers);
        foreach (HubWatcher watcher in job.Watchers)
        {
            IEnumerable<WatchEvent> events = job.Response.Events(watcher.Filters);
            if (!events.Any())
                continue;
            if (watcher.PreviousPair && !output.TryLoadPrevious(events))
                await output.WriteUnsharedAsync(watcher, events, job.HeaderRevision, cancellation);
            else
                await output.WriteEventsAsync(watcher, events, job.HeaderRevision, cancellation);
            hub.MarkActive(watcher);
        }
        job.Response.Clear();
    }
}
