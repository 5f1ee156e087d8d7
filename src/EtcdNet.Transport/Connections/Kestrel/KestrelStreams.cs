using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using EtcdNet.Memory;
using EtcdNet.Transport.Connections.Http2;
using Microsoft.AspNetCore.Http.Features;

namespace EtcdNet.Transport.Connections.Kestrel;

/// <summary>
/// Follows the streams that were passed to Kestrel, to decide which of the client's frames it may see. It also counts
/// the memory that Kestrel holds for them before and after their handlers run. Thread-safe.
/// </summary>
/// <param name="openMax">The number of streams that the client may have open.</param>
/// <param name="windowBytes">The initial flow-control window of a stream.</param>
/// <param name="account">The connection's account in the memory budget.</param>
internal sealed class KestrelStreams(int openMax, int windowBytes, MemoryAccount account)
{
    /// <summary>The number of cancelled streams beyond the limit whose handlers may still have to end.</summary>
    private const int ExtraHandlers = 64;

    /// <summary>The size of the large headers that may wait for their handlers to start.</summary>
    private const int HeaderBacklogBytesMax = 1 << 20;

    /// <summary>Kestrel keeps a stream that it has reset for five seconds, unless the client resets it too.</summary>
    private const int LingerHeartbeats = 6;

    private readonly Lock _gate = new();
    private readonly Dictionary<int, Entry> _entries = [];
    private List<int>? _lingering;
    private TaskCompletionSource? _room;
    private int _lingerHeartbeatsLeft;
    private int _open;
    private int _cancelled;
    private int _headerBacklogBytes;

    // The smallest initial window that the client has had for a response. It begins with HTTP/2's default.
    private int _responseWindowMin = ushort.MaxValue;
    private volatile bool _isFull;
    private bool _isClosed;

    [Flags]
    private enum State
    {
        Open = 0,
        RequestEnded = 1,
        ResponseEnded = 2,
        HandlerEnded = 4,
        Cancelled = 8,
        HandlerStarted = 16,
        Gone = Cancelled | HandlerEnded,
    }

    /// <summary>Whether reading must pause until handlers have started or ended.</summary>
    public bool IsFull => _isFull;

    /// <summary>The number of further streams that the client may open.</summary>
    public int Available => openMax - Volatile.Read(ref _open);

    /// <summary>Adds a stream before Kestrel reads its headers.</summary>
    public void Open(int id, bool hasBody, int headerBytes)
    {
        int excess = Math.Max(0, headerBytes - HeaderBudget.BytesPerRequest);
        lock (_gate)
        {
            _entries.Add(id, new Entry(hasBody ? State.Open : State.RequestEnded, windowBytes, excess));
            _open++;
            CountHeaders(excess);
            UpdateRoom();
        }
    }

    /// <summary>Whether Kestrel knows the stream, and neither side has reset it.</summary>
    public bool IsActive(int id)
    {
        lock (_gate)
            return _entries.TryGetValue(id, out Entry entry) && !Has(entry.State, State.Cancelled);
    }

    /// <summary>Whether both the request and the response have ended, or the stream is unknown.</summary>
    public bool HasEnded(int id)
    {
        lock (_gate)
        {
            return !_entries.TryGetValue(id, out Entry entry)
                || entry.State.HasFlag(State.RequestEnded | State.ResponseEnded);
        }
    }

    /// <summary>Records the client's setting for the initial window of responses.</summary>
    public void OnResponseWindow(int bytes)
    {
        lock (_gate)
            _responseWindowMin = Math.Min(_responseWindowMin, bytes);
    }

    /// <summary>Records a part of a request's body, if Kestrel may read it.</summary>
    /// <param name="id">The stream.</param>
    /// <param name="bytes">The size of the part.</param>
    /// <param name="isLast">Whether it ends the request.</param>
    /// <param name="error">If the part must be dropped, the error with which the stream must be reset, or none.</param>
    public bool TryReceive(int id, int bytes, bool isLast, out Http2Error error)
    {
        error = Http2Error.None;
        lock (_gate)
        {
            ref Entry entry = ref CollectionsMarshal.GetValueRefOrNullRef(_entries, id);
            // After the handler has ended, Kestrel can forget the stream before its reset appears in the output.
            if (Unsafe.IsNullRef(ref entry) || Has(entry.State, State.Cancelled | State.HandlerEnded))
                return false;
            if (Has(entry.State, State.RequestEnded) || bytes > entry.WindowBytes)
            {
                error = Has(entry.State, State.RequestEnded) ? Http2Error.StreamClosed : Http2Error.FlowControl;
                return false;
            }
            entry.WindowBytes -= bytes;
            entry.State |= isLast ? State.RequestEnded : State.Open;
            return true;
        }
    }

    /// <summary>Records a reset that Kestrel will read. Returns false if the stream is not active.</summary>
    public bool TryCancel(int id)
    {
        lock (_gate)
            return Add(id, State.Cancelled);
    }

    /// <summary>Records that Kestrel has enlarged the window of a stream.</summary>
    public void OnWindowUpdate(int id, int bytes)
    {
        lock (_gate)
        {
            if (_entries.TryGetValue(id, out Entry entry))
                _entries[id] = entry with { WindowBytes = entry.WindowBytes + bytes };
        }
    }

