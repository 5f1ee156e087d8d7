using EtcdNet.Raft;
using EtcdNet.Server.Snapshots;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Server.Consensus;

/// <summary>
/// Group commit: takes every write that waits, appends them all to the write-ahead log, makes them durable with one
/// fdatasync, and only then lets the answers go that promise durability (Raft thesis §10.2.1 lets the leader send
/// entries while it writes them itself). A failed write or sync ends the process; it is never tried again, because
/// after a failed fsync nobody knows what is on the disk.
/// </summary>
internal sealed class LogWriter
{
    // A small part of the smallest reserve of free space.
    private const long UntoldBytesMax = 1 << 20;

    // Of one small write of one client.
    private const int StandInItemsMax = 4;
    private const int StandInBytesMax = 64 << 10;

    private readonly Wal _wal;
    private readonly EntryLog _entries;
    private readonly IncomingSnapshots _snapshots;
    private readonly Action<Message> _respond;
    private readonly Action _responded;
    private readonly Mailbox<LogWork> _inbox = new();
    private readonly List<Entry> _toWrite = [];
    private readonly List<Message> _responses = [];
    private readonly TimeProvider _time;
    private List<LogWork> _batch = [];
    private long _writingSince;
    private long _toldBytes;
    private int _releases;
    private (ulong Term, ulong Vote) _promised;
    private readonly Func<Urgency> _turn;

    /// <param name="wal">Where to write.</param>
    /// <param name="entries">What Raft reads back; gets the entries once they are durable.</param>
    /// <param name="snapshots">Where the states of accepted snapshots are.</param>
    /// <param name="respond">Takes each answer when its write is durable.</param>
    /// <param name="responded">Called when all answers of a write are given: one wake-up is enough for them.</param>
    /// <param name="time">Clock.</param>
    public LogWriter(Wal wal, EntryLog entries, IncomingSnapshots snapshots, Action<Message> respond, Action responded, TimeProvider time)
    {
        _time = time;
        _responded = RespondedLast = responded;
        _wal = wal;
        _promised = (wal.HardState.Term, wal.HardState.Vote);
        _entries = entries;
        _snapshots = snapshots;
        _respond = respond;
        _turn = () =>
        {
            Work();
            _responded();
            return Urgency.Soon;
        };
    }

    /// <summary>The thread that may do turns in place of this one's; set before anything is appended.</summary>
    public StandInThread? StandIn
    {
        set => _inbox.StandIn = value;
    }

    /// <summary>Takes a leader's state that the log counts on from now on; set before anything is appended.</summary>
    public Action<IReceivedState> Install { get; set; } = static _ => throw new InvalidOperationException("no applier");

    /// <summary>Called in the place of the constructor's when the writer's own thread has nothing else to do. Set before anything is appended.</summary>
    public Action RespondedLast { get; set; }

    /// <summary>Called whenever the log has grown by some more, however far behind the applier is.</summary>
    public Action Grew { get; set; } = static () => { };

    /// <summary>When the write that is under way began, in ticks of the clock; 0 for none. Any thread.</summary>
    public long WritingSince => Volatile.Read(ref _writingSince);

    /// <summary>Queues a write of the Raft core. Loop's thread.</summary>
    public void Append(Message work) => _inbox.Post(new LogWork(work, 0), MovesOnlyCommit(work) ? Urgency.Lazy : Urgency.Now);

    /// <summary>Segments are being removed, or are about to be. Any thread.</summary>
    public bool IsReleasing => Volatile.Read(ref _releases) > 0 || _wal.IsReleasing;

    /// <summary>Queues the removal of segments that no kept checkpoint needs.</summary>
    public void ReleaseBefore(ulong index)
    {
        Interlocked.Increment(ref _releases);
        _inbox.Post(new LogWork(null, index));
    }

    /// <summary>Queues the removal of segments that were only kept for holds that have moved on or ended.</summary>
    public void ReleaseUnheld() => ReleaseBefore(0);

    /// <summary>Works until <see cref="Stop"/>.</summary>
    public void Run()
    {
        while (_inbox.Wait(Timeout.InfiniteTimeSpan))
            RunOnce();
    }

    /// <summary>Ends <see cref="Run"/> after what is queued.</summary>
    public void Stop() => _inbox.Close();

    /// <summary>Writes what waits in place of the writer's thread if that sleeps and it is little: blocks until it is durable.</summary>
    public StandInTurn TryStandIn() => _inbox.TryStandIn(ref _batch, static waiting => IsLittle(waiting), _turn);

