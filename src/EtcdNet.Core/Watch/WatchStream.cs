using EtcdNet.Core.Calls;
using EtcdNet.Core.Threading;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Watch;

/// <summary>
/// The watchers of one client stream and its ordered queue of pending responses. The queue is bounded: if events do not
/// fit, their watcher must catch up from the history. Lock order: the hub's lock first, then the stream's.
/// </summary>
internal sealed class WatchStream(WatchOptions options, WatchMemory limits, StreamMemory memory)
{
    // The control responses that are part of the stream's own memory.
    private const int FreeControls = 4;

    private readonly Lock _gate = new();
    private readonly AsyncSignal _work = new();
    private readonly AsyncSignal _spaceAvailable = new();
    private ResponseQueue _queue = new(memory);
    private List<HubWatcher> _behind = [];
    private int _events;
    private int _controls;
    private int _countedControls;

    /// <summary>The stream's part of the memory budget.</summary>
    public StreamMemory Memory { get; } = memory;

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

    /// <summary>Whether periodic notifications would only pile up. Requires the hub's lock.</summary>
    public bool HasControlBacklog => Volatile.Read(ref _controls) >= Watchers.Count + FreeControls;

    /// <summary>
    /// Queues events for a synced watcher. Returns false if the queue is full. Called under the hub's lock. A stream
    /// may hold only as much as the remaining <paramref name="room"/>, so slow streams leave some for the others.
    /// </summary>
    public bool TryEnqueue(HubWatcher watcher, EventSlice slice, long room)
    {
        lock (_gate)
        {
            if (_events >= Math.Max(options.QueuedResponsesMax, 2 * Watchers.Count))
                return false;
            long held = Memory.Held + slice.Batch.ApproximateSize;
            if (held > WatchMemory.GuaranteedBytes
                && (_queue.EndsWith(slice.Batch) ? room < 0 : held > room || _queue.EventBytes >= limits.BufferBytes))
                return false;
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

    /// <summary>Releases a watcher's memory after the queued responses, which may still refer to it.</summary>
    public void RemoveSessionLater(long bytes)
    {
        lock (_gate)
            _queue.SessionBytes += bytes;
        _work.Set();
    }

    /// <summary>Releases all memory of a closed stream.</summary>
    public void Discard()
    {
        lock (_gate)
            _queue.Clear();
        Memory.Clear();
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
            _countedControls = 0;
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
                if (_controls < options.QueuedControlMax && TryCountControlUnderLock())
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

    private bool TryCountControlUnderLock()
    {
        if (_controls < FreeControls + _countedControls)
            return true;
        if (!Memory.TryAddSession(StreamMemory.ControlBytes))
            return false;
        _countedControls++;
        _queue.SessionBytes += StreamMemory.ControlBytes;
        return true;
    }
}
