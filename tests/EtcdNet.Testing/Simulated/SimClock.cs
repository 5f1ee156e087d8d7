namespace EtcdNet.Testing.Simulated;

/// <summary>
/// A simulated machine's clock, which can drift and have a wall time offset. It never goes backward while the machine
/// runs.
/// </summary>
public sealed class SimClock(SimSchedule world) : TimeProvider
{
    private static readonly DateTimeOffset s_begin = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private double _rate = 1;
    private long _anchor;
    private long _atAnchor;

    /// <inheritdoc/>
    public override long TimestampFrequency => 1_000_000;

    /// <summary>Local microseconds per simulated microsecond.</summary>
    public double Rate
    {
        get => _rate;
        set
        {
            (_atAnchor, _anchor) = (GetTimestamp(), world.Now);
            _rate = value;
        }
    }

    /// <summary>The offset of the wall clock.</summary>
    public TimeSpan WallError { get; set; }

    /// <inheritdoc/>
    public override long GetTimestamp() => _atAnchor + (long)((world.Now - _anchor) * _rate);

    /// <inheritdoc/>
    public override DateTimeOffset GetUtcNow() => s_begin + TimeSpan.FromMicroseconds(world.Now) + WallError;

    /// <inheritdoc/>
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        throw new NotSupportedException("nothing in a simulated member may start a timer");
}
