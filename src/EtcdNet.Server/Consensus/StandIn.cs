using System.Diagnostics;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using Google.Protobuf.Collections;

namespace EtcdNet.Server.Consensus;

/// <summary>
/// Carries the small write of a client that is alone from loop to log writer, loop and applier on one thread of its own, in turns that it has
/// in place of their threads while those sleep. They are not woken then, for each of which the write would wait for a processor.
/// </summary>
/// <remarks>
/// <para>It holds one turn at a time, so that the loop goes on while the disk works, and nothing while the client's code runs. What it posts on
/// the way wakes nobody (<see cref="Mailbox{T}.StandIn"/>); at the end it wakes whom it has left something to do. Where it meets the work of
/// others it wakes the stage's thread and leaves: under load there is no stand-in, and batches are as large as ever.</para>
/// <para>It does not work within the call that proposes: that has to return, or a disk that stands still would keep the client from hearing of
/// its deadline. Nor does it on the thread pool, which wakes several threads for one, and could have none left to send heartbeats while the disk works.</para>
/// <para>While the code of a client keeps the thread, writes go the way of all others. One that was left to it in the first moments of that is done at
/// the next tick.</para>
/// </remarks>
internal sealed class StandIn
{
    /// <summary>Name of its thread.</summary>
    public const string ThreadName = "stand-in";

    private const int EntryBytesMax = 16 << 10;
    private const int OperationsMax = 16;
    // Clients that are not alone are rarely so a moment later; a slow disk stays one for longer.
    private const long PauseBesideOthers = 100;
    private const long PauseOnSlowDisk = 1000;
    // Now and then a write takes long on every disk, and more often beside busy neighbours.
    private const int SlowWritesMax = 10;
    // The code of a client mostly sends an answer, which takes a small part of this.
    private const long TellingMax = 5;
    private static readonly TimeSpan s_slowWrite = TimeSpan.FromMilliseconds(5);

    private readonly RaftLoop _loop;
    private readonly LogWriter _writer;
    private readonly Applier _applier;
    private readonly ThreadParking _parking = ThreadParking.Create();
    private volatile bool _isAsked;
    private volatile bool _isStopped;
    private ReadOnlyMemory<byte> _entry;
    private int _isUnderWay;
    private long _pausesUntil;
    private long _tellsUntil = long.MaxValue;
    private int _slowWrites;

    /// <summary>For these stages; before they run.</summary>
    public StandIn(RaftLoop loop, LogWriter writer, Applier applier)
    {
        (_loop, _writer, _applier) = (loop, writer, applier);
        loop.StandIn = writer.StandIn = Thread;
        applier.StandIn = this;
    }

    /// <summary>The thread that does the work.</summary>
    public StandInThread Thread { get; } = new();

    /// <summary>Queues a proposal as <see cref="RaftLoop.Propose"/> does. False when the loop has stopped.</summary>
    public bool Propose(PendingProposal proposal)
    {
        (ulong id, ReadOnlyMemory<byte> data) = (proposal.Id, proposal.Data);
        long now = Environment.TickCount64;
        if (now < Volatile.Read(ref _pausesUntil) || now > Volatile.Read(ref _tellsUntil) || !IsSmall(proposal)
            || Interlocked.Exchange(ref _isUnderWay, 1) != 0)
            return _loop.Propose(id, data);
        _entry = data;
        bool isTaken = _loop.ProposeQuietly(id, data, out bool wouldWake);
        if (!wouldWake)
        {
            End();
            return isTaken;
        }
        _isAsked = true;
        _parking.Unpark();
        return isTaken;
    }

    /// <summary>Works until <see cref="Stop"/>.</summary>
    public void Run()
    {
        while (!_isStopped)
        {
            _parking.Prepare();
            if (!_isAsked && !_isStopped)
                _parking.Park(Timeout.InfiniteTimeSpan);
            if (!_isAsked)
                continue;
            _isAsked = false;
            Work();
        }
    }

