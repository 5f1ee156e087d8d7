using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Server.Calls;
using EtcdNet.Server.Threading;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Server.Watch;

/// <summary>
/// The watchers of one client stream and its ordered queue of pending responses. The queue is bounded: if events do not
/// fit, their watcher must catch up from the history. Lock order: the hub's lock first, then the stream's.
/// </summary>
internal sealed class WatchStream(WatchOptions options)
{
    private readonly Lock _gate = new();
    private readonly AsyncSignal _work = new();
    private readonly AsyncSignal _spaceAvailable = new();
    private ResponseQueue _queue = new();
    private List<HubWatcher> _behind = [];
    private EventBatch? _newest;
    private long _bytes;
    private int _events;
    private int _controls;

    /// <summary>The budget that counts the stream's watchers, or null.</summary>
    public IClientBudget? Budget { get; set; }

    /// <summary>Watchers by id. Guarded by the hub's lock.</summary>
    public Dictionary<long, HubWatcher> Watchers { get; } = [];

    /// <summary>
    /// The IDs of watchers that the server has cancelled, for example after a compaction. As in etcd, an ID stays
    /// reserved until the client cancels it and gets a response. Guarded by the hub's lock.
    /// </summary>
    public HashSet<long> Ended { get; } = [];

    /// <summary>
    /// The next watch ID to try when a client lets the server choose the ID. Guarded by the hub's lock.
    /// </summary>
    public long NextId { get; set; }

    /// <summary>
    /// The user that owns the watchers, or null if they are not subject to authorization. Guarded by the hub's lock.
    /// </summary>
    public string? User { get; set; }

    /// <summary>
    /// Creates the cancel response for a watcher that lost its permission, from its ID, the revision and the error.
    /// </summary>
    public Func<long, long, EtcdException, WatchResponse>? Refused { get; init; }

    /// <summary>Set when the stream has ended. Guarded by the hub's lock.</summary>
    public bool Closed { get; set; }

    /// <summary>The number of queued event responses.</summary>
    public int PendingEvents => Volatile.Read(ref _events);

    /// <summary>
    /// Queues events for a synced watcher. Returns false if the queue is full. Called under the hub's lock.
    /// </summary>
    public bool TryEnqueue(HubWatcher watcher, EventSlice slice, EventBatch batch)
    {
        lock (_gate)
        {
            if (_events >= Math.Max(options.QueuedResponsesMax, 2 * Watchers.Count))
                return false;
            if (!ReferenceEquals(batch, _newest))
            {
                if (_bytes >= options.QueuedBytesMax)
                    return false;
                _newest = batch; // the watchers of a stream share its bytes, so they count once
                _bytes += batch.ApproximateSize;
            }
            _events++;
            _queue.Add(new QueuedResponse(watcher, slice));
        }
        _work.Set();
        return true;
    }

    /// <summary>
    /// Queues a control response. The request reader bounds their number with <see cref="WaitForSpaceAsync"/>.
    /// </summary>
    public void Enqueue(WatchResponse control)
    {
        lock (_gate)
        {
            _controls++;
            _queue.Add(new QueuedResponse(control, null));
        }
        _work.Set();
    }

    /// <summary>Adds a watcher that has to catch up. Called under the hub's lock.</summary>
    public void AddBehind(HubWatcher watcher)
    {
        lock (_gate)
            _behind.Add(watcher);
        _work.Set();
    }

    /// <summary>
    /// Takes the queued responses and the watchers that have fallen behind, by swapping them with the caller's
    /// collections, which must be empty. For each watcher in <paramref name="behind"/>, the events from before it fell
    /// behind are in <paramref name="queue"/> or were taken earlier.
    /// </summary>
    public void TakeAll(ref ResponseQueue queue, ref List<HubWatcher> behind)
    {
        lock (_gate)
        {
            (queue, _queue) = (_queue, queue);
            (behind, _behind) = (_behind, behind);
            _newest = null;
            _bytes = 0;
            _events = 0;
            _controls = 0;
        }
        _spaceAvailable.Set();
    }

    /// <summary>Waits until the writer has work.</summary>
    public ValueTask WaitForWorkAsync() => _work.WaitAsync();

    /// <summary>Waits until the request reader may queue another control response.</summary>
    public async ValueTask WaitForSpaceAsync(CancellationToken cancellation)
    {
        while (true)
        {
            cancellation.ThrowIfCancellationRequested();
            lock (_gate)
            {
                if (_controls < options.QueuedControlMax)
                    return;
            }
            await _spaceAvailable.WaitAsync();
        }
    }

    /// <summary>
    /// Wakes the response writer and the request reader, so that they notice that the stream is closing.
    /// </summary>
    public void Wake()
    {
        _work.Set();
        _spaceAvailable.Set();
    }
}
