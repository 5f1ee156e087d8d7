using System.Diagnostics;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Server.Consensus.Apply;
using EtcdNet.Server.Consensus.Proposals;
using EtcdNet.Server.Threading;
using Google.Protobuf.Collections;

namespace EtcdNet.Server.Consensus.Loop;

/// <summary>
/// The fast path for a small, uncontended write. One dedicated thread runs the Raft loop, the WAL writer, the loop
/// again and the applier while their threads sleep, which avoids a scheduling delay at each stage.
/// </summary>
/// <remarks>
/// <para>
/// The thread owns one stage at a time, so the Raft loop can run during the disk write, and owns none while a client
/// continuation runs. Its posts do not wake other threads (see <see cref="Mailbox{T}"/>); at the end it wakes the
/// stages that have work left. If it finds other work in a stage, it wakes that stage's thread and pauses. Under load
/// the path is therefore unused and does not reduce batching.
/// </para>
/// <para>
/// It cannot run on the proposing thread, because a stalled disk would then keep the client from seeing its deadline.
/// It avoids the thread pool, which wakes several threads per work item and could run out of threads for heartbeats
/// during a disk write.
/// </para>
/// <para>
/// While a slow continuation blocks the thread, writes take the normal path. A write handed over just before that is
/// detected is processed at the next tick.
/// </para>
/// </remarks>
internal sealed class InlineWritePath
{
    public const string ThreadName = "stand-in";

    private const int EntryBytesMax = 16 << 10;
    private const int OperationsMax = 16;
    // How long the inline path stays disabled, in milliseconds, after it meets other work or a slow disk. Contention
    // tends to persist briefly, and a slow disk for longer.
    private const long PauseOnContention = 100;
    private const long PauseOnSlowDisk = 1000;
    // Only this many consecutive slow writes indicate a slow disk. Any disk has occasional ones, especially if shared.
    private const int SlowWritesMax = 10;
    // A client continuation that runs for more than this many milliseconds counts as slow. It usually just sends a
    // response, which is much faster.
    private const long CallbackMillisecondsMax = 5;
    private static readonly TimeSpan s_slowWrite = TimeSpan.FromMilliseconds(5);

    private readonly RaftLoop _loop;
    private readonly WalWriter _writer;
    private readonly Applier _applier;
    private readonly InlineThread _thread;
    private readonly ThreadParking _parking = ThreadParking.Create();
    private volatile bool _isAsked;
    private volatile bool _isStopped;
    private ReadOnlyMemory<byte> _entry;
    private int _isInFlight;
    private long _pausesUntil;
    private long _callbackDeadline = long.MaxValue;
    private int _slowWrites;

    /// <summary>Creates the path for stages that were constructed with <paramref name="thread"/>.</summary>
    public InlineWritePath(RaftLoop loop, WalWriter writer, Applier applier, InlineThread thread) =>
        (_loop, _writer, _applier, _thread) = (loop, writer, applier, thread);

    /// <summary>
    /// Queues a proposal like <see cref="RaftLoop.Propose"/>, using the inline path if possible. Returns false if the
    /// loop has stopped.
    /// </summary>
    public bool Propose(PendingProposal proposal)
    {
        (ulong id, ReadOnlyMemory<byte> data) = (proposal.Id, proposal.Data);
        long now = Environment.TickCount64;
        if (now < Volatile.Read(ref _pausesUntil) || now > Volatile.Read(ref _callbackDeadline) || !IsSmall(proposal)
            || Interlocked.Exchange(ref _isInFlight, 1) != 0)
            return _loop.Propose(id, data);
        _entry = data;
        bool isTaken = _loop.ProposeWithoutWake(id, data, out bool wouldWake);
        if (!wouldWake)
        {
            End();
            return isTaken;
        }
        _isAsked = true;
        _parking.Unpark();
        return isTaken;
    }

    /// <summary>Runs the inline thread until <see cref="Stop"/> is called.</summary>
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

