using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Core.Watch;

/// <summary>
/// Delivers the applier's events to watchers. The applier only adds each revision's events to a queue, the inbox. A
/// thread-pool task then matches the revision: it finds the synced (up-to-date) watchers whose range and filters select
/// its events, and queues the events on their streams. A watcher that starts in the past or whose stream is full is
/// unsynced, and its stream's writer catches it up (<see cref="WatchDispatcher"/>).
/// </summary>
/// <remarks>
/// Events are never skipped or repeated. A watcher becomes synced only under the lock that matching holds, and only
/// after all matched revisions were read for it from the history or the recent batches. From then on it receives every
/// matched revision from its <c>NextRevision</c> on.
/// </remarks>
public sealed partial class WatchHub : IWatchSink
{
    private readonly Lock _gate = new();
    private readonly IHistory _history;
    private readonly WatcherGroup<HubWatcher> _synced = new();
    private readonly List<WatcherBucket<HubWatcher>> _hits = [];
    private readonly RecentBatches _recent;
    private readonly IdleTimer _recentIdle;
    private readonly HashSet<WatchStream> _streams = [];
    private readonly WatchInbox _inbox;
    private List<EventBatch> _arrived = [];
    private long _revision; // the latest matched revision
    private int _unsynced;
    private int _watchers;
    private int _scheduled;
    private long _eventsSent;

    /// <summary>
    /// Creates a hub at the history's current revision. The applier must report every later revision through OnEvents
    /// or OnSkipped.
    /// </summary>
    public WatchHub(IHistory history, WatchOptions options, MemoryBudget budget, WorkLanes lanes, TimeProvider time)
    {
        _history = history;
        Options = options;
        Lanes = new ReadLanes(lanes);
        Memory = new WatchMemory(budget, options, time);
        _recent = new RecentBatches(options.RecentRevisionsMax, Memory);
        _recentIdle = new IdleTimer(time, _gate, _recent.Clear);
        _revision = history.CurrentRevision;
        _inbox = new WatchInbox(_revision, options.InboxRevisionsMax, Memory);
        var past = new SharedHistoryCache(history, options, Memory, lanes, time);
        Dispatcher = new WatchDispatcher(this, history, past);
    }

    /// <summary>Receives the send durations of all streams. Null if the member has no metrics.</summary>
    internal IWatchSendObserver? SendObserver { get; set; }

    /// <summary>Watchers of all streams (etcd_debugging_mvcc_watcher_total).</summary>
    public int WatcherTotal => Volatile.Read(ref _watchers);

    /// <summary>Watchers that are behind (etcd_debugging_mvcc_slow_watcher_total).</summary>
    public int SlowWatcherTotal
    {
        get
        {
            lock (_gate)
            {
                DeliverUnderLock();
                return _unsynced;
            }
        }
    }

    /// <summary>Open streams (etcd_debugging_mvcc_watch_stream_total).</summary>
    public int WatchStreamTotal
    {
        get
        {
            lock (_gate)
                return _streams.Count;
        }
    }

    /// <summary>Events written to clients so far (etcd_debugging_mvcc_events_total).</summary>
    public long EventsTotal => Volatile.Read(ref _eventsSent);

    /// <summary>Queued event responses (etcd_debugging_mvcc_pending_events_total).</summary>
    public long PendingEventsTotal
    {
        get
        {
            lock (_gate)
            {
                DeliverUnderLock();
                return _streams.Sum(static stream => (long)stream.PendingEvents);
            }
        }
    }

    internal WatchOptions Options { get; }

    /// <summary>Newest revision that readers can see.</summary>
    internal long CurrentRevision => _history.CurrentRevision;

    /// <summary>See <see cref="IHistory.CompactRevision"/>.</summary>
    internal long CompactRevision => _history.CompactRevision;

    internal WatchDispatcher Dispatcher { get; }

    /// <summary>Chooses the threads that read the previous values of live events.</summary>
    internal ReadLanes Lanes { get; }

    internal WatchMemory Memory { get; }

    /// <inheritdoc/>
    public long EventBytesMax => Memory.AppliedBytesMax;

    /// <inheritdoc/>
    public bool WantsEvents => Volatile.Read(ref _watchers) != 0;

    /// <inheritdoc/>
    /// <exception cref="InvalidOperationException">The revision was already reported.</exception>
    public void OnEvents(long revision, IReadOnlyList<StoreEvent> events) =>
        Publish(revision, WantsEvents ? new EventBatch(revision, events, Memory) : null);

