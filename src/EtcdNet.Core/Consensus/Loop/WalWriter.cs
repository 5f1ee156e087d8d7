using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Core.Threading;
using EtcdNet.Raft;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Core.Consensus.Loop;

/// <summary>
/// Writes the WAL with group commit: it appends all queued writes, syncs them with one fdatasync, and only then
/// releases the responses that promise durability. The leader may replicate entries while it writes them (Raft thesis
/// §10.2.1). A failed write or sync is fatal and never retried, because the disk's contents are then unknown.
/// </summary>
internal sealed class WalWriter
{
    // The writer calls OnWalGrew after this many bytes, which is a small fraction of the smallest disk reserve.
    private const long UnreportedBytesMax = 1 << 20;

    private readonly Wal _wal;
    private readonly RaftEntryLog _entries;
    private readonly IncomingSnapshots _snapshots;
    private readonly IWalWriterOutput _output;
    private readonly Mailbox<LogWork> _inbox = new();
    private readonly List<Entry> _toWrite = [];
    private readonly List<Message> _responses = [];
    private List<LogWork> _batch = [];
    private ulong _completed;
    private long _queuedBytes;
    private long _reportedBytes;
    private int _releases;
    private long _idleTicks;
    private (ulong Term, ulong Vote) _promised;

    /// <param name="wal">The WAL to write.</param>
    /// <param name="entries">The in-memory log that Raft reads. It receives entries once they are durable.</param>
    /// <param name="snapshots">Holds the state of an accepted snapshot.</param>
    /// <param name="output">Receives the responses and installs snapshots.</param>
    public WalWriter(Wal wal, RaftEntryLog entries, IncomingSnapshots snapshots, IWalWriterOutput output)
    {
        _wal = wal;
        _promised = (wal.HardState.Term, wal.HardState.Vote);
        _entries = entries;
        _snapshots = snapshots;
        _output = output;
    }

    /// <summary>The number of writes that the Raft loop has requested and waits for. Raft loop only.</summary>
    public ulong Requested { get; private set; }

    /// <summary>The number of those writes that are durable. Thread-safe.</summary>
    public ulong Completed => Volatile.Read(ref _completed);

    /// <summary>The data size of the entries that are not durable yet. Thread-safe.</summary>
    public long QueuedBytes => Volatile.Read(ref _queuedBytes);

    /// <summary>Queues a write requested by the Raft core. Called by the Raft loop.</summary>
    public void Append(Message work)
    {
        bool isLazy = MovesOnlyCommit(work);
        if (!isLazy)
            Requested++;
        if (work.Entries.Count > 0 || !work.HardState.IsEmpty)
            _idleTicks = 0;
        long bytes = EntryLimits.PayloadOf(work);
        Interlocked.Add(ref _queuedBytes, bytes);
        _inbox.Post(new LogWork(work, 0, Requested, bytes), isLazy ? Urgency.Lazy : Urgency.Now);
    }

    /// <summary>Makes the commit index of the queued writes durable. Called by the Raft loop.</summary>
    /// <param name="isAwaited">Whether entries wait for it, so that a delay counts as a stall.</param>
    public void StoreCommit(bool isAwaited) =>
        _inbox.Post(new LogWork(null, 0, isAwaited ? ++Requested : Requested, StoresCommit: true));

    /// <summary>Counts a tick, and returns the ticks since the last change to the log. Raft loop only.</summary>
    public long CountIdleTick() => ++_idleTicks;

    /// <summary>Whether WAL segments are being removed or are queued for removal. Thread-safe.</summary>
    public bool IsReleasing => Volatile.Read(ref _releases) > 0 || _wal.IsReleasing;

    /// <summary>Queues the removal of segments that no kept checkpoint needs.</summary>
    public void ReleaseBefore(ulong index)
    {
        Interlocked.Increment(ref _releases);
        _inbox.Post(new LogWork(null, index));
    }

    /// <summary>
    /// Queues the removal of segments that were kept only for a <c>WalHold</c> that no longer needs them.
    /// </summary>
    public void ReleaseUnheld() => ReleaseBefore(0);

    /// <summary>Runs the writer until <see cref="Stop"/> is called.</summary>
    public void Run()
    {
        while (_inbox.Wait(Timeout.InfiniteTimeSpan))
            RunOnce();
    }

    /// <summary>Makes <see cref="Run"/> return after it has processed the queue.</summary>
    public void Stop() => _inbox.Close();

