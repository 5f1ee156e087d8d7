using EtcdNet.Raft;

namespace EtcdNet.Storage.WriteAhead;

/// <summary>
/// The in-memory copy of the stable Raft log after the compaction point. Raft reads it to replicate and apply entries.
/// The WAL writer appends after each sync. Every call takes a lock briefly, and never holds it during I/O.
/// </summary>
public sealed class RaftEntryLog : IRaftStorage
{
    private readonly Lock _lock = new();
    private readonly HardState _initialHardState;
    private readonly ConfState _initialConfState;
    private Entry[] _entries;
    private int _head;
    private int _count;
    private long _bytes;
    private EntryId _compacted;
    private Func<Snapshot> _snapshot = () => Raft.Snapshot.Empty;

    /// <summary>Creates the log from recovered data.</summary>
    /// <param name="hardState">The hard state from the WAL.</param>
    /// <param name="confState">The configuration at the recovered checkpoint.</param>
    /// <param name="compacted">
    /// The entry before the first of <paramref name="entries"/>, or (0, 0) for a complete log.
    /// </param>
    /// <param name="entries">Consecutive entries that start at <paramref name="compacted"/> + 1.</param>
    public RaftEntryLog(HardState hardState, ConfState confState, EntryId compacted, IReadOnlyList<Entry> entries)
    {
        (_initialHardState, _initialConfState, _compacted) = (hardState, confState, compacted);
        _entries = new Entry[Math.Max(1024, entries.Count)];
        Append(entries);
    }

    /// <inheritdoc/>
    public ulong FirstIndex
    {
        get
        {
            lock (_lock)
                return _compacted.Index + 1;
        }
    }

    /// <inheritdoc/>
    public ulong LastIndex
    {
        get
        {
            lock (_lock)
                return Last;
        }
    }

    /// <summary>The total data size of the entries in memory.</summary>
    public long Bytes
    {
        get
        {
            lock (_lock)
                return _bytes;
        }
    }

    /// <summary>
    /// Returns the data size of the entries after an index. It takes linear time, so use it when the applier lags, not
    /// for every write.
    /// </summary>
    public long BytesAfter(ulong index)
    {
        lock (_lock)
        {
            int skip = (int)Math.Min((ulong)_count, index > _compacted.Index ? index - _compacted.Index : 0);
            long bytes = 0;
            foreach (ref readonly Entry entry in _entries.AsSpan(_head + skip, _count - skip))
                bytes += entry.Data.Length;
            return bytes;
        }
    }

    private ulong Last => _compacted.Index + (ulong)_count;

    /// <inheritdoc/>
    public (HardState HardState, ConfState ConfState) InitialState() => (_initialHardState, _initialConfState);

    /// <summary>
    /// Appends durable entries. If the first index already exists, that entry and all later ones are replaced.
    /// </summary>
    public void Append(IReadOnlyList<Entry> entries)
    {
        if (entries.Count == 0)
            return;
        lock (_lock)
        {
            ulong first = entries[0].Index;
            if (first <= _compacted.Index || first > Last + 1)
                throw new InvalidOperationException($"entry {first} does not fit a log of [{_compacted.Index + 1}, {Last}]");
            Truncate((int)(first - _compacted.Index - 1));
            EnsureRoom(entries.Count);
            for (int i = 0; i < entries.Count; i++)
            {
                if (entries[i].Index != first + (ulong)i)
                    throw new InvalidOperationException(
                        $"entry {entries[i].Index} was found instead of entry {first + (ulong)i}");
                _entries[_head + _count++] = entries[i];
                _bytes += entries[i].Data.Length;
            }
        }
    }

    /// <summary>
    /// Drops the oldest entries until both limits are met, but never an entry after <paramref name="upTo"/>.
    /// </summary>
    /// <param name="upTo">The last entry that the local member no longer needs.</param>
    /// <param name="entriesMax">The maximum number of entries to keep.</param>
    /// <param name="bytesMax">The maximum data size to keep.</param>
    public void Trim(ulong upTo, ulong entriesMax, long bytesMax)
    {
        lock (_lock)
        {
            int droppable = (int)Math.Min((ulong)_count, upTo > _compacted.Index ? upTo - _compacted.Index : 0);
            int drop = 0;
            long bytes = _bytes;
            while (drop < droppable && ((ulong)(_count - drop) > entriesMax || bytes > bytesMax))
                bytes -= _entries[_head + drop++].Data.Length;
            if (drop > 0)
                DropFirst(drop);
        }
    }

    /// <summary>Drops all entries and restarts the log after a snapshot.</summary>
    public void Reset(EntryId snapshot)
    {
        lock (_lock)
        {
            Truncate(0);
            _head = 0;
            _compacted = snapshot;
        }
    }

    /// <summary>
    /// Sets the callback that implements <see cref="Snapshot"/>. It runs on the Raft thread, must not do I/O, and may
    /// throw <see cref="SnapshotTemporarilyUnavailableException"/>.
    /// </summary>
    public void SetSnapshotSource(Func<Snapshot> source) => Volatile.Write(ref _snapshot, source);

    /// <inheritdoc/>
    public IReadOnlyList<Entry> Entries(ulong low, ulong high, ulong maxBytes)
    {
        lock (_lock)
        {
            if (low <= _compacted.Index)
                throw new LogCompactedException();
            if (high > Last + 1)
                throw new LogUnavailableException();
            if (low >= high)
                return [];
            int start = _head + (int)(low - _compacted.Index - 1);
            int count = CountWithin(start, (int)(high - low), maxBytes);
            return _entries.AsSpan(start, count).ToArray();
        }
    }

    /// <inheritdoc/>
    public ulong Term(ulong index)
    {
        lock (_lock)
        {
            if (index < _compacted.Index)
                throw new LogCompactedException();
            if (index > Last)
                throw new LogUnavailableException();
            return index == _compacted.Index ? _compacted.Term : _entries[_head + (int)(index - _compacted.Index - 1)].Term;
        }
    }

    /// <inheritdoc/>
    public Snapshot Snapshot() => Volatile.Read(ref _snapshot)();

    private int CountWithin(int start, int count, ulong maxBytes)
    {
        ulong bytes = 0;
        for (int i = 0; i < count; i++)
        {
            bytes += (ulong)_entries[start + i].Data.Length;
            if (bytes > maxBytes)
                return Math.Max(1, i);
        }

        return count;
    }

    private void DropFirst(int count)
    {
        _compacted = _entries[_head + count - 1].Id;
        foreach (ref readonly Entry entry in _entries.AsSpan(_head, count))
            _bytes -= entry.Data.Length;
        Array.Clear(_entries, _head, count);
        _head += count;
        _count -= count;
    }

    private void Truncate(int count)
    {
        foreach (ref readonly Entry entry in _entries.AsSpan(_head + count, _count - count))
            _bytes -= entry.Data.Length;
        Array.Clear(_entries, _head + count, _count - count);
        _count = count;
    }

    private void EnsureRoom(int more)
    {
        if (_head + _count + more <= _entries.Length)
            return;
        // Move the entries to the front if they fit in half of the array. Otherwise grow it.
        Entry[] target = _count + more <= _entries.Length / 2 ? _entries : new Entry[Math.Max(_entries.Length * 2, _count + more)];
        Array.Copy(_entries, _head, target, 0, _count);
        if (target == _entries)
            Array.Clear(_entries, Math.Max(_count, _head), _head + _count - Math.Max(_count, _head));
        _entries = target;
        _head = 0;
    }
}