    /// <inheritdoc/>
    /// <exception cref="InvalidOperationException">The revision was already reported.</exception>
    public void OnSkipped(long revision) => Publish(revision, null);

    private void Publish(long revision, EventBatch? batch)
    {
        // Without watchers, no batch is created. A concurrent Create increments the watcher count before it drains the
        // inbox, so either Create finds this revision there or the check below sees the new watcher. If the revision
        // has no batch, the watcher reads its events from the history.
        _inbox.Add(revision, batch);
        if ((batch is not null || WantsEvents) && Interlocked.Exchange(ref _scheduled, 1) == 0)
            FailureScope.Queue(FailureScope.Current, static hub => hub.Deliver(), this);
    }

    /// <summary>
    /// Makes every watcher catch up from the new history after the state was replaced, for example by a leader's
    /// snapshot. Called on the applier thread once the history has its new revision.
    /// </summary>
    public void OnRestored()
    {
        lock (_gate)
        {
            DeliverUnderLock();
            FallBehindUnderLock();
            _revision = _history.CurrentRevision;
            _inbox.Restart(_revision);
            Dispatcher.Past.Clear();
        }
    }

    /// <exception cref="MemoryBudgetException">There is no room for another stream.</exception>
    internal WatchStream OpenStream(StreamMemory memory, Func<long, long, EtcdException, WatchResponse> refused)
    {
        memory.AddSession(StreamMemory.StreamBytes);
        var stream = new WatchStream(Options, Memory, memory) { Refused = refused };
        lock (_gate)
            _streams.Add(stream);
        return stream;
    }

    /// <summary>Removes a stream with all its watchers, after its writer has stopped.</summary>
    internal void Close(WatchStream stream)
    {
        lock (_gate)
        {
            stream.Closed = true;
            foreach (HubWatcher watcher in stream.Watchers.Values)
                RetireUnderLock(watcher);
            stream.Watchers.Clear();
            _streams.Remove(stream);
        }
        stream.Discard();
    }