    /// <summary>Writes all queued work. Returns false if there was none.</summary>
    public bool RunOnce()
    {
        if (!_inbox.TryTakeAll(ref _batch))
            return false;
        Work();
        _output.OnResponded();
        return true;
    }

    private void Work()
    {
        int begin = 0;
        for (int i = 0; i < _batch.Count; i++)
        {
            if (_batch[i].Append?.Snapshot is not { IsEmpty: false })
                continue;
            Write(begin, i);
            WriteSnapshot(_batch[i]);
            begin = i + 1;
        }
        Write(begin, _batch.Count);
    }

    /// <summary>
    /// Returns whether only the commit index changed. That is written with the next entries or by
    /// <see cref="StoreCommit"/>, and needs no wake-up.
    /// </summary>
    private bool MovesOnlyCommit(Message work)
    {
        (ulong, ulong) before = _promised;
        if (work.HardState is { IsEmpty: false } state)
            _promised = (state.Term, state.Vote);
        return work is { Entries.Count: 0, Responses.Count: 0, Snapshot: null } && _promised == before;
    }

    /// <summary>
    /// Saves part of the batch with one write and one fdatasync, or with no I/O if only the commit index changed and
    /// no caller has asked to store it.
    /// </summary>
    private void Write(int begin, int end)
    {
        if (begin == end)
            return;
        HardState? state = null;
        bool storesCommit = false;
        for (int i = begin; i < end; i++)
        {
            storesCommit |= _batch[i].StoresCommit;
            if (_batch[i].Append is not { } message)
                continue;
            if (message.HardState is { IsEmpty: false } changed)
                state = changed;
            _toWrite.AddRange(message.Entries);
        }
        _wal.Save(state, _toWrite);
        _toWrite.Clear();
        if (storesCommit)
        {
            _wal.SyncCommit();
            _output.OnCommitStored(_wal.HardState.Commit);
        }
        for (int i = begin; i < end; i++)
            Finish(_batch[i]);
        Respond();
        ReportGrowth();
    }

    private void ReportGrowth()
    {
        if (_wal.WrittenBytes - _reportedBytes < UnreportedBytesMax)
            return;
        _reportedBytes = _wal.WrittenBytes;
        _output.OnWalGrew();
    }

    /// <summary>
    /// Writes the snapshot's state, then the WAL marker that activates it, then the following entries. The marker is
    /// always synced, because the response promises that the state is durable (Raft paper §7).
    /// </summary>
    private void WriteSnapshot(in LogWork work)
    {
        Message message = work.Append!;
        SnapshotMetadata snapshot = message.Snapshot!.Metadata;
        IReceivedState state = _snapshots.Take(snapshot);
        state.MakeDurable();
        HardState hardState = message.HardState is { IsEmpty: false } changed ? changed : _wal.HardState;
        // Save the marker with the snapshot's index as the commit index. The later entries are not written yet, and the
        // commit index on disk must not be ahead of the entries on disk.
        _wal.SaveSnapshot(new WalSnapshotMark(snapshot.Index, snapshot.Term), hardState with { Commit = snapshot.Index });
        _wal.Save(hardState with { Commit = Math.Max(hardState.Commit, snapshot.Index) }, message.Entries);
        _entries.Reset(new EntryId(snapshot.Term, snapshot.Index));
        // Queue the install before responding: the entries that Raft then commits must be applied after it.
        _output.Install(state);
        Finish(work);
        Respond();
    }

    private void Respond()
    {
        for (int i = 0; i < _responses.Count; i++)
        {
            if (!MessageCoalescer.IsSuperseded(_responses, i))
                _output.Respond(_responses[i]);
        }
        _responses.Clear();
    }

    private void Finish(in LogWork work)
    {
        if (work.StoresCommit)
        {
            Volatile.Write(ref _completed, work.Number);
            return;
        }
        if (work.Append is not { } message)
        {
            _wal.ReleaseBefore(work.ReleaseBefore);
            Interlocked.Decrement(ref _releases);
            return;
        }
        if (message.Entries.Count > 0)
            _entries.Append(message.Entries);
        Interlocked.Add(ref _queuedBytes, -work.Bytes);
        _responses.AddRange(message.Responses);
        Volatile.Write(ref _completed, work.Number);
    }

    private readonly record struct LogWork(
        Message? Append, ulong ReleaseBefore, ulong Number = 0, long Bytes = 0, bool StoresCommit = false);
}
