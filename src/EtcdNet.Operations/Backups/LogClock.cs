using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Operations.Backups;

/// <summary>Dates a position in the cluster's log, by the clock of one member.</summary>
/// <param name="Index">The position.</param>
/// <param name="AppliedBy">A time at which all entries up to the position had been applied.</param>
/// <param name="CompleteAt">A time at which no member had acknowledged a later entry.</param>
public readonly record struct TimeMark(ulong Index, DateTimeOffset AppliedBy, DateTimeOffset CompleteAt);

/// <summary>
/// Collects the <see cref="TimeMark"/>s for the next log file. Entries have no time, and a member that is cut off,
/// paused or lagging looks like a member of an idle cluster. Only a linearizable read tells them apart. Thread-safe.
/// </summary>
internal sealed class LogClock(IConsensusStatus status, TimeProvider time)
{
    // Almost two hours of continuous writes while the destination fails. An idle period needs one mark.
    private const int MarksMax = 1 << 15;

    private static readonly TimeSpan s_interval = TimeCoverage.Precision / 5;

    private readonly Lock _gate = new();
    private List<TimeMark> _marks = [];
    private DateTimeOffset _latest;
    private (ulong Index, DateTimeOffset Time, long Timestamp)? _idleSince;

    public bool HasMarks
    {
        get
        {
            lock (_gate)
                return _marks.Count > 0;
        }
    }

    /// <summary>Adds marks until it is cancelled.</summary>
    public async Task RunAsync(IReadIndexGate reads, CancellationToken cancellation)
    {
        using var timer = new PeriodicTimer(s_interval, time);
        do
            await MarkAsync(reads, cancellation).ConfigureAwait(false);
        while (await timer.WaitForNextTickAsync(cancellation).ConfigureAwait(false));
    }

    /// <summary>Marks the applied index, if a quorum confirms that the member is up to date.</summary>
    public async Task MarkAsync(IReadIndexGate reads, CancellationToken cancellation)
    {
        DateTimeOffset began = WallClock.Now(time);
        long timestamp = time.GetTimestamp();
        try
        {
            await reads.WaitAsync(cancellation).ConfigureAwait(false);
        }
        catch (EtcdException)
        {
            return;
        }
        ulong index = status.Current.AppliedIndex;
        DateTimeOffset now = WallClock.Now(time);
        lock (_gate)
        {
            // A clock that is set back must not date new entries before older ones.
            _latest = now > _latest ? now : _latest;
            // A clock that jumps ahead must not extend an idle period over the writes that follow.
            if (_idleSince is not { } since || since.Index != index)
                _idleSince = since = (index, began, timestamp);
            DateTimeOffset limit = since.Time + time.GetElapsedTime(since.Timestamp, timestamp);
            began = began < limit ? began : limit;
            if (_marks is [.., var last] && last.Index == index)
                _marks[^1] = last with { CompleteAt = began };
            else if (_marks.Count < MarksMax)
                _marks.Add(new TimeMark(index, _latest, began));
        }
    }

    /// <summary>Removes and returns all marks.</summary>
    public List<TimeMark> Take()
    {
        lock (_gate)
        {
            List<TimeMark> taken = _marks;
            _marks = [];
            return taken;
        }
    }
}
