using System.Diagnostics.CodeAnalysis;
using EtcdNet.Core.Auth;
using EtcdNet.Memory;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Core.Watch;

/// <summary>
/// Reads the history on behalf of all streams and caches the chunks. Watchers with the same range share chunks even if
/// they start at different revisions, so a hundred reconnecting clients cost one read and one copy. Concurrent reads
/// are limited, each chunk is read by only one caller, and waiting holds no thread. Thread-safe.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "A SemaphoreSlim whose wait handle is never asked for holds nothing.")]
internal sealed class SharedHistoryCache(
    IHistory history, WatchOptions options, WatchMemory limits, WorkLanes lanes, TimeProvider time)
{
    /// <summary>The number of idle cursors of full size that are kept for reuse.</summary>
    public const int LargeIdleCursorsMax = 4;

    // Smaller cursors share the same memory. A job that has lost its cursor must scan its range again.
    private const int IdleCursorsMax = 256;

    private readonly Lock _gate = new();
    private readonly SemaphoreSlim _readers = new(options.HistoryReadersMax);
    private readonly LinkedList<HistoryChunk> _pieces = []; // most recently used first
    private readonly List<WatchHistoryCursor> _resting = []; // most recently used last
    private readonly Dictionary<(WatchRange Range, long Next), TaskCompletionSource> _reading = [];
    private long _bytes;
    private IdleTimer? _idle;
    private int _users;
    private int _generation;

    /// <summary>
    /// Registers a catch-up job. Chunks are added to the cache only while several jobs are registered. The cache is
    /// emptied when the last job calls <see cref="Leave"/>, and when no job reads any more.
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

    /// <summary>Empties the cache after the history was replaced.</summary>
    public void Clear()
    {
        lock (_gate)
            ClearUnderLock();
    }

    /// <summary>Returns the next chunk of a job, which the caller must release. It never waits for memory.</summary>
    /// <param name="job">The job. Its next revision must not be in the future.</param>
    /// <param name="memory">A reservation, which may be empty. A newly read chunk takes it over.</param>
    /// <param name="cancellation">Cancels the wait for other reads.</param>
    /// <returns>Null if the caller must first reserve <see cref="CatchUpJob.NeededBytes"/>.</returns>
    /// <exception cref="StateMachine.Errors.EtcdException">Compacted.</exception>
    public async ValueTask<HistoryChunk?> GetAsync(
        CatchUpJob job, MemoryReservation memory, CancellationToken cancellation)
    {
        while (true)
        {
            if (!TryBegin(job, out HistoryChunk? piece, out TaskCompletionSource reading))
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
                    await lanes.Medium.EnterAsync(cancellation);
                    return TryGrow(memory, job.NeededBytes) ? Read(job, memory) : null;
                }
                finally
                {
                    _readers.Release();
                }
            }
            finally
            {
                lock (_gate)
                    _reading.Remove((job.Range, job.Next));
                reading.SetResult();
            }
        }
    }

    /// <summary>
    /// Looks up a chunk. Returns false if another caller is reading it; <paramref name="reading"/> completes when that
    /// read ends. Otherwise <paramref name="piece"/> is the cached chunk, or null if this caller must read it.
    /// </summary>
    private bool TryBegin(CatchUpJob job, out HistoryChunk? piece, out TaskCompletionSource reading)
    {
        lock (_gate)
        {
            piece = FindUnderLock(job);
            if (piece is not null)
            {
                reading = null!;
                return true;
            }
            if (_reading.TryGetValue((job.Range, job.Next), out reading!))
                return false;
            reading = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _reading.Add((job.Range, job.Next), reading);
            return true;
        }
    }

    private HistoryChunk? FindUnderLock(CatchUpJob job)
    {
        for (LinkedListNode<HistoryChunk>? node = _pieces.First; node is not null; node = node.Next)
        {
            if (!node.Value.Serves(job))
                continue;
            _pieces.Remove(node);
            _pieces.AddFirst(node);
            node.Value.Hold();
            return node.Value;
        }
        return null;
    }

    private static bool TryGrow(MemoryReservation memory, long bytes) =>
        bytes <= memory.Bytes || memory.TryReserve(bytes - memory.Bytes);

    private HistoryChunk? Read(CatchUpJob job, MemoryReservation memory)
    {
        WatchHistoryCursor cursor = TakeCursor(job.Range, job.Next, out int generation);
        bool keepCursor = false;
        try
        {
            HistoryChunk? piece = cursor.Read(options, job.WantsPrevious, TryReserve);
            if (piece is null || (piece.Bytes > WatchMemory.GuaranteedBytes && !TryReserve(piece.Bytes)))
                return null;
            memory.Charge(piece.Bytes - memory.Bytes);
            piece.Memory = memory;
            keepCursor = cursor.CanContinue;
            if (keepCursor)
                cursor.Charge(memory.Account.Budget);
            lock (_gate)
            {
                // Small reads continue during a shortage, and must not keep a large cache alive.
                if (piece.Bytes > WatchMemory.GuaranteedBytes || (_pieces.Count == 0 && _resting.Count == 0))
                    (_idle ??= new IdleTimer(time, _gate, EvictAllUnderLock)).Touch();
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

        bool TryReserve(long bytes)
        {
            if (TryGrow(memory, bytes))
                return true;
            // Leave room for the rest of the revision, and for the revisions that arrive during the wait.
            job.NeededBytes = bytes + Math.Min(bytes, Math.Max(options.CatchUpBytesMax, limits.ReadBytesMax));
            return false;
        }
    }

    private WatchHistoryCursor TakeCursor(WatchRange range, long next, out int generation)
    {
        int idleCursors;
        lock (_gate)
        {
            (generation, idleCursors) = (_generation, _resting.Count);
            int place = _resting.FindIndex(cursor => cursor.Next == next && cursor.Range == range);
            if (place >= 0)
            {
                WatchHistoryCursor found = _resting[place];
                _resting.RemoveAt(place);
                return found;
            }
        }
        return new WatchHistoryCursor(
            history, range, next, limits.ReadBytesMax, limits.BytesForCursor(history, idleCursors));
    }

    private void RestUnderLock(WatchHistoryCursor cursor)
    {
        _resting.Add(cursor);
        long excess = _resting.Sum(static idle => idle.Bytes)
            - (LargeIdleCursorsMax * limits.BytesForCursor(history, idleCursors: 0));
        while (_resting.Count > (excess > 0 ? LargeIdleCursorsMax : IdleCursorsMax))
        {
            excess -= _resting[0].Bytes;
            _resting[0].Dispose();
            _resting.RemoveAt(0);
        }
    }

    private void KeepUnderLock(HistoryChunk piece)
    {
        piece.Hold();
        _pieces.AddFirst(piece);
        _bytes += piece.Bytes;
        while (_pieces.Count > 1 && (_bytes > limits.BufferBytes || _pieces.Count > options.HistoryChunksMax))
        {
            _bytes -= _pieces.Last!.Value.Bytes;
            _pieces.Last.Value.Release();
            _pieces.RemoveLast();
        }
    }

    private void ClearUnderLock()
    {
        _generation++;
        EvictAllUnderLock();
    }

    private void EvictAllUnderLock()
    {
        foreach (HistoryChunk piece in _pieces)
            piece.Release();
        _pieces.Clear();
        _bytes = 0;
        foreach (WatchHistoryCursor cursor in _resting)
            cursor.Dispose();
        _resting.Clear();
    }
}
