using System.Diagnostics.CodeAnalysis;
using EtcdNet.Server.Auth;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Server.Watch;

/// <summary>
/// Reads the history on behalf of all streams and caches the chunks. Watchers with the same range share chunks even if
/// they start at different revisions, so a hundred reconnecting clients cost one read and one copy. Concurrent reads
/// are limited, each chunk is read by only one caller, and waiting holds no thread. Thread-safe.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "A SemaphoreSlim whose wait handle is never asked for holds nothing.")]
internal sealed class SharedHistoryCache(IHistory history, WatchOptions options)
{
    /// <summary>The maximum number of idle cursors kept for reuse. Each can hold several megabytes.</summary>
    private const int IdleCursorsMax = 4;

    private readonly Lock _gate = new();
    private readonly SemaphoreSlim _readers = new(options.HistoryReadersMax);
    private readonly LinkedList<HistoryChunk> _pieces = []; // most recently used first
    private readonly List<WatchHistoryCursor> _resting = []; // most recently used last
    private readonly Dictionary<(WatchRange Range, long Next), TaskCompletionSource> _reading = [];
    private long _bytes;
    private long _heldBytes;
    private int _users;
    private int _generation;

    /// <summary>
    /// Registers a catch-up job. Chunks are added to the cache only while several jobs are registered. The cache is
    /// emptied when the last job calls <see cref="Leave"/>.
    /// </summary>
    public void Enter()
    {
        lock (_gate)
            _users++;
    }

    /// <summary>Unregisters a job that has finished or was cancelled.</summary>
    public void Leave()
    {
        lock (_gate)
        {
            if (--_users == 0)
                ClearUnderLock();
        }
    }

    /// <summary>
    /// Whether the history held by unsent responses has reached the memory limit. Streams should then send the events
    /// that they have collected instead of reading more.
    /// </summary>
    public bool IsAtMemoryLimit => Volatile.Read(ref _heldBytes) >= options.GatheredBytesMax;

    /// <summary>
    /// Counts a chunk as held by a pending response. Its memory counts once, however many responses hold it.
    /// </summary>
    public void Hold(HistoryChunk piece)
    {
        if (piece.Hold())
            Interlocked.Add(ref _heldBytes, piece.OwnBytes);
    }

    /// <summary>Releases a chunk after its response was written or discarded.</summary>
    public void Release(HistoryChunk piece)
    {
        if (piece.Release())
            Interlocked.Add(ref _heldBytes, -piece.OwnBytes);
    }

    /// <summary>Empties the cache after the history was replaced.</summary>
    public void Clear()
    {
        lock (_gate)
            ClearUnderLock();
    }

    /// <summary>Returns a chunk of a range's history that covers a revision.</summary>
    /// <param name="range">The key range.</param>
    /// <param name="next">The revision, which must not be in the future.</param>
    /// <param name="events">The approximate number of events to read on a cache miss.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    /// <exception cref="StateMachine.Errors.EtcdException">Compacted.</exception>
    public async ValueTask<HistoryChunk> GetAsync(WatchRange range, long next, int events, CancellationToken cancellation)
    {
        while (true)
        {
            if (!TryBegin(range, next, out HistoryChunk? piece, out TaskCompletionSource reading))
            {
                await reading.Task.WaitAsync(cancellation);
                continue;
            }
            if (piece is not null)
                return piece;
            try
            {
                await _readers.WaitAsync(cancellation);
                try
                {
                    return Read(range, next, events);
                }
                finally
                {
                    _readers.Release();
                }
            }
            finally
            {
                lock (_gate)
                    _reading.Remove((range, next));
                reading.SetResult();
            }
        }
    }

    /// <summary>
    /// Looks up a chunk. Returns false if another caller is reading it; <paramref name="reading"/> completes when that
    /// read ends. Otherwise <paramref name="piece"/> is the cached chunk, or null if this caller must read it.
    /// </summary>
    private bool TryBegin(WatchRange range, long next, out HistoryChunk? piece, out TaskCompletionSource reading)
    {
        lock (_gate)
        {
            piece = FindUnderLock(range, next);
            if (piece is not null)
            {
                reading = null!;
                return true;
            }
            if (_reading.TryGetValue((range, next), out reading!))
                return false;
            reading = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _reading.Add((range, next), reading);
            return true;
        }
    }

    private HistoryChunk? FindUnderLock(WatchRange range, long next)
    {
        for (LinkedListNode<HistoryChunk>? node = _pieces.First; node is not null; node = node.Next)
        {
            if (!node.Value.Serves(range, next))
                continue;
            _pieces.Remove(node);
            _pieces.AddFirst(node);
            return node.Value;
        }
        return null;
    }

    private HistoryChunk Read(WatchRange range, long next, int events)
    {
        WatchHistoryCursor cursor = TakeCursor(range, next, out int generation);
        bool keepCursor = false;
        try
        {
            HistoryChunk piece = cursor.Read(events);
            keepCursor = !cursor.IsAtEnd;
            lock (_gate)
            {
                keepCursor &= generation == _generation && _users > 0;
                // With a single job, a cached chunk would never be reused, and would only survive into an older GC
                // generation.
                if (generation == _generation && _users > 1)
                    KeepUnderLock(piece);
                if (keepCursor)
                    RestUnderLock(cursor);
            }
            return piece;
        }
        finally
        {
            if (!keepCursor)
                cursor.Dispose();
        }
    }

    private WatchHistoryCursor TakeCursor(WatchRange range, long next, out int generation)
    {
        lock (_gate)
        {
            generation = _generation;
            int place = _resting.FindIndex(cursor => cursor.Next == next && cursor.Range == range);
            if (place >= 0)
            {
                WatchHistoryCursor found = _resting[place];
                _resting.RemoveAt(place);
                return found;
            }
        }
        return new WatchHistoryCursor(history, range, next);
    }

    private void RestUnderLock(WatchHistoryCursor cursor)
    {
        _resting.Add(cursor);
        if (_resting.Count <= IdleCursorsMax)
            return;
        _resting[0].Dispose();
        _resting.RemoveAt(0);
    }

    private void KeepUnderLock(HistoryChunk piece)
    {
        _pieces.AddFirst(piece);
        _bytes += piece.Bytes;
        while (_pieces.Count > 1 && (_bytes > options.HistoryCacheBytesMax || _pieces.Count > options.HistoryChunksMax))
        {
            _bytes -= _pieces.Last!.Value.Bytes;
            _pieces.RemoveLast();
        }
    }

    private void ClearUnderLock()
    {
        _generation++;
        _pieces.Clear();
        _bytes = 0;
        foreach (WatchHistoryCursor cursor in _resting)
            cursor.Dispose();
        _resting.Clear();
    }
}