    /// <summary>Makes <see cref="Run"/> return. The stages' own threads process any remaining work.</summary>
    public void Stop()
    {
        _isStopped = true;
        _parking.Unpark();
    }

    private void Work()
    {
        _thread.Enter();
        AppliedProposal? settled = Carry();
        _thread.Leave();
        WakeOthers();
        Volatile.Write(ref _callbackDeadline, Environment.TickCount64 + CallbackMillisecondsMax);
        End();
        settled?.CompleteInline();
        Volatile.Write(ref _callbackDeadline, long.MaxValue);
    }

    /// <summary>Runs the stages inline. Returns the proposal if it was applied.</summary>
    private AppliedProposal? Carry()
    {
        if (!HasDone(_loop.TryRunInline()))
            return null;
        // Wake the applier if it has work, so that other clients' committed writes do not wait for this disk write.
        if (_applier.WakeWhenDue())
            Pause();
        long begun = Stopwatch.GetTimestamp();
        if (HasDone(_writer.TryRunInline()))
        {
            NoteWrite(Stopwatch.GetElapsedTime(begun));
            HasDone(_loop.TryRunInline());
        }
        // Wake the WAL writer if more proposals have arrived, so that they do not wait while this one is applied and
        // its client is notified.
        if (_writer.WakeWhenDue())
            Pause();
        HasDone(_applier.TryRunInline(_entry, out AppliedProposal? settled));
        return settled;
    }

    /// <summary>
    /// Pauses the inline path if the disk is slow. The thread wake-ups that the path saves are then negligible compared
    /// with the write, and other work may need the thread.
    /// </summary>
    private void NoteWrite(TimeSpan took)
    {
        _slowWrites = took < s_slowWrite ? 0 : _slowWrites + 1;
        if (_slowWrites >= SlowWritesMax)
            Pause(PauseOnSlowDisk);
    }

    private bool HasDone(InlineRunResult turn)
    {
        if (turn == InlineRunResult.Declined)
            Pause();
        return turn == InlineRunResult.Done;
    }

    private void WakeOthers()
    {
        // Use | instead of ||, so that every stage with remaining work is woken.
        if (_loop.WakeWhenDue() | _writer.WakeWhenDue() | _applier.WakeWhenDue())
            Pause();
    }

    private void Pause(long milliseconds = PauseOnContention) => Volatile.Write(ref _pausesUntil, Environment.TickCount64 + milliseconds);

    private void End()
    {
        _entry = default;
        Volatile.Write(ref _isInFlight, 0);
    }

    /// <summary>Returns whether applying the proposal takes little time and stack.</summary>
    private static bool IsSmall(PendingProposal proposal) => proposal.Data.Length <= EntryBytesMax
        && (proposal.Request?.Put is not null || (proposal.Request?.Txn is { } txn
            && txn.Compare.Count + txn.Success.Count + txn.Failure.Count <= OperationsMax
            && AreSingleKey(txn)));

    // Loops by index instead of with foreach, because allocating enumerators would cost more than the check.
    private static bool AreSingleKey(TxnRequest txn)
    {
        for (int i = 0; i < txn.Compare.Count; i++)
        {
            if (!txn.Compare[i].RangeEnd.IsEmpty)
                return false;
        }
        return AreSingleKey(txn.Success) && AreSingleKey(txn.Failure);
    }

    private static bool AreSingleKey(RepeatedField<RequestOp> operations)
    {
        for (int i = 0; i < operations.Count; i++)
        {
            if (!IsSingleKey(operations[i]))
                return false;
        }
        return true;
    }

    private static bool IsSingleKey(RequestOp operation) => operation.RequestCase switch
    {
        RequestOp.RequestOneofCase.RequestPut => true,
        RequestOp.RequestOneofCase.RequestRange => operation.RequestRange.RangeEnd.IsEmpty,
        RequestOp.RequestOneofCase.RequestDeleteRange => operation.RequestDeleteRange.RangeEnd.IsEmpty,
        _ => false,
    };
}
