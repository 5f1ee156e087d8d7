namespace EtcdNet.Server.Consensus.Stalls;

/// <summary>What the leader knows about one follower and the link to it, in the current term.</summary>
/// <param name="heardAt">The time at which the leader began to expect responses.</param>
/// <param name="unit">The unit of all time limits (<see cref="ProgressMonitor.Unit"/>).</param>
internal sealed class FollowerProgress(TimeSpan heardAt, TimeSpan unit)
{
    private readonly StageTimer _delivery = new(TimeSpan.Zero);
    private double _trouble;

    /// <summary>The time of the last heartbeat response.</summary>
    public TimeSpan HeardAt { get; set; } = heardAt;

    /// <summary>The last report; null for etcd and older members.</summary>
    public ProgressReport? Report { get; set; }

    /// <summary>Since when this follower has been a better leader than this member; null if it is not.</summary>
    public TimeSpan? BetterSince { get; set; }

    /// <summary>
    /// Whether the link has been overdue for more than about 15 % of the last few units. That detects heavy packet loss
    /// as well as a link that has stopped, and ignores a constant latency.
    /// </summary>
    public bool HasBadLink => _trouble > 0.15;

    /// <summary>Samples the link. It is overdue while responses are missing, or while entries do not arrive.</summary>
    public void Tick(TimeSpan now, TimeSpan elapsed, ulong lastIndex)
    {
        _delivery.Sample(now, Report?.Received < lastIndex, Report?.Received ?? 0);
        bool isOverdue = now - HeardAt > 0.3 * unit || _delivery.Wait > unit;
        _trouble += ((isOverdue ? 1 : 0) - _trouble) * Math.Min(1, elapsed / (4 * unit));
    }
}