    /// <summary>Wakes the writer's thread for what a stand-in has left.</summary>
    public bool WakeWhenDue() => _inbox.WakeWhenDue();

    /// <summary>Writes everything that waits. False when nothing did.</summary>
    public bool RunOnce()
    {
        if (!_inbox.TryTakeAll(ref _batch))
            return false;
        Work();
        if (_inbox.IsEmpty)
            RespondedLast();
        else
            _responded();
        return true;
    }

    private static bool IsLittle(List<LogWork> waiting)
    {
        int entries = 0, bytes = 0;
        foreach (LogWork work in waiting)
        {
            if (work.Append is not { Snapshot: null } message || (entries += message.Entries.Count) > StandInItemsMax)
                return false;
            for (int i = 0; i < message.Entries.Count; i++)
                bytes += message.Entries[i].Data.Length;
        }
        return waiting.Count <= StandInItemsMax && bytes <= StandInBytesMax;
    }

    private void Work()
    {
        Volatile.Write(ref _writingSince, _time.GetTimestamp());
        int begin = 0;
        for (int i = 0; i < _batch.Count; i++)
        {
            if (_batch[i].Append?.Snapshot is not { IsEmpty: false })
                continue;
            Write(begin, i);
            WriteSnapshot(_batch[i].Append!);
            begin = i + 1;
        }
        Write(begin, _batch.Count);
        Volatile.Write(ref _writingSince, 0);
    }

    /// <summary>A commit index alone is written with the next entries, and nobody waits for that: it is not worth a wake-up.</summary>
    private bool MovesOnlyCommit(Message work)
    {
        (ulong, ulong) before = _promised;
        if (work.HardState is { IsEmpty: false } state)
            _promised = (state.Term, state.Vote);
        return work is { Entries.Count: 0, Responses.Count: 0, Snapshot: null } && _promised == before;
    }

    /// <summary>One write and one fdatasync for all of them; nothing at all when only the commit index moved.</summary>
    private void Write(int begin, int end)
    {
        if (begin == end)
            return;
        HardState? state = null;
        for (int i = begin; i < end; i++)
        {
            if (_batch[i].Append is not { } message)
                continue;
            if (message.HardState is { IsEmpty: false } changed)
                state = changed;
            _toWrite.AddRange(message.Entries);
        }
        _wal.Save(state, _toWrite);
        _toWrite.Clear();
        for (int i = begin; i < end; i++)
            Finish(_batch[i]);
        Respond();
        TellOfGrowth();
    }

    private void TellOfGrowth()
    {
        if (_wal.WrittenBytes - _toldBytes < UntoldBytesMax)
            return;
        _toldBytes = _wal.WrittenBytes;
        Grew();
    }

    /// <summary>
    /// The state first, then the mark by which it counts, then the entries behind it. The mark is synced even when nothing
    /// else has to be: its answer says that the state is here to stay (Raft paper §7).
    /// </summary>
    private void WriteSnapshot(Message message)
    {
        SnapshotMetadata snapshot = message.Snapshot!.Metadata;
        IReceivedState state = _snapshots.Take(snapshot);
        state.MakeDurable();
        HardState hardState = message.HardState is { IsEmpty: false } changed ? changed : _wal.HardState;
        // The commit index on the disk must not be ahead of the entries there.
        _wal.SaveSnapshot(new WalSnapshotMark(snapshot.Index, snapshot.Term), hardState with { Commit = snapshot.Index });
        _wal.Save(hardState with { Commit = Math.Max(hardState.Commit, snapshot.Index) }, message.Entries);
        _entries.Reset(new EntryId(snapshot.Term, snapshot.Index));
        // Before the answers: what Raft hands out for applying because of them has to come behind it.
        Install(state);
        Finish(new LogWork(message, 0));
        Respond();
    }

    private void Respond()
    {
        for (int i = 0; i < _responses.Count; i++)
        {
            if (!MessageMerge.IsSuperseded(_responses, i))
                _respond(_responses[i]);
        }
        _responses.Clear();
    }

    private void Finish(in LogWork work)
    {
        if (work.Append is not { } message)
        {
            _wal.ReleaseBefore(work.ReleaseBefore);
            Interlocked.Decrement(ref _releases);
            return;
        }
        if (message.Entries.Count > 0)
            _entries.Append(message.Entries);
        _responses.AddRange(message.Responses);
    }

    private readonly record struct LogWork(Message? Append, ulong ReleaseBefore);
}
