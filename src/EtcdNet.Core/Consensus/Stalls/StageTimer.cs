namespace EtcdNet.Core.Consensus.Stalls;

/// <summary>Measures, from one sample per tick, how long a stage has had work without advancing.</summary>
/// <param name="memory">How long a wait counts as recent.</param>
internal sealed class StageTimer(TimeSpan memory)
{
    private ulong _position;
    private TimeSpan? _since;
    private TimeSpan _peakAt;

    /// <summary>The current wait.</summary>
    public TimeSpan Wait { get; private set; }

    /// <summary>The longest recent wait, including the current one.</summary>
    public TimeSpan Peak { get; private set; }

    /// <summary>Records whether the stage has work, and a number that changes whenever it advances.</summary>
    public void Sample(TimeSpan now, bool hasWork, ulong position)
    {
        _since = !hasWork ? null : position != _position ? now : _since ?? now;
        _position = position;
        Record(now, now - (_since ?? now));
    }

    /// <summary>Records a wait that was measured elsewhere.</summary>
    public void Record(TimeSpan now, TimeSpan wait)
    {
        Wait = wait;
        if (wait >= Peak || now - _peakAt > memory)
            Peak = wait;
        // A stage that stays about as slow keeps its peak, which would otherwise drop to zero between two writes.
        if (2 * wait >= Peak)
            _peakAt = now;
    }
}