    /// <summary>Ends <see cref="Run"/>. What was left to it is done by the threads of the stages.</summary>
    public void Stop()
    {
        _isStopped = true;
        _parking.Unpark();
    }

    /// <summary>It is the entry that is being carried, which is known to be small and to need little stack.</summary>
    public bool Carries(in Entry entry) => entry.Type == EntryType.Normal && entry.Data.Equals(_entry);

    private void Work()
    {
        Thread.Enter();
        Settled? settled = Carry();
        Thread.Leave();
        WakeOthers();
        Volatile.Write(ref _tellsUntil, Environment.TickCount64 + TellingMax);
        End();
        settled?.TellHere();
        Volatile.Write(ref _tellsUntil, long.MaxValue);
    }

    /// <summary>Does what a client that is alone would wake the threads for; gives the client when its write is applied.</summary>
    private Settled? Carry()
    {
        if (!HasDone(_loop.TryStandIn()))
            return null;
        // Writes of others that are committed must not wait for the disk with this one.
        if (_applier.WakeWhenDue())
            Pause();
        long begun = Stopwatch.GetTimestamp();
        if (HasDone(_writer.TryStandIn()))
        {
            NoteWrite(Stopwatch.GetElapsedTime(begun));
            HasDone(_loop.TryStandIn());
        }
        // What others have proposed meanwhile need not wait for this client.
        if (_writer.WakeWhenDue())
            Pause();
        HasDone(_applier.TryStandIn(out Settled? settled));
        return settled;
    }

    /// <summary>Beside a slow disk a few wake-ups are nothing, and others may need the thread that would wait for it.</summary>
    private void NoteWrite(TimeSpan took)
    {
        _slowWrites = took < s_slowWrite ? 0 : _slowWrites + 1;
        if (_slowWrites >= SlowWritesMax)
            Pause(PauseOnSlowDisk);
    }

    private bool HasDone(StandInTurn turn)
    {
        if (turn == StandInTurn.TooMuch)
            Pause();
        return turn == StandInTurn.Done;
    }

    private void WakeOthers()
    {
        // All three, whatever the first ones give.
        if (_loop.WakeWhenDue() | _writer.WakeWhenDue() | _applier.WakeWhenDue())
            Pause();
    }

    private void Pause(long milliseconds = PauseBesideOthers) => Volatile.Write(ref _pausesUntil, Environment.TickCount64 + milliseconds);

    private void End()
    {
        _entry = default;
        Volatile.Write(ref _isUnderWay, 0);
    }

    /// <summary>Applying it takes little time and stack.</summary>
    private static bool IsSmall(PendingProposal proposal) => proposal.Data.Length <= EntryBytesMax
        && (proposal.Request?.Put is not null || (proposal.Request?.Txn is { } txn
            && txn.Compare.Count + txn.Success.Count + txn.Failure.Count <= OperationsMax
            && AreOfOneKey(txn)));

    // By index: what the lists' enumerators leave behind costs more than the look.
    private static bool AreOfOneKey(TxnRequest txn)
    {
        for (int i = 0; i < txn.Compare.Count; i++)
        {
            if (!txn.Compare[i].RangeEnd.IsEmpty)
                return false;
        }
        return AreOfOneKey(txn.Success) && AreOfOneKey(txn.Failure);
    }

    private static bool AreOfOneKey(RepeatedField<RequestOp> operations)
    {
        for (int i = 0; i < operations.Count; i++)
        {
            if (!IsOfOneKey(operations[i]))
                return false;
        }
        return true;
    }

    private static bool IsOfOneKey(RequestOp operation) => operation.RequestCase switch
    {
        RequestOp.RequestOneofCase.RequestPut => true,
        RequestOp.RequestOneofCase.RequestRange => operation.RequestRange.RangeEnd.IsEmpty,
        RequestOp.RequestOneofCase.RequestDeleteRange => operation.RequestDeleteRange.RangeEnd.IsEmpty,
        _ => false,
    };
}