    /// <summary>Creates a watcher and queues its response, which precedes all of its events.</summary>
    /// <returns>Null on success, or the reason for the rejection.</returns>
    /// <exception cref="EtcdException">The permission was revoked after the watcher was authorized.</exception>
    /// <exception cref="MemoryBudgetException">There is no room for another watcher.</exception>
    internal string? Create(WatchStream stream, WatcherParameters requested, Func<HubWatcher, long, WatchResponse> answer, AuthorizationResult? admission = null)
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(stream.Closed, stream);
            // Recheck existing watchers first, so that this one is not rechecked against an older auth state.
            RecheckAuthUnderLock();
            // An auth change after this check is not missed: OnAuthChanged waits for the lock and then rechecks the new
            // watcher too.
            if (admission is { } by && _auth?.View is { } now && !ReferenceEquals(by.Auth, now) && WatchAuthorization.Refusal(by.Auth, now, by.Caller.Name, requested.Range) is { } refusal)
                throw refusal;
            stream.Memory.AddWatcher(requested.Range);
            stream.User = admission?.Caller.Name;
            Interlocked.Increment(ref _watchers); // before draining the inbox; see Publish
            DeliverUnderLock();
            // Readers can see a revision before the hub does. A watch without a start revision must start after the
            // newest revision that readers can see.
            long current = Math.Max(_history.CurrentRevision, _revision);
            long id = requested.Id;
            if (id == 0)
            {
                id = FreeIdUnderLock(stream);
            }
            else if (stream.Watchers.ContainsKey(id) || stream.Ended.Contains(id))
            {
                _watchers--;
                stream.Memory.RemoveSession(StreamMemory.SizeOf(requested.Range));
                return "mvcc: duplicate watch ID provided on the WatchStream";
            }
            long start = requested.StartRevision == 0 ? current + 1 : requested.StartRevision;
            var watcher = new HubWatcher(stream, id, requested) { NextRevision = start, LastRevision = start - 1 };
            stream.Watchers.Add(id, watcher);
            stream.Enqueue(answer(watcher, current));
            if (watcher.NextRevision > _revision)
            {
                watcher.State = WatcherState.Synced;
                _synced.Add(watcher);
            }
            else
            {
                MarkUnsyncedUnderLock(watcher);
            }
            return null;
        }
    }

    /// <summary>Cancels a watcher and queues the response. Returns false for an unknown ID.</summary>
    internal bool Cancel(WatchStream stream, long id, Func<long, WatchResponse> answer)
    {
        lock (_gate)
        {
            DeliverUnderLock();
            if (stream.Watchers.Remove(id, out HubWatcher? watcher))
                RetireUnderLock(watcher);
            else if (!stream.Ended.Remove(id))
                return false;
            stream.Watchers.ShrinkIfSparse();
            stream.Ended.ShrinkIfSparse();
            stream.RemoveSessionLater(StreamMemory.IdBytes);
            stream.Enqueue(answer(Math.Max(_history.CurrentRevision, _revision)));
            return true;
        }
    }

    /// <summary>Cancels a watcher whose next revision was compacted. Returns false if it is already closed.</summary>
    internal bool Retire(HubWatcher watcher)
    {
        lock (_gate)
        {
            if (watcher.State == WatcherState.Closed)
                return false;
            EndUnderLock(watcher);
            return true;
        }
    }

    /// <summary>
    /// Queues the response to a progress request if all events up to the latest matched revision are queued for every
    /// watcher of the stream. Otherwise the request gets no response, as in etcd.
    /// </summary>
    internal void Progress(WatchStream stream, Func<long, WatchResponse> answer)
    {
        lock (_gate)
        {
            DeliverUnderLock();
            if (stream.Watchers.Count == 0)
                return;
            foreach (HubWatcher watcher in stream.Watchers.Values)
            {
                if (!IsUpToDateUnderLock(watcher))
                    return;
            }
            stream.Enqueue(answer(_revision));
        }
    }

    /// <summary>
    /// Queues a progress notification for each watcher that requested them and has had no event since the last call.
    /// </summary>
    internal void IdleProgress(WatchStream stream, Func<HubWatcher, long, WatchResponse> answer)
    {
        lock (_gate)
        {
            DeliverUnderLock();
            if (stream.HasControlBacklog)
                return;
            foreach (HubWatcher watcher in stream.Watchers.Values)
            {
                if (!watcher.ProgressNotify)
                    continue;
                if (!watcher.Active && IsUpToDateUnderLock(watcher))
                    stream.Enqueue(answer(watcher, _revision));
                watcher.Active = false;
            }
        }
    }

    /// <summary>
    /// Removes cancelled watchers from a list. Call it after reading the history and before sending the events.
    /// Otherwise a watcher that lost its permission could receive changes that were made after the revocation.
    /// </summary>
    internal void DropClosed(List<HubWatcher> watchers)
    {
        // Wait out a snapshot install: its keys become visible slightly before its auth state, which may cancel
        // watchers.
        if (_auth is { IsBeingReplaced: true })
            SpinWait.SpinUntil(() => !_auth.IsBeingReplaced);
        lock (_gate)
            watchers.RemoveAll(static watcher => watcher.State == WatcherState.Closed);
    }

    /// <summary>
    /// Marks watchers that need revision <paramref name="next"/> as synced if their missing revisions are in memory.
    /// The caller must write <paramref name="missing"/> to them before anything that is queued later, and release it.
    /// </summary>
    internal bool TryJoin(List<HubWatcher> watchers, long next, out EventBatch[] missing, out long revision)
    {
        missing = [];
        lock (_gate)
        {
            revision = Math.Max(_revision, next - 1);
            if (next <= _revision)
            {
                if (!_recent.Covers(next) || Memory.Room < 0)
                    return false;
                missing = _recent.From(next);
            }
            foreach (HubWatcher watcher in watchers)
            {
                if (watcher.State != WatcherState.Unsynced)
                    continue;
                watcher.State = WatcherState.Synced;
                watcher.NextRevision = Math.Max(next, _revision + 1);
                _unsynced--;
                _synced.Add(watcher);
            }
            return true;
        }
    }

    /// <summary>Records that unsynced watchers were sent all revisions before <paramref name="next"/>.</summary>
    internal void Advance(List<HubWatcher> watchers, long next)
    {
        lock (_gate)
        {
            foreach (HubWatcher watcher in watchers)
                watcher.NextRevision = next;
        }
    }

    /// <summary>Records that a watcher was sent events, so that it does not count as idle.</summary>
    internal void MarkActive(HubWatcher watcher)
    {
        lock (_gate)
            watcher.Active = true;
    }

    internal void CountEvents(int sent) => Interlocked.Add(ref _eventsSent, sent);

    /// <summary>Cancels a watcher on the server's initiative.</summary>
    private void EndUnderLock(HubWatcher watcher)
    {
        watcher.Stream.Watchers.Remove(watcher.Id);
        watcher.Stream.Ended.Add(watcher.Id);
        RetireUnderLock(watcher);
    }

    private void Deliver()
    {
        Volatile.Write(ref _scheduled, 0);
        lock (_gate)
            DeliverUnderLock();
    }

    /// <summary>
    /// Drains the inbox and queues its events for the synced watchers that they match. Operations that read or change
    /// watcher state call this first, so they see the effect of every revision that the applier has reported.
    /// </summary>
    private void DeliverUnderLock()
    {
        long told = _inbox.TakeAll(ref _arrived);
        foreach (EventBatch batch in _arrived)
        {
            if (batch.Revision != _revision + 1)
                FallBehindUnderLock();
            if (!_synced.Match(batch.Source, _hits, Memory.MatchesMax))
                FallBehindUnderLock();
            _revision = batch.Revision;
            _recent.Add(batch, isAnyoneBehind: _unsynced > 0);
            _recentIdle.Touch();
            foreach (WatcherBucket<HubWatcher> bucket in _hits)
            {
                DeliverUnderLock(bucket, batch, isForOne: _hits.Count == 1 && bucket.Count == 1);
                bucket.EndRound();
            }
            _hits.Clear();
            batch.Release();
        }
        _arrived.Clear();
        if (told == _revision)
            return;
        FallBehindUnderLock(); // revisions without a batch: there were no watchers, or there was no memory
        _revision = told;
    }

    private void DeliverUnderLock(WatcherBucket<HubWatcher> bucket, EventBatch batch, bool isForOne)
    {
        EventSlice slice = batch.Select(bucket.Matched, isForOne);
        long room = Memory.Room;
        for (int i = bucket.Count - 1; i >= 0; i--)
        {
            HubWatcher watcher = bucket[i];
            if (watcher.NextRevision > batch.Revision)
                continue;
            watcher.Active = true;
            if (watcher.Stream.TryEnqueue(watcher, slice, room))
                continue;
            _synced.Remove(watcher);
            watcher.NextRevision = batch.Revision;
            MarkUnsyncedUnderLock(watcher, slice.Events[0].Source.Footprint);
        }
        if (bucket.Count > 0 && slice.Events.Length < batch.Events.Length)
            batch.Grow((long)slice.Events.Length * IntPtr.Size);
    }

    /// <summary>
    /// Marks all synced watchers as unsynced, because the next revisions are available only from the history.
    /// </summary>
    private void FallBehindUnderLock()
    {
        _recent.Clear();
        foreach (WatchStream stream in _streams)
        {
            foreach (HubWatcher watcher in stream.Watchers.Values)
            {
                if (watcher.State != WatcherState.Synced)
                    continue;
                _synced.Remove(watcher);
                watcher.NextRevision = Math.Max(watcher.NextRevision, _revision + 1);
                MarkUnsyncedUnderLock(watcher);
            }
        }
    }

    private void MarkUnsyncedUnderLock(HubWatcher watcher, long missedBytes = 0)
    {
        watcher.MissedBytes = missedBytes;
        watcher.State = WatcherState.Unsynced;
        _unsynced++;
        watcher.Stream.AddBehind(watcher);
    }

    private void RetireUnderLock(HubWatcher watcher)
    {
        if (watcher.State == WatcherState.Synced)
            _synced.Remove(watcher);
        else
            _unsynced--;
        watcher.State = WatcherState.Closed;
        watcher.Stream.RemoveSessionLater(StreamMemory.SizeOf(watcher.Range) - StreamMemory.IdBytes);
        watcher.Stream.Budget?.RemoveWatch();
        _watchers--;
    }

    /// <summary>
    /// Returns whether a watcher may get a progress notification. A watcher with a future start revision may not: a
    /// client that reconnects would resume too early, from the notified revision.
    /// </summary>
    private bool IsUpToDateUnderLock(HubWatcher watcher) =>
        watcher.State == WatcherState.Synced && watcher.NextRevision <= _revision + 1;

    private static long FreeIdUnderLock(WatchStream stream)
    {
        while (stream.Watchers.ContainsKey(stream.NextId) || stream.Ended.Contains(stream.NextId))
            stream.NextId++;
        return stream.NextId++;
    }
}
