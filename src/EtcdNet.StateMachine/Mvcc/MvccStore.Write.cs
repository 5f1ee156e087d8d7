using EtcdNet.StateMachine.Errors;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// Implements write transactions and publishing, which makes their changes visible to readers. The transactions between
/// BeginBatch and EndBatch form a batch and are published together. Applier thread only.
/// </summary>
public sealed partial class MvccStore
{
    // The maximum number of compactions that wait to be hashed. The server's CompactionHasher normally drains the queue
    // with TakeScheduled. If nothing does, the oldest compactions are dropped from the queue.
    private const int ScheduledMax = 10;

    private const int SpareCapacityMax = 256;

    private readonly List<List<StoreEvent>> _pendingEvents = [];
    private readonly Queue<(long Revision, long Before)> _scheduled = new();
    private readonly Stack<List<StoreEvent>> _spareLists = new();
    private long _skipped; // the last revision, if it was skipped and not yet reported to the sink; otherwise 0
    private long _pendingEventBytes;
    private bool _inBatch;
    private bool _dirty;

    /// <summary>Optional receiver of each revision's events, called after the revision is published.</summary>
    public IWatchSink? WatchSink { get; set; }

    /// <summary>Optional receiver of the changes to key sizes, called before they are published.</summary>
    internal IKeySizeObserver? SizeObserver { get; set; }

    /// <summary>The revision of the last transaction, even if it is not yet published.</summary>
    internal long WorkingRevision { get; private set; } = 1;

    /// <summary>The latest compact revision, even if it is not yet published; −1 if there is none.</summary>
    internal long WorkingCompactRevision { get; private set; } = -1;

    /// <summary>The target revision of the most recently started compactor pass, or −1.</summary>
    internal long PrunedTo { get; set; } = -1;

    /// <summary>True while a compactor pass is in progress.</summary>
    internal bool IsPruning { get; set; }

    /// <summary>The number of records that are live as of the last finished compaction.</summary>
    public long RecordCount { get; internal set; }

    /// <summary>The sum of the live records' checksums.</summary>
    internal ulong RecordCrcSum { get; set; }

    /// <summary>
    /// Like <see cref="RecordCrcSum"/>, but without tombstones, so that members can compare it. In a state that came
    /// from etcd, it depends on the release whether the tombstones at the compact revision still exist.
    /// </summary>
    internal ulong PutCrcSum { get; set; }

    /// <summary>Starts a write transaction. Only one may be open at a time.</summary>
    internal WriteTxn BeginTxn()
    {
        long room = WatchSink is { WantsEvents: true } sink ? sink.EventBytesMax - _pendingEventBytes : 0;
        _txn.Start(WorkingRevision, room > 0 ? SpareList() : null, room);
        return _txn;
    }

    /// <summary>Returns the writer's view, which includes unpublished changes.</summary>
    internal ReadView WorkingView() => WorkingView(WorkingRevision);

    internal ReadView WorkingView(long revision) =>
        new(Index.WorkingReader, revision, WorkingCompactRevision, Index.LiveKeys);

    /// <summary>Defers publishing until <see cref="EndBatch"/>, so that readers see the batch atomically.</summary>
    internal void BeginBatch()
    {
        Invariant.Check(!_inBatch);
        _inBatch = true;
    }

    /// <summary>Publishes a batch and delivers its events.</summary>
    internal void EndBatch()
    {
        Invariant.Check(_inBatch);
        _inBatch = false;
        Publish();
    }

    /// <summary>Ends a transaction that changed something.</summary>
    internal void Commit(long revision, List<StoreEvent>? events, long eventBytes)
    {
        Invariant.Check(revision == WorkingRevision + 1);
        WorkingRevision = revision;
        _dirty = true;
        _skipped = events is null ? revision : 0;
        if (events is not null)
        {
            _pendingEvents.Add(events);
            _pendingEventBytes += eventBytes;
        }
        if (!_inBatch)
            Publish();
    }

    /// <summary>Ends a transaction that changed nothing.</summary>
    internal void Abandon(List<StoreEvent>? events)
    {
        if (events is not null)
            _spareLists.Push(events);
    }

    /// <summary>Advances the compact revision.</summary>
    /// <exception cref="EtcdException">Compacted, FutureRev.</exception>
    internal void ScheduleCompaction(long revision)
    {
        if (revision <= WorkingCompactRevision)
            throw EtcdError.Compacted.ToException();
        if (revision > WorkingRevision)
            throw EtcdError.FutureRev.ToException();
        if (_scheduled.Count == ScheduledMax)
            _scheduled.Dequeue();
        _scheduled.Enqueue((revision, WorkingCompactRevision));
        WorkingCompactRevision = revision;
        Changed();
    }

    /// <summary>
    /// Dequeues the next applied compaction whose hash can still be computed, or returns null. Compactions whose
    /// records the compactor has started to remove are skipped. The compactor waits until the result is disposed. Call
    /// it on the applier thread, between batches of entries and before the next Compactor.Step call.
    /// </summary>
    public ScheduledCompaction? TakeScheduled()
    {
        Invariant.Check(IsPublished);
        while (_scheduled.TryDequeue(out (long Revision, long Before) next))
        {
            // A state that the compactor has started to prune can no longer be hashed.
            if (next.Before >= PrunedTo)
                return new ScheduledCompaction(this, next.Revision, next.Before);
        }
        return null;
    }

    /// <summary>
    /// Makes an index change from outside a transaction visible to readers: immediately, or at EndBatch if a batch of
    /// entries is being applied.
    /// </summary>
    internal void Changed()
    {
        _dirty = true;
        if (!_inBatch)
            Publish();
    }

    /// <summary>Works toward returning unneeded index memory to the heap. Returns true if more work remains.</summary>
    public bool ShrinkIndex() => !IsPruning && Index.Shrink();

    /// <summary>True if all applied entries are visible to readers.</summary>
    internal bool IsPublished => !_inBatch && !_dirty;

    private void Publish()
    {
        if (_dirty)
        {
            // The index comes first, so that it is never older than a reader's view.
            Index.Publish();
            var view = new ReadView(Index.Reader, WorkingRevision, WorkingCompactRevision, Index.LiveKeys);
            Volatile.Write(ref _view, view);
            _dirty = false;
        }
        if (_pendingEvents.Count > 0)
            DeliverEvents();
        if (_skipped != 0)
            WatchSink?.OnSkipped(_skipped);
        _skipped = 0;
    }

    private void DeliverEvents()
    {
        foreach (List<StoreEvent> events in _pendingEvents)
        {
            WatchSink?.OnEvents(events[0].Revision.Main, events);
            events.Clear();
            if (events.Capacity <= SpareCapacityMax)
                _spareLists.Push(events);
        }
        _pendingEvents.Clear();
        _pendingEventBytes = 0;
    }

    private List<StoreEvent> SpareList() => _spareLists.TryPop(out List<StoreEvent>? list) ? list : [];
}