    /// <summary>Records that Kestrel has written a part of a response.</summary>
    /// <returns>The request, if the part ends a response that may have used up its window; otherwise, null.</returns>
    public IFeatureCollection? OnResponse(int id, int dataBytes, bool isLast)
    {
        lock (_gate)
        {
            ref Entry entry = ref CollectionsMarshal.GetValueRefOrNullRef(_entries, id);
            if (Unsafe.IsNullRef(ref entry))
                return null;
            entry.ResponseBytes += dataBytes;
            if (!isLast)
                return null;
            IFeatureCollection? exhausted = entry.ResponseBytes >= _responseWindowMin ? entry.Request : null;
            // Kestrel answers some requests itself, such as those that exceed its limits after transcoding.
            bool hasHandler = Has(entry.State, State.HandlerStarted);
            Add(id, hasHandler ? State.ResponseEnded : State.ResponseEnded | State.HandlerEnded);
            return exhausted;
        }
    }

    /// <summary>Records that Kestrel has reset a stream. Its handler may never run.</summary>
    public void OnReset(int id)
    {
        lock (_gate)
        {
            if (!Add(id, State.Gone))
                return;
            (_lingering ??= []).Add(id);
            _lingerHeartbeatsLeft = LingerHeartbeats;
            account.AddBuffered(BufferSizes.EndedStreamBytes);
        }
    }

    /// <summary>Stops counting the headers of a request, because the <see cref="HeaderBudget"/> takes over.</summary>
    public void OnHandlerStarted(int id, IFeatureCollection request)
    {
        lock (_gate)
        {
            ref Entry entry = ref CollectionsMarshal.GetValueRefOrNullRef(_entries, id);
            if (Unsafe.IsNullRef(ref entry))
                return;
            CountHeaders(-entry.HeaderBytes);
            (entry.State, entry.HeaderBytes, entry.Request) = (entry.State | State.HandlerStarted, 0, request);
            UpdateRoom();
        }
    }

    public void OnHandlerEnded(int id)
    {
        lock (_gate)
            Add(id, State.HandlerEnded);
    }

    /// <summary>
    /// Returns the streams that Kestrel has reset since the last call, or null. Kestrel keeps each until it reads a
    /// reset for it, and closes a connection that has too many.
    /// </summary>
    public List<int>? TakeLingering()
    {
        if (Volatile.Read(ref _lingering) is null)
            return null;
        lock (_gate)
        {
            List<int>? ids = Interlocked.Exchange(ref _lingering, null);
            account.AddBuffered(-(long)BufferSizes.EndedStreamBytes * (ids?.Count ?? 0));
            return ids;
        }
    }

    /// <summary>
    /// Runs once per second. It also forgets the cancelled streams whose handlers have not started, because Kestrel
    /// never starts the handler of a request that fails its own checks.
    /// </summary>
    public void OnHeartbeat()
    {
        lock (_gate)
        {
            if (_lingering is not null && --_lingerHeartbeatsLeft == 0)
                TakeLingering();
            if (_cancelled == 0)
                return;
            foreach ((int id, Entry entry) in _entries)
            {
                if (Has(entry.State, State.Cancelled) && !Has(entry.State, State.HandlerStarted))
                    Add(id, State.Gone);
            }
        }
    }

    /// <summary>Completes when <see cref="IsFull"/> is false.</summary>
    public Task WaitForRoomAsync()
    {
        lock (_gate)
        {
            return _isFull
                ? (_room ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task
                : Task.CompletedTask;
        }
    }

    /// <summary>Ends the current pause and prevents further ones, because the connection is closing.</summary>
    public void Close()
    {
        lock (_gate)
        {
            _isClosed = true;
            UpdateRoom();
        }
    }

    private static bool Has(State state, State any) => (state & any) != 0;

    private static int CountIfOpen(State state) => Has(state, State.Cancelled | State.ResponseEnded) ? 0 : 1;

    /// <summary>Changes the state of a stream, and returns whether it was active. Requires the lock.</summary>
    private bool Add(int id, State added)
    {
        ref Entry entry = ref CollectionsMarshal.GetValueRefOrNullRef(_entries, id);
        if (Unsafe.IsNullRef(ref entry))
            return false;
        (State before, State after) = (entry.State, entry.State |= added);
        bool isGone = after.HasFlag(State.Gone)
            || after.HasFlag(State.HandlerEnded | State.RequestEnded | State.ResponseEnded);
        _open += CountIfOpen(after) - CountIfOpen(before);
        _cancelled += (Has(after, State.Cancelled) && !isGone ? 1 : 0) - (Has(before, State.Cancelled) ? 1 : 0);
        if (isGone)
        {
            CountHeaders(-entry.HeaderBytes);
            _entries.Remove(id);
        }
        UpdateRoom();
        return !Has(before, State.Cancelled);
    }

    private void CountHeaders(int bytes)
    {
        if (bytes == 0)
            return;
        _headerBacklogBytes += bytes;
        account.AddBuffered(sizeof(char) * bytes);
    }

    private void UpdateRoom()
    {
        _isFull = !_isClosed
            && (_headerBacklogBytes > HeaderBacklogBytesMax || _open + _cancelled - ExtraHandlers >= openMax);
        if (_isFull || _room is null)
            return;
        _room.SetResult();
        _room = null;
    }

    private record struct Entry(
        State State, int WindowBytes, int HeaderBytes, long ResponseBytes = 0, IFeatureCollection? Request = null);
}
