using System.Diagnostics.CodeAnalysis;

namespace EtcdNet.Epoll.Protocol;

/// <summary>
/// The streams of a connection that are open or whose handlers still run, and ended streams for reuse. It bounds
/// their number and the size of their headers. Thread-safe.
/// </summary>
/// <param name="maxStreams">The number of streams that the client may have open.</param>
/// <param name="sparesMax">The number of ended streams that are kept for reuse.</param>
/// <param name="arrays">Counts the memory of large headers.</param>
internal sealed class StreamTable(int maxStreams, int sparesMax, ConnectionArrays arrays)
{
    /// <summary>
    /// The header size in bytes, as HPACK counts it, that each request may have without using the connection's shared
    /// budget (<c>SharedHeaderBytes</c>).
    /// </summary>
    public const int HeaderBytesPerRequest = 4 << 10;

    /// <summary>
    /// The connection's shared header budget in bytes. Each request in the table is charged the amount by which its
    /// headers exceed <c>HeaderBytesPerRequest</c>.
    /// </summary>
    public const int SharedHeaderBytes = 4 << 20;

    /// <summary>
    /// The number of handlers that may run beyond the limit on open streams. A handler can outlive its stream, for
    /// example after a reset.
    /// </summary>
    public const int ExtraHandlers = 64;

    /// <summary>The number of streams whose state is kept after the server has ended them.</summary>
    public const int RememberedMax = 128;

    public const string AtLimit = "a connection has the maximum number of concurrent streams";

    private readonly Lock _gate = new();
    private readonly Dictionary<int, Http2Stream> _streams = [];
    private readonly Stack<Http2Stream> _spares = new();
    private Queue<ReceiveState>? _remembered;
    private TaskCompletionSource? _notFull;
    private int _lastForgotten;
    private int _sharedHeaderBytes;
    private int _count;

    public int Count => Volatile.Read(ref _count);

    /// <summary>Whether so many handlers have outlived their streams that new streams have to wait.</summary>
    public bool IsFull => Count - ExtraHandlers >= maxStreams;

    public Http2Stream[] All
    {
        get
        {
            lock (_gate)
                return [.. _streams.Values];
        }
    }

    /// <summary>
    /// Returns the receive state of a stream, or null if it is unknown. For an ended stream whose state was kept by
    /// <c>Remember</c>, <paramref name="stream"/> is null.
    /// </summary>
    public ReceiveState? Find(int id, out Http2Stream? stream)
    {
        lock (_gate)
        {
            if (_streams.TryGetValue(id, out stream) || _remembered is null)
                return stream?.Receiving;
            foreach (ReceiveState state in _remembered)
            {
                if (state.Id == id)
                    return state;
            }
            return null;
        }
    }

    /// <summary>
    /// Whether the stream's state may have been evicted while the client was still sending, because only
    /// <c>RememberedMax</c> states are kept. Late frames on such a stream are not the client's fault.
    /// </summary>
    public bool MayBeForgotten(int id) => id <= Volatile.Read(ref _lastForgotten);

    /// <summary>Adds a stream. Returns false if its headers exceed the connection's budget.</summary>
    public bool TryAdd(Http2Stream stream)
    {
        int charge = HeaderCharge(stream);
        lock (_gate)
        {
            if (charge > SharedHeaderBytes - _sharedHeaderBytes)
                return false;
            _sharedHeaderBytes += charge;
            arrays.Count(sizeof(char) * charge);
            _streams.Add(stream.Id, stream);
            _count = _streams.Count;
            return true;
        }
    }

    /// <summary>Keeps the state of a stream for the frames that the client has in flight.</summary>
    public void Remember(ReceiveState state)
    {
        lock (_gate)
        {
            _remembered ??= new Queue<ReceiveState>();
            if (_remembered.Count == RememberedMax && _remembered.Dequeue() is { IsClosedByClient: false } oldest)
                _lastForgotten = Math.Max(_lastForgotten, oldest.Id);
            _remembered.Enqueue(state);
        }
    }

    /// <summary>Takes a stream that has ended, for the next request.</summary>
    public bool TryTakeSpare([NotNullWhen(true)] out Http2Stream? stream)
    {
        lock (_gate)
            return _spares.TryPop(out stream);
    }

    /// <summary>Removes a stream that has ended, and returns how many are left.</summary>
    /// <param name="stream">The stream.</param>
    /// <param name="isFree">Whether the application has no more use for it, so that it can be reused.</param>
    public int Remove(Http2Stream stream, bool isFree)
    {
        int charge = HeaderCharge(stream);
        lock (_gate)
        {
            _streams.Remove(stream.Id);
            _sharedHeaderBytes -= charge;
            arrays.Count(-sizeof(char) * charge);
            if (!stream.Receiving.IsClosedByClient)
            {
                stream.Receiving.SendWindow = stream.Response.Send.Window;
                Remember(stream.Receiving);
            }
            // A stream that is kept for reuse retains its headers, which the shared header budget no longer counts.
            // Keep the stream only if they are small.
            else if (isFree && charge == 0 && _spares.Count < sparesMax)
            {
                _spares.Push(stream);
            }
            // Publish the count with a full fence. Then either the caller sees that the connection is closing, or the
            // thread that closes it sees the new count.
            Interlocked.Exchange(ref _count, _streams.Count);
            _notFull?.SetResult();
            _notFull = null;
            return _streams.Count;
        }
    }

    /// <summary>Completes when <see cref="IsFull"/> is false.</summary>
    public Task WhenNotFullAsync()
    {
        lock (_gate)
        {
            return IsFull
                ? (_notFull ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task
                : Task.CompletedTask;
        }
    }

    /// <summary>Releases the spare streams of an idle connection.</summary>
    public void DropSpares()
    {
        lock (_gate)
            _spares.Clear();
    }

    private static int HeaderCharge(Http2Stream stream) =>
        Math.Max(0, stream.Request.HeaderBytes - HeaderBytesPerRequest);
}
